import { expect, it } from "vitest";
import { estimate } from "../../bench/harness/estimate.ts";
import { verdictOf } from "../../bench/harness/report.ts";
import { Draws } from "../../sim/engine/draws.ts";

it.each([2, 6, 11, 12, 40])("covers the true ratio in 95%% of runs with %i rounds", (rounds) => {
  const draws = new Draws(rounds);
  const uniform = () => draws.between(1, 1_000_000) / 1_000_000;
  const normal = () => Math.sqrt(-2 * Math.log(uniform())) * Math.cos(2 * Math.PI * uniform());
  const runs = Array.from({ length: 4_000 }, () =>
    estimate(Array.from({ length: rounds }, () => 0.8 * Math.exp(0.1 * normal()))),
  );
  const share = runs.filter(({ low, high }) => low <= 0.8 && high >= 0.8).length / runs.length;
  expect(Math.abs(share - 0.95)).toBeLessThan(0.012);
});

it.each([
  [[1.01, 1.02, 1.03], "lower", "same"],
  [[1.1, 1.11, 1.12], "lower", "worse"],
  [[1.1, 1.11, 1.12], "higher", "better"],
  [[0.8, 0.81, 0.82], "lower", "better"],
  [[0.8, 1.2, 1.5], "lower", "unsure"],
  [[1.5], "lower", "unsure"],
] as const)("judges the ratios %j, where %s is better, as %s", (ratios, better, verdict) => {
  expect(verdictOf(estimate(ratios), better)).toBe(verdict);
});
