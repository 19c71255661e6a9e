import { expect, it } from "vitest";
import { CloneJudge } from "../../../agent/identity/clone-judge.ts";

it.each<[string, [number, number?][], boolean[]]>([
  ["a young copy stops", [[5_000, 100]], [true]],
  ["… also without the rival's epoch", [[45_000]], [true]],
  ["an old original stays", [[121_000, 200], [300_000]], [false, false]],
  ["a young original stays", [[5_000, 200], [9_000], [3_600_000, 300]], [false, false, false]],
  ["a copy whose clock is behind stops later", [[5_000, 200], [140_000]], [false, true]],
])("%s", (_, signs, verdicts) => {
  const judge = new CloneJudge(100);
  expect(signs.map(([uptimeMs, epoch]) => judge.mustStop(uptimeMs, epoch))).toEqual(verdicts);
});

it("stops only the copy if the directory notices both first", () => {
  const verdicts = [100, 200].map((epoch) => {
    const judge = new CloneJudge(epoch);
    // The original supersedes the copy's statements within the copy's epoch.
    judge.onForeignStatement(200);
    return judge.mustStop(6_000);
  });
  expect(verdicts).toEqual([false, true]);
});
