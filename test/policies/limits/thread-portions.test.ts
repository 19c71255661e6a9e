/** Several threads of an agent enforce a limit together, as one thread does. */
import { describe, expect, it } from "vitest";
import { createSharedMemory, MemoryNumbers } from "../../../agent/threads/shared-memory.ts";
import type { PolicyDocument } from "../../../core/policy.ts";
import type { NodeId } from "../../../core/types.ts";
import { RateLimits } from "../../../policies/limits/rate-limits.ts";
import {
  type LimitPortions,
  PublishedPortions,
  PublishingPortions,
} from "../../../policies/limits/thread-portions.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { arrival, rateLimit, SERVICE } from "./limited-service.ts";

/** `part`: the agent's part of each limit, as it was negotiated with other agents. */
function threadsWith(document: PolicyDocument, part = { now: 1 }) {
  const clock = new VirtualClock();
  clock.advance(1_000);
  const memory = createSharedMemory();
  const shortOf: string[] = [];
  let needs: () => readonly number[] = () => [];
  const negotiated: LimitPortions = {
    share: (limits) => {
      needs = () => limits.map(({ need }) => need(clock.now()));
    },
    partOf: () => part.now,
    runShort: (name) => void shortOf.push(name),
  };
  const inFlight = [0, 0, 0];
  const threads = inFlight.map((_, thread) => {
    const shared = new MemoryNumbers(memory, thread);
    const exchange =
      thread === 0
        ? new PublishingPortions(negotiated, shared, clock)
        : new PublishedPortions(shared, clock);
    const limits = new RateLimits({
      clock,
      exchange,
      shared,
      sharersOf: () => ({ present: ["n1" as NodeId], hasLeft: () => false }),
      inFlightAt: () => shared.count(SERVICE).sum(),
    });
    limits.compile([document]);
    return { limits, shared };
  });
  const passed = (thread: number, count: number, fields = {}) =>
    Array.from({ length: count }, () =>
      threads[thread]?.limits.check(arrival(fields), clock.now()),
    ).filter((refusal) => refusal === undefined).length;
  return { clock, threads, passed, shortOf, needs: () => needs() };
}

describe("the threads of an agent", () => {
  it("admit as many requests as one thread, wherever they arrive", () => {
    const limit = rateLimit({ limit: { requests: 60, interval: "1m" } });
    const { clock, passed } = threadsWith(limit);
    expect([passed(1, 50), passed(2, 50), passed(0, 50)]).toEqual([50, 10, 0]);
    clock.advance(10_000);
    expect([passed(0, 4), passed(2, 50), passed(1, 50)]).toEqual([4, 6, 0]);
  });

  it("share the limit of each client", () => {
    const limit = rateLimit({ limit: { requests: 10, interval: "1m" }, per: { header: "X-User" } });
    const { passed } = threadsWith(limit);
    const [ann, bob] = [{ "x-user": "ann" }, { "x-user": "bob" }];
    expect([passed(1, 8, ann), passed(2, 8, ann), passed(2, 20, bob)]).toEqual([8, 3, 11]);
  });

  it("count together what is in progress", () => {
    const { threads, passed } = threadsWith(rateLimit({ limit: { concurrent: 5 } }));
    threads[1]?.shared.count(SERVICE).set(3);
    expect(passed(2, 1)).toBe(1);
    threads[2]?.shared.count(SERVICE).set(2);
    expect([passed(0, 1), passed(1, 1)]).toEqual([0, 0]);
  });

  it("follow the part of the limit that the main thread has negotiated, and ask for more", () => {
    const part = { now: 0.5 };
    const limit = rateLimit({ limit: { requests: 100, interval: "1s" } });
    const { clock, passed, shortOf, needs } = threadsWith(limit, part);
    expect([passed(1, 80), shortOf]).toEqual([50, []]);
    clock.advance(100);
    expect(shortOf).toEqual([`shop/calm requests of ${SERVICE}`]);
    expect(needs()[0]).toBeGreaterThan(79);
    part.now = 1;
    clock.advance(5_000);
    expect(passed(2, 200)).toBe(100);
  });
});
