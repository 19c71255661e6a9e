/** The plans and traces of a release open in this version, and its commands keep their outputs. */
import { existsSync, globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { parsePlan } from "../../sim/plans/plan.ts";
import { evaluate } from "./declarations.ts";
import { factsOf, missingIn } from "./facts.ts";
import { CURRENT, isSince, RELEASES, urlOf, type Version } from "./releases.ts";
import { User } from "./user.ts";

const RENAMED = /"(road|gossipFanout|gossipIntervalMs)"/g;
const NEW_NAMES: Record<string, string> = {
  road: "path",
  gossipFanout: "rumourFanout",
  gossipIntervalMs: "rumourIntervalMs",
};

describe.each(RELEASES)("the simulator of release $name", (release) => {
  it("wrote plans that are read whole: 200 drawn ones, and its regressions", async () => {
    const file = ["sim/plans/profiles.ts", "sim/profiles.ts"].find((path) =>
      existsSync(join(release.folder, path)),
    );
    const drawn = (await evaluate(
      `Array.from({ length: 200 }, (_, at) => JSON.stringify(
        drawPlan({ profile: PROFILES[at % PROFILES.length], seed: at + 1, nodes: 8, minutes: 2 })))`,
      `const { drawPlan, PROFILES } = await import("${urlOf(release, file ?? "")}");`,
    )) as string[];
    const kept = globSync(join(release.folder, "test/sim/regressions/*.json")).map((path) =>
      readFileSync(path, "utf8"),
    );
    expect(kept.length).toBeGreaterThan(0);
    for (const text of [...drawn, ...kept]) {
      const meant = text.replace(RENAMED, (_, name: string) => `"${NEW_NAMES[name]}"`);
      expect(parsePlan(text, "plan")).toMatchObject(JSON.parse(meant));
    }
  });

  it("wrote traces that are replayed whole, and its commands keep their fields", async () => {
    await using user = new User();
    const fieldsOf = async (version: Version) => {
      const steps = [
        `sim run --profile crash --nodes 3 --seed 1 --minutes 1 --trace ${version.name}.trace`,
        `sim replay ${release.name}.trace -o ${version.name}.html`,
        "sim farm --seeds 1 --first 2 --profile crash --nodes 3 --minutes 1 --workers 1 --out failures",
      ];
      if (isSince(release, "1f3ea542")) {
        const shop = join(release.folder, "examples/shop");
        steps.push(
          "sim trust --seeds 1",
          `sim check ${shop}/mesh.yaml ${shop}/scenarios.yaml --seeds 1 --workers 1`,
        );
      }
      const facts: string[] = [];
      for (const [at, step] of steps.entries()) {
        const { code, json, stderr } = await user.run(version, `${step} --json`);
        // One of the example's scenarios is meant to miss its expectation.
        expect(code, `${step}: ${stderr}`).toBe(step.startsWith("sim check") ? 1 : 0);
        // Below the second level, keys name what happened to occur in the run.
        facts.push(...factsOf(json, `step${at}`).filter((fact) => fact.split(".").length <= 2));
      }
      return facts;
    };
    const then = await fieldsOf(release);
    expect(missingIn(await fieldsOf(CURRENT), then)).toEqual([]);
    const read = (name: string) => readFileSync(user.path(name), "utf8");
    const pageOf = async (trace: string) => {
      await user.must(CURRENT, `sim replay ${user.write("edited.trace", trace)} -o edited.html`);
      return read("edited.html");
    };
    const renamed = read(`${release.name}.trace`).replaceAll('"kind":"said"', '"kind":"announced"');
    expect((await pageOf(renamed)) === read("current.html")).toBe(true);
    expect(
      (await pageOf(renamed.replace(/.*"kind":"announced".*\n/g, ""))) === read("current.html"),
    ).toBe(false);
  });
});
