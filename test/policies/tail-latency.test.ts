import { expect, it } from "vitest";
import { TailLatency } from "../../policies/tail-latency.ts";

function after(...runs: readonly (readonly [count: number, latencyMs: number])[]): number {
  const tail = new TailLatency();
  for (const [count, latencyMs] of runs)
    for (let at = 0; at < count; at += 1) tail.observe(latencyMs);
  return tail.hedgeAfterMs;
}

it("hedges a fast service, also after an occasional slow response", () => {
  expect(after([2_000, 5], [1, 65_000])).toBe(250);
});

it("does not hedge long polls", () => {
  expect(after([3, 65_000])).toBe(Number.POSITIVE_INFINITY);
  const oneInFour = Array.from(
    { length: 10 },
    () =>
      [
        [3, 5],
        [1, 30_000],
      ] as const,
  ).flat();
  expect(after(...oneInFour)).toBe(Number.POSITIVE_INFINITY);
});

it("hedges again once responses are fast", () => {
  expect(after([5, 65_000], [50, 5])).toBeLessThan(1_000);
});
