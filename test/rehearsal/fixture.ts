/** Mesh files and scenarios from text, and runs of them. */
import { readMeshText } from "../../rehearsal/files/mesh-file.ts";
import { readScenario, type ScenarioSpec } from "../../rehearsal/files/scenario-file.ts";
import { Mesh } from "../../rehearsal/mesh.ts";
import { type Probe, run } from "../../rehearsal/run.ts";
import type { Score } from "../../rehearsal/score.ts";

export function orderOf(text: string, spec: ScenarioSpec = {}, seed = 1) {
  const file = readMeshText(text, "mesh.yaml");
  const problems: never[] = [];
  const times = { before: "2s", for: "10s", after: "0s", ...spec };
  const scenario = readScenario(times, new Mesh(file), [], problems);
  if (scenario === undefined) throw new Error(JSON.stringify(problems));
  return { file, scenario, seed };
}

export function play(text: string, spec: ScenarioSpec = {}, probe?: Probe) {
  const result = run(orderOf(text, spec), probe);
  return { ...result, all: result.scores["all"] as Score };
}
