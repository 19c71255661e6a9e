/** Requests in virtual time, with instances and a view controlled by the test. */

import { Gate } from "../../../core/inbound/gate.ts";
import type { CarrierWaiter } from "../../../core/link/peer-record.ts";
import type { Exchange, ExchangeObserver } from "../../../core/memory/exchange.ts";
import { openExchange } from "../../../core/memory/memory-client.ts";
import { acceptInMemory } from "../../../core/memory/memory-instance.ts";
import { SeededRandom } from "../../../core/random.ts";
import type { DecisionRecord } from "../../../core/record.ts";
import type { OutboundRequest } from "../../../core/router/front.ts";
import type { FaultAt, FaultsMatching } from "../../../core/router/injected-faults.ts";
import { Requests } from "../../../core/router/requests.ts";
import type { Routing } from "../../../core/router/routing.ts";
import { SERVICE_DEFAULTS, type ServiceSettings } from "../../../core/router/service-settings.ts";
import { Services } from "../../../core/router/services.ts";
import { Loopback } from "../../../core/stream/loopback.ts";
import type { Millis, NodeId } from "../../../core/types.ts";
import type { LocalInstance, MeshView } from "../../../core/view.ts";
import { createRoutingPolicies } from "../../../policies/routing.ts";
import { FakeBackends, NO_ROUTES, NotingObserver, VirtualClock } from "./fakes.ts";

const PORTS = Array.from({ length: 10_000 }, (_, port) => port);

export class RouterFixture {
  readonly clock = new VirtualClock();
  readonly backends = new FakeBackends();
  readonly records: DecisionRecord[] = [];
  readonly requests: Requests;
  view: MeshView;
  /** Injected faults, if the test has any. */
  faultAt: FaultAt = () => undefined;
  faultsMatching: FaultsMatching = () => [];
  routing: Routing = NO_ROUTES;
  /** Agents to which a link is still being opened. */
  readonly awaited = new Set<string>();
  readonly #waiting = new Set<CarrierWaiter>();
  readonly #loopback: Loopback;

  constructor(view: MeshView, seed = 1, settings: Partial<ServiceSettings> = {}) {
    this.view = view;
    const { clock } = this;
    const random = new SeededRandom(seed);
    const policies = createRoutingPolicies(random);
    const self = "self" as NodeId;
    const gate = new Gate<LocalInstance>({
      self,
      clock,
      find: (service, id) => ({ service, id, protocol: "http", ports: PORTS }),
      onIdle() {},
    });
    const turnEnd = (callback: () => void) => clock.at(clock.now() as Millis, callback);
    const accept = acceptInMemory(gate, (found, context, request, observer) =>
      this.#settling(this.backends.serve(found, context, request, this.#settling(observer))),
    );
    const loopback = new Loopback(self, turnEnd, accept);
    this.#loopback = loopback;
    const allSettings = { ...SERVICE_DEFAULTS, ...settings };
    const services = new Services(
      policies,
      () => {},
      () => allSettings,
    );
    services.reconfigure(settings.keyOf !== undefined);
    this.requests = new Requests({
      self,
      clock,
      random,
      view: () => this.view,
      policies,
      services,
      routing: () => this.routing,
      namespace: "default",
      egress: () => "deny",
      sampledShare: 1,
      carrierTo: (agent, waiter) => {
        if (!this.awaited.has(agent)) return loopback;
        this.#waiting.add(waiter);
        return undefined;
      },
      faultAt: (...attempt) => this.faultAt(...attempt),
      faultsMatching: (header) => this.faultsMatching(header),
      stopWaiting: (_agent, waiter) => this.#waiting.delete(waiter),
      onRecord: (record) => this.records.push(record),
    });
  }

  /** The links open that requests wait for. */
  openLinks(): void {
    this.awaited.clear();
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const waiter of waiting) waiter.onCarrier(this.#loopback);
    this.clock.advance(0);
  }

  open(request: OutboundRequest): {
    exchange: Exchange;
    requestId: string;
    observer: NotingObserver;
  } {
    const observer = new NotingObserver();
    observer.isForbidden = true;
    const { exchange, requestId } = openExchange(this.requests, request, observer);
    observer.isForbidden = false;
    this.clock.advance(0);
    return { exchange: this.#settling(exchange), requestId, observer };
  }

  get record(): DecisionRecord {
    const last = this.records.at(-1);
    if (last === undefined) throw new Error("no record was made");
    return last;
  }

  /** Throws unless all requests have ended and have a record. */
  expectQuiet(requests: number): void {
    const { inFlight, targets } = this.requests.snapshot();
    if (inFlight !== 0) throw new Error(`${inFlight} requests still in flight`);
    const busy = targets.filter((target) => target.inFlight !== 0);
    if (busy.length > 0) throw new Error(`attempts still counted: ${JSON.stringify(busy)}`);
    if (this.records.length !== requests) {
      throw new Error(`${this.records.length} records for ${requests} requests`);
    }
    const ids = new Set(this.records.map((record) => record.id));
    if (ids.size !== requests) throw new Error("two records have one id");
  }

  /** The same exchange or observer; what a call of it leads to has happened when the call returns. */
  #settling<Side extends Exchange | ExchangeObserver>(side: Side): Side {
    return new Proxy(side, {
      get: (target, name) => {
        const value: unknown = Reflect.get(target, name, target);
        if (typeof value !== "function") return value;
        return (...values: unknown[]) => {
          const result: unknown = Reflect.apply(value, target, values);
          this.clock.advance(0);
          return result;
        };
      },
    });
  }
}
