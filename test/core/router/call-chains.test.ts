/**
 * A chain of five services, each calling the next through its own agent. The last one only has
 * capacity for a quarter of the users' requests.
 */
import { expect, it } from "vitest";
import { fieldValue } from "../../../core/http/syntax.ts";
import { Gate } from "../../../core/inbound/gate.ts";
import type { Exchange } from "../../../core/memory/exchange.ts";
import { openExchange } from "../../../core/memory/memory-client.ts";
import { acceptInMemory } from "../../../core/memory/memory-instance.ts";
import { SeededRandom } from "../../../core/random.ts";
import { CallChains } from "../../../core/router/call-chains.ts";
import { Requests } from "../../../core/router/requests.ts";
import { Services } from "../../../core/router/services.ts";
import type { AcceptStream } from "../../../core/stream/carrier.ts";
import { Loopback } from "../../../core/stream/loopback.ts";
import type { Millis, NodeId, ServiceKey } from "../../../core/types.ts";
import type { LocalInstance } from "../../../core/view.ts";
import { createRoutingPolicies } from "../../../policies/routing.ts";
import { AgendaClock } from "../../policies/load/agenda-clock.ts";
import { front, instance, meshView, NO_ROUTES } from "./fakes.ts";

const DEPTH = 5;
const PER_SECOND = 400;
const SERVICE_MS = 50;
const SLOTS = 5;
const NOTHING: Exchange = {
  writeBody: () => true,
  endBody() {},
  cancel() {},
  pause() {},
  resume() {},
};

/** Agent N hosts both instances of service N; users are at agent 0. */
class Chain {
  readonly clock = new AgendaClock();
  lastAttempts = 0;
  readonly #passesTrace: boolean;
  readonly #accepts = new Map<string, AcceptStream>();
  readonly #agents: readonly Requests[];
  #busy = 0;

  constructor(passesTrace: boolean) {
    this.#passesTrace = passesTrace;
    const random = new SeededRandom(1);
    const depths = Array.from({ length: DEPTH + 1 }, (_, depth) => depth);
    const view = meshView(
      depths.slice(1).flatMap((depth) =>
        ["a", "b"].map((id) => {
          return instance(id, `n${depth}`, { service: `default/s${depth}` as ServiceKey });
        }),
      ),
    );
    this.#agents = depths.map((depth) => {
      const chains = new CallChains();
      this.#accepts.set(`n${depth}`, this.#serve(depth, chains));
      const policies = createRoutingPolicies(random.fork(`policies ${depth}`));
      return new Requests({
        self: `n${depth}` as NodeId,
        clock: this.clock,
        random: random.fork(`requests ${depth}`),
        view: () => view,
        policies,
        services: new Services(policies),
        routing: () => NO_ROUTES,
        namespace: "default",
        egress: () => "deny",
        sampledShare: 1,
        chains,
        carrierTo: (peer) => {
          const soon = (callback: () => void) => this.clock.at(this.clock.now(), callback);
          return new Loopback(peer, soon, this.#accepts.get(peer) as AcceptStream);
        },
        stopWaiting() {},
        onRecord() {},
      });
    });
  }

  /** Returns the number of attempts at the last service per user request. */
  run(seconds: number): number {
    const total = PER_SECOND * seconds;
    for (let sent = 0; sent < total; sent += 1) {
      this.clock.at((sent * 1_000) / PER_SECOND, () => this.#call(1, undefined, () => {}));
    }
    this.clock.advanceTo(seconds * 1_000 + 5_000);
    return this.lastAttempts / total;
  }

  #call(depth: number, traceparent: string | undefined, onStatus: (status: number) => void): void {
    const headers = traceparent === undefined ? [] : ["traceparent", traceparent];
    const service = `default/s${depth}` as ServiceKey;
    const destination = { kind: "mesh", service, port: 80, instance: undefined } as const;
    const { exchange } = openExchange(
      this.#agents[depth - 1] as Requests,
      front({ method: "GET", headers }, { destination }),
      {
        onRequestDrain() {},
        onInformational() {},
        onHead: ({ status }) => onStatus(status),
        onBody() {},
        onEnd() {},
        onError: () => onStatus(503),
      },
    );
    exchange.endBody([]);
  }

  #serve(depth: number, chains: CallChains): AcceptStream {
    const { clock } = this;
    const gate = new Gate<LocalInstance>({
      self: `n${depth}` as NodeId,
      clock,
      chains,
      find: (service, id) => ({ service, id, protocol: "http", ports: [80] }),
      onIdle() {},
    });
    return acceptInMemory(gate, (_instance, _context, { headers }, observer) => {
      const answer = (status: number) => {
        observer.onHead({ status, reason: "", headers: [], body: 0 });
        observer.onEnd([]);
      };
      const trace = this.#passesTrace ? fieldValue(headers, "traceparent") : undefined;
      // Most applications respond with 500, regardless of the cause.
      const pass = (status: number) => answer(status === 200 ? 200 : 500);
      if (depth < DEPTH) this.#call(depth + 1, trace, pass);
      else this.#work(answer);
      return NOTHING;
    });
  }

  #work(answer: (status: number) => void): void {
    const { clock } = this;
    this.lastAttempts += 1;
    const isFull = this.#busy >= SLOTS;
    if (!isFull) this.#busy += 1;
    clock.at((clock.now() + (isFull ? 1 : SERVICE_MS)) as Millis, () => {
      if (!isFull) this.#busy -= 1;
      answer(isFull ? 503 : 200);
    });
  }
}

it("does not multiply retries over the services of a chain", () => {
  const travelling = new Chain(true).run(5);
  expect(travelling).toBeLessThan(1.5);
  // Without the trace, each agent has only its own budget.
  expect(new Chain(false).run(5)).toBeGreaterThan(travelling + 0.3);
});

it("forgets a trace after ten seconds", () => {
  const chains = new CallChains();
  chains.giveUp("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01", 0 as Millis);
  const trace = 0xe929d0e0e4736;
  expect(chains.isGivenUp(trace, 9_999 as Millis)).toBe(true);
  expect(chains.isGivenUp(trace + 1, 0 as Millis)).toBe(false);
  expect(chains.isGivenUp(trace, 10_000 as Millis)).toBe(false);
});
