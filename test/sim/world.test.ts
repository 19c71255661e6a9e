import { expect, it } from "vitest";
import { World } from "../../sim/engine/world.ts";

it("fails a process that keeps leaving work for the end of its turn", () => {
  const world = new World(1);
  const again = () => world.atTurnEnd(again);
  world.plan(5, undefined, "workload", again);
  expect(() => world.runUntil(10)).toThrow("time stands still at 5 us");
});
