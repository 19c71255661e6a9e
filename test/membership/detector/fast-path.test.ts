/**
 * Most packets are pings and acks that tell nothing new. They take a fast path, which must do
 * exactly what the ordinary one does.
 */
import { afterEach, expect, it, vi } from "vitest";
import { runPlan } from "../../../lab/run-plan.ts";
import { Membership } from "../../../membership/detector/membership.ts";
import { drawPlan } from "../../../sim/plans/profiles.ts";

afterEach(() => vi.restoreAllMocks());

it.each([
  ["mixed", 1],
  ["partition", 1],
  ["gray", 1],
  ["byzantine", 4],
])("changes no event of a run with faults (%s)", (profile, seed) => {
  const plan = drawPlan({ profile, seed, nodes: 8, minutes: 0.7 });
  const fast = vi.spyOn(Membership.prototype, "onCalmPacket");
  const { report } = runPlan(plan);
  const taken = fast.mock.results.filter(({ value }) => value === true).length;
  expect(taken).toBeGreaterThan(fast.mock.results.length / 4);
  fast.mockReturnValue(false);
  expect(runPlan(plan).report.hash).toBe(report.hash);
});
