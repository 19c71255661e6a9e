import { expect, it, onTestFinished, vi } from "vitest";
import { afterGrowth } from "../../agent/save-memory.ts";

it("shrinks once for each growth, also if that frees nothing", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  let size = 100;
  const shrunkAt: number[] = [];
  afterGrowth(
    () => size,
    10,
    () => shrunkAt.push(size),
  );
  for (size of [105, 109, 110, 110, 119, 50, 59, 60]) vi.advanceTimersToNextTimer();
  expect(shrunkAt).toEqual([110, 60]);
});
