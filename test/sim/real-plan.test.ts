import { describe, expect, it } from "vitest";
import { realPlan } from "../../lab/real/real-plan.ts";
import type { Plan, PlanEvent } from "../../sim/plans/plan.ts";
import { drawPlan } from "../../sim/plans/profiles.ts";

const drawn = drawPlan({ profile: "calm", seed: 1, nodes: 4, minutes: 1 });

describe("the part of a plan that a host allows", () => {
  it("yields the same requests in both, without bursts and actors, which real callers lack", () => {
    const busy = { ...drawn.workload, burstsPerSecond: 3, callsPerSecond: 5 };
    const { plan, notes } = realPlan({ ...drawn, workload: busy });
    expect(plan.workload).toMatchObject({ burstsPerSecond: 0, callsPerSecond: 0 });
    expect(plan.workload.requestsPerSecond).toBe(drawn.workload.requestsPerSecond);
    expect(notes).toEqual(expect.arrayContaining(["bursts of requests", "actor calls"]));
  });

  it("has no simulated sockets", () => {
    const events = [{ atMs: 1, kind: "sockets", node: 0, forMs: 1, mode: "drops" }] as const;
    const wired = drawPlan({ profile: "wire", seed: 1, nodes: 4, minutes: 1 });
    const { plan, leftOut, notes } = realPlan({ ...wired, events });
    expect([plan.wire, plan.events, leftOut]).toEqual([undefined, [], { sockets: 1 }]);
    expect(notes.join()).toContain("simulated sockets");
  });

  it("names what it leaves out", () => {
    const disk = { atMs: 1, kind: "disk", node: 0, forMs: 1 } as const;
    const clock = { atMs: 1, kind: "clock", node: 0 } as const;
    const events: PlanEvent[] = [
      disk,
      { ...disk, mode: "torn" },
      { ...clock, stepMs: 5 },
      { ...clock, stepMs: 0, driftPpm: 7 },
    ];
    const { plan, leftOut } = realPlan({ ...drawn, events } satisfies Plan);
    expect(plan.events).toEqual([]);
    expect(leftOut).toEqual({ "disk full": 1, "disk torn": 1, "clock step": 1, "clock drift": 1 });
  });
});
