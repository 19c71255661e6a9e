import { describe, expect, it } from "vitest";
import { SeededRandom } from "../../../core/random.ts";
import { arrival } from "./limited-service.ts";
import { run, share, sum, type World } from "./sharing-agents.ts";

const LIMIT = 200;
/** Two of the scenarios have partitions shorter than this. */
const SECONDS = 24;

const cutFrom = (from: number, to: number) => (agent: number, second: number) =>
  second > from && second < to ? agent % 2 : 0;

const WORLDS: readonly (readonly [string, number, Omit<World, "agents" | "limit" | "seconds">])[] =
  [
    ["even demand of twice the limit", 0.95, { demand: () => 20 }],
    ["all demand at one agent", 0.9, { demand: (agent) => (agent === 0 ? 400 : 0) }],
    [
      "demand that moves every 8 s",
      0.85,
      { demand: (agent, second) => (agent === Math.floor(second / 8) % 20 ? 400 : 1) },
    ],
    ["a fifth of all messages lost", 0.9, { demand: () => 20, lossShare: 0.2 }],
    [
      "a partition with all demand on one side",
      0.85,
      { demand: (agent) => (agent % 2 === 1 ? 40 : 0), side: cutFrom(6, 18) },
    ],
  ];

describe("a limit that 20 agents share", () => {
  it.each(WORLDS)("is kept and used with %s", (_name, usedShare, world) => {
    const limit = { requests: LIMIT };
    const passed = run({ agents: 20, limit, seconds: SECONDS, ...world });
    // One burst, and the limit.
    expect(sum(passed)).toBeLessThanOrEqual(LIMIT * (SECONDS + 1));
    const after = passed.slice(3);
    expect(sum(after)).toBeGreaterThanOrEqual(LIMIT * after.length * usedShare);
  });

  it("is used by the few that need it, even if many share it", () => {
    const demand = (agent: number) => (agent % 30 === 29 ? 200 : 0);
    const passed = run({ agents: 60, limit: { requests: 100 }, demand, seconds: 6 });
    expect(sum(passed)).toBeLessThanOrEqual(100 * 7);
    expect(sum(passed.slice(3))).toBeGreaterThanOrEqual(100 * 3 * 0.85);
  });

  it("is used up to the last requests, even if few are allowed for a long time", () => {
    const limit = { requests: 100, interval: "24h" };
    const demand = (agent: number) => (agent < 3 ? 20 : 0.1);
    const passed = sum(run({ agents: 20, limit, demand, seconds: 20 }));
    expect(passed).toBeLessThanOrEqual(100);
    // Fractions of tokens are not transferred.
    expect(passed).toBeGreaterThan(95);
  });
});

describe("a concurrency limit", () => {
  it("is never exceeded by all agents together, and used where the demand is", () => {
    const agents = 10;
    const inFlight = Array.from({ length: agents }, () => 0);
    const { clock, limits, stop } = share(
      { agents, limit: { concurrent: 20 } },
      (at) => inFlight[at] as number,
    );
    const random = new SeededRandom(7);
    const used: number[] = [];
    for (let step = 0; step < 2_000; step += 1) {
      clock.advance(10);
      // Three agents get nearly all requests; after ten seconds three others do.
      const busy = step < 1_000 ? 0 : 5;
      const at = random.float() < 0.95 ? busy + random.below(3) : random.below(agents);
      for (const [agent, count] of inFlight.entries()) {
        if (count > 0 && random.float() < 0.02 * count) (inFlight[agent] as number) -= 1;
      }
      if (limits[at]?.check(arrival(), clock.now()) === undefined) {
        (inFlight[at] as number) += 1;
      }
      expect(sum(inFlight)).toBeLessThanOrEqual(20);
      used.push(sum(inFlight));
    }
    stop();
    const settled = [...used.slice(500, 1_000), ...used.slice(1_500)];
    expect(sum(settled) / settled.length).toBeGreaterThan(12);
  });
});
