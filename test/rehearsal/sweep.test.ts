import { expect, it } from "vitest";
import { largeMesh } from "../../bench/rehearsal/large-mesh.ts";
import { run } from "../../rehearsal/run.ts";
import { Runner } from "../../rehearsal/runner.ts";
import { sweep } from "../../rehearsal/sweep.ts";
import { orderOf } from "./fixture.ts";

/** Takes every batch for a long one. */
class Hurried extends Runner {
  override secondsFor(): number {
    return 1_000;
  }
}

it("screening finds the worst failures of the full sweep, and threads change no result", async () => {
  const spec = largeMesh(8, 100);
  const options = { file: { spec, policies: [] }, seeds: [1], forMs: 8_000, isFull: false };
  await using runner = new Hurried({ threads: 2 });
  const { failures: screened } = await sweep(options, runner);
  const { failures: full } = await sweep({ ...options, isFull: true }, runner);
  expect(screened.filter(({ isScreened }) => !isScreened)).toHaveLength(10);
  expect(screened.slice(0, 4)).toEqual(full.slice(0, 4));

  const order = orderOf(JSON.stringify(spec), { do: "power z0" });
  expect(await runner.runAll("one", [order])).toEqual([run(order)]);
});

it("knows beforehand that half an hour of a busy mesh takes over ten minutes", () => {
  const order = orderOf(
    `zones: { z: [${Array.from({ length: 50 }, (_, at) => `h${at}`)}] }
clients: [{ to: web, rate: 5000 }]
services: { web: { hosts: [z], time: 5ms } }`,
    { for: "30m" },
  );
  expect(new Runner({ threads: 1 }).secondsFor([order])).toBeGreaterThan(600);
});
