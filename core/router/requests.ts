/**
 * All requests and connections that applications make through this node: their shared state, the
 * limit on their number, and the timer that detects missing responses. Instances are chosen in
 * candidates.ts; the rules for retries are in policies/.
 */

import { ObjectPool } from "../collections/object-pool.ts";
import { GrapevineError } from "../errors.ts";
import type { BodyReader } from "../http/body.ts";
import { IDLE_STREAMS_MAX, REQUESTS_IN_FLIGHT_MAX } from "../limits.ts";
import type { CarrierWaiter } from "../link/peer-record.ts";
import type { DecisionRecord } from "../record.ts";
import type { Random, Timer } from "../seams.ts";
import type { Carrier } from "../stream/carrier.ts";
import { createRequestId, type Propagation } from "../trace.ts";
import type { Millis, NodeId, ServiceKey } from "../types.ts";
import type { InstanceView } from "../view.ts";
import type { ChoiceOptions } from "./attempts.ts";
import type { CallChains } from "./call-chains.ts";
import type { Caller } from "./caller.ts";
import { CandidateSearch } from "./candidates.ts";
import { ConnectionPins } from "./connection-pins.ts";
import type { OutboundRequest } from "./front.ts";
import type { FaultAt, FaultsMatching } from "./injected-faults.ts";
import type { PodNetwork } from "./pod-network.ts";
import type { BreakerState } from "./policy.ts";
import { Request } from "./request.ts";
import type { Routing } from "./routing.ts";
import type { Services } from "./services.ts";

export interface RequestsOptions extends ChoiceOptions {
  readonly self: NodeId;
  readonly services: Services;
  /** Read once per request, which uses the same routes until it ends. */
  readonly routing: () => Routing;
  /** The namespace of callers on this host. */
  readonly namespace: string;
  /** Read for each request, so that a reload takes effect with the next one. */
  readonly egress: () => "allow" | "deny";
  /** The share of traces started here that are marked as sampled, from 0 to 1. */
  readonly sampledShare: number;
  /** How long a TCP connection may outlive its route. Default DRAIN_TIMEOUT_MS. */
  readonly drainTimeoutMs?: number | undefined;
  /** By default, the trace fields that a client has sent are passed on unchanged. */
  readonly propagation?: Propagation | undefined;
  /**
   * Returns the connection to a node, or why there is none. Undefined: `waiter` will be notified.
   */
  readonly carrierTo: (peer: NodeId, waiter: CarrierWaiter) => Carrier | GrapevineError | undefined;
  /** Takes the requests for actor types. */
  readonly actors?: Carrier;
  /** Returns the fault to inject into an attempt, if any. */
  readonly faultAt?: FaultAt;
  readonly faultsMatching?: FaultsMatching;
  readonly pods?: PodNetwork;
  readonly stopWaiting: (peer: NodeId, waiter: CarrierWaiter) => void;
  readonly chains?: CallChains;
  /** Receives the decision record of each request when it ends, and owns it from then on. */
  readonly onRecord: (record: DecisionRecord) => void;
}

/** This node's current assessment of an instance. */
export interface TargetSnapshot {
  readonly service: ServiceKey;
  readonly instance: string;
  readonly agent: NodeId;
  readonly breaker: BreakerState;
  readonly inFlight: number;
  /** Moving average of the time to the response head. */
  readonly latencyMs: number;
}

export interface RequestsSnapshot {
  readonly inFlight: number;
  /** Services that have received requests through this node. */
  readonly services: readonly { readonly service: ServiceKey; readonly retryTokens: number }[];
  readonly targets: readonly TargetSnapshot[];
}

/**
 * How often requests that wait for a response head are checked. Hedges may be late by this much.
 */
const CHECK_MS = 100;

export class Requests {
  readonly options: RequestsOptions;
  readonly pins: ConnectionPins;
  /** The active requests. Idle streams need no checks, and have a limit of their own. */
  readonly #running: Request[] = [];
  readonly #idle = new Set<Request>();
  readonly #idleByListener = new Map<string, number>();
  readonly #ids: Random;
  readonly #search: CandidateSearch;
  readonly #spares = new ObjectPool<Request>();
  #checkTimer: Timer | undefined;

  constructor(options: RequestsOptions) {
    this.options = options;
    this.pins = new ConnectionPins(options.carrierTo);
    this.#ids = options.random.fork("request ids");
    this.#search = new CandidateSearch(options.random, options.policies);
  }

  now(): Millis {
    return this.options.clock.now();
  }

  /** The number of requests in progress, including idle streams. */
  get inFlight(): number {
    return this.#running.length + this.#idle.size;
  }

  /** The number of idle streams that came through a listener. */
  idleAt(listener: string): number {
    return this.#idleByListener.get(listener) ?? 0;
  }

  /** Returns a function that counts how many of the requests now in flight have not ended yet. */
  remaining(): () => number {
    let begun = [...this.#running, ...this.#idle].map((request) => ({ request, id: request.id }));
    return () => {
      begun = begun.filter(({ request, id }) => !request.isDone && request.id === id);
      return begun.length;
    };
  }

  /** Returns a request with a copy of `front`; its `begin` starts it. */
  create(front: OutboundRequest, body: BodyReader, caller: Caller): Request {
    const request = this.#spares.take() ?? new Request(this, this.#search);
    request.open(createRequestId(this.#ids), this.#declared(front), body, caller);
    return request;
  }

  /** Turns the destination into a service if it is a declared server outside the mesh. */
  #declared(front: OutboundRequest): OutboundRequest {
    const { destination } = front;
    if (destination.kind === "mesh") return front;
    const { routing, namespace } = this.options;
    const { host, port } = destination;
    const found = routing().externalHosts.find(host, port, front.user?.namespace ?? namespace);
    if (found === undefined) return front;
    const { service } = found;
    return { ...front, destination: { kind: "mesh", service, instance: undefined, port } };
  }

  /** Registers the request, or returns why it is refused. */
  onBegun(request: Request): GrapevineError | undefined {
    if (this.#running.length >= REQUESTS_IN_FLIGHT_MAX) {
      const what = `this agent routes ${this.#running.length} requests already, its limit`;
      return new GrapevineError("overloaded", what);
    }
    this.#add(request);
    return undefined;
  }

  /** The attempt of an idle stream has failed, and another one may follow. */
  onActive(request: Request): void {
    this.#forgetIdle(request);
    this.#add(request);
  }

  #add(request: Request): void {
    request.place = this.#running.length;
    this.#running.push(request);
    if (this.#checkTimer === undefined) this.#watch();
  }

  #forgetIdle(request: Request): void {
    if (this.#idle.delete(request)) this.#countIdle(request.listener, -1);
  }

  #countIdle(listener: string, change: number): void {
    const count = this.idleAt(listener) + change;
    if (count === 0) this.#idleByListener.delete(listener);
    else this.#idleByListener.set(listener, count);
  }

  /** Backwards, because the last request takes the place of one that leaves. */
  #findIdle(now: Millis): void {
    for (let at = this.#running.length - 1; at >= 0; at -= 1) {
      const request = this.#running[at];
      if (this.#idle.size >= IDLE_STREAMS_MAX || request?.becomesIdle(now) !== true) continue;
      this.#forget(request);
      this.#idle.add(request);
      this.#countIdle(request.listener, 1);
    }
  }

  onFinished(request: Request, record: DecisionRecord): void {
    if (request.place < 0) this.#forgetIdle(request);
    else this.#forget(request);
    this.options.onRecord(record);
  }

  onReleased(request: Request): void {
    this.#spares.give(request);
  }

  /** Removes the request; the last one in the list takes its place. */
  #forget(request: Request): void {
    const { place } = request;
    const last = place < 0 ? undefined : this.#running.pop();
    if (last === undefined) return;
    request.place = -1;
    if (last === request) return;
    this.#running[place] = last;
    last.place = place;
  }

  /** The state of the breaker for an instance; closed if nothing was ever sent to it. */
  breakerOf({ service, id, agent }: InstanceView): BreakerState {
    const states = this.options.services
      .peekAll(service)
      .flatMap(
        ({ targets }) =>
          targets.find((each) => each.id === id && each.instance.agent === agent) ?? [],
      )
      .map(({ breaker }) => breaker.state(this.now()));
    return states.find((state) => state !== "closed") ?? "closed";
  }

  snapshot(): RequestsSnapshot {
    const now = this.now();
    const states = [...this.options.services.all()];
    return {
      inFlight: this.inFlight,
      services: states.map(({ view, policies }) => ({
        service: view.key,
        retryTokens: policies.retries.tokens(now),
      })),
      targets: states.flatMap(({ view, targets }) =>
        targets.map(({ id, instance, breaker, latency }) => ({
          service: view.key,
          instance: id,
          agent: instance.agent,
          breaker: breaker.state(now),
          inFlight: latency.inFlight,
          latencyMs: latency.latencyMs(now),
        })),
      ),
    };
  }

  /** Checks the running requests periodically, until there are none left. */
  #watch(): void {
    const { clock } = this.options;
    this.#checkTimer = clock.at((clock.now() + CHECK_MS) as Millis, () => {
      this.#checkTimer = undefined;
      const now = clock.now();
      for (const request of this.#running) request.check(now);
      this.#findIdle(now);
      if (this.#running.length > 0 && this.#checkTimer === undefined) this.#watch();
    });
  }
}
