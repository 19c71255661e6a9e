/** Agents that share a limit over a network with delays, losses and partitions, in virtual time. */
import { GrapevineError } from "../../../core/errors.ts";
import { SeededRandom } from "../../../core/random.ts";
import type { Millis, NodeId } from "../../../core/types.ts";
import { type ExchangeOptions, LimitExchange } from "../../../policies/limits/exchange.ts";
import { RateLimits } from "../../../policies/limits/rate-limits.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { arrival, rateLimit } from "./limited-service.ts";

export interface World {
  readonly agents: number;
  /** The limit in the policy: { requests: 100, interval: "1s" }. */
  readonly limit: object;
  /** Requests per second that reach an agent. */
  readonly demand: (agent: number, second: number) => number;
  /** Agents on different sides cannot communicate. */
  readonly side?: (agent: number, second: number) => number;
  readonly lossShare?: number;
  readonly seconds: number;
  readonly seed?: number;
}

const STEP_MS = 10;

export interface Sharing {
  readonly clock: VirtualClock;
  /** The limits enforced by each agent. */
  readonly limits: readonly RateLimits[];
  stop(): void;
}

type Wires = Pick<World, "agents" | "limit" | "side" | "lossShare" | "seed">;

/** `inFlightAt`: returns the number of requests in progress at an agent. */
export function share(
  { agents, limit, side = () => 0, lossShare = 0, seed = 1 }: Wires,
  inFlightAt: (agent: number) => number = () => 0,
): Sharing {
  const clock = new VirtualClock();
  const random = new SeededRandom(seed);
  const begunAt = clock.now();
  const second = () => (clock.now() - begunAt) / 1_000;
  const names = Array.from({ length: agents }, (_, at) => `agent-${String(at).padStart(2, "0")}`);
  const sharers = { present: names, hasLeft: () => false };

  const callFrom = (at: number): ExchangeOptions["call"] => {
    return (peer, payload, deadlineMs, done) => {
      const to = names.indexOf(peer);
      const isCut = () => side(at, second()) !== side(to, second());
      const arrives = () => !isCut() && random.float() >= lossShare;
      const later = (then: () => void) =>
        clock.at((clock.now() + 1 + random.below(40)) as Millis, then);
      let isOver = false;
      const end: typeof done = (error, reply) => {
        if (!isOver) done(error, reply);
        isOver = true;
      };
      const late = new GrapevineError("deadline_exceeded", "no answer");
      clock.at((clock.now() + deadlineMs) as Millis, () => end(late, undefined));
      if (!arrives()) return;
      later(() =>
        exchanges[to]?.onCall(names[at] as NodeId, payload, deadlineMs, (error, reply) => {
          if (arrives()) later(() => end(error, reply));
        }),
      );
    };
  };
  const exchanges = names.map((self, at) => {
    const call = callFrom(at);
    return new LimitExchange({
      self: self as NodeId,
      epoch: 1,
      clock,
      random: random.fork(self),
      call,
    });
  });
  const document = rateLimit({ limit });
  const limits = exchanges.map((exchange, at) => {
    const enforced = new RateLimits({
      clock,
      exchange,
      sharersOf: () => sharers,
      inFlightAt: () => inFlightAt(at),
    });
    enforced.compile([document]);
    return enforced;
  });
  return {
    clock,
    limits,
    stop: () => {
      for (const exchange of exchanges) exchange.stop();
    },
  };
}

/** The number of requests that passed in each second. */
export function run(world: World): readonly number[] {
  const { demand, seconds } = world;
  const { clock, limits, stop } = share(world);
  const request = arrival();
  const owed = limits.map(() => 0);
  const passed = Array.from({ length: seconds }, () => 0);
  for (let step = 0; step < (seconds * 1_000) / STEP_MS; step += 1) {
    clock.advance(STEP_MS);
    const second = (step * STEP_MS) / 1_000;
    for (const [at, enforced] of limits.entries()) {
      owed[at] = (owed[at] as number) + (demand(at, second) * STEP_MS) / 1_000;
      for (; (owed[at] as number) >= 1; (owed[at] as number) -= 1) {
        if (enforced.check(request, clock.now()) !== undefined) continue;
        (passed[Math.floor(second)] as number) += 1;
      }
    }
  }
  stop();
  return passed;
}

export function sum(numbers: readonly number[]): number {
  return numbers.reduce((all, each) => all + each, 0);
}
