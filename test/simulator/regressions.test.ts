/** Plans that once failed, shrunk. Each file is named after the behaviour that it protects. */
import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { runPlan } from "../../lab/run-plan.ts";
import { parsePlan } from "../../sim/plans/plan.ts";

const FOLDER = new URL("../sim/regressions/", import.meta.url);
const files = readdirSync(FOLDER).filter((file) => file.endsWith(".json"));

describe("a plan that failed once", () => {
  it.each(files)("%s no longer violates anything", { timeout: 120_000 }, (file) => {
    const plan = parsePlan(readFileSync(new URL(file, FOLDER), "utf8"), file);
    expect(runPlan(plan).report.violations).toEqual([]);
  });
});
