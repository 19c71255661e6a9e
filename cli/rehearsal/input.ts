/** What the commands that rehearse have in common: the mesh file, changes to it, seeds and threads. */

import { availableParallelism } from "node:os";
import { describeProblem, type Problem } from "../../core/schema/problem.ts";
import { Pseudonyms } from "../../rehearsal/capture/pseudonyms.ts";
import { inputError, type MeshFile, readMeshText } from "../../rehearsal/files/mesh-file.ts";
import { PhraseError } from "../../rehearsal/files/phrases.ts";
import {
  readScenario,
  type Scenario,
  type ScenarioSpec,
} from "../../rehearsal/files/scenario-file.ts";
import { Mesh } from "../../rehearsal/mesh.ts";
import { readPlacement, withPlacements } from "../../rehearsal/placement.ts";
import { Runner } from "../../rehearsal/runner.ts";
import { type Call, type Flag, FlagReader, repeatedFlag, valueFlag } from "../command.ts";
import { warn } from "../output.ts";
import { readNumber } from "../plan-flags.ts";
import { readPolicyFiles, readText } from "../policy-files.ts";

const SEEDS = 5;
const LONG_SECONDS = 600;
const PROGRESS_MS = 2_000;

export const MESH_ARGUMENT = { name: "MESH", required: true, complete: "file" } as const;

export const FOR_FLAG: Flag = valueFlag("for", "DURATION", "how long faults last", {
  fallback: "30s",
});

export const REHEARSAL_FLAGS: readonly Flag[] = [
  repeatedFlag("policy", "FILE|DIR", "apply these policies", { complete: "file" }),
  repeatedFlag("place", "SERVICE@HOST", "add an instance"),
  valueFlag("seeds", "N", "runs of each kind"),
  valueFlag("seed", "S", "the first seed", { fallback: "1" }),
  valueFlag("workers", "N", "threads (default: all cores)"),
];

export interface Subject {
  readonly file: MeshFile;
  /** With --policy and --place; undefined without them. */
  readonly changed: MeshFile | undefined;
  /** The one that is judged. */
  readonly mesh: Mesh;
}

export function readInput(call: Call, path: string): Promise<string> {
  return readText(call, path).catch((error: Error) => {
    throw inputError(error.message);
  });
}

async function readPolicies(call: Call, namespace: string) {
  if (!call.values.has("policy")) return [];
  const flags = { file: call.values.many("policy"), namespace: [namespace] };
  const values = new FlagReader(new Map(Object.entries(flags)));
  // Exit code 1 would tell a CI job that an expectation has failed.
  const { objects, warnings } = await readPolicyFiles({ ...call, values }).catch((error: Error) => {
    throw inputError(error.message);
  });
  if (objects.length === 0) throw inputError("--policy names no policies");
  warn(call, warnings);
  return objects;
}

export async function readSubject(call: Call): Promise<Subject> {
  const [path = ""] = call.positionals;
  const { warnings, ...file } = readMeshText(await readInput(call, path), path);
  warn(call, warnings);
  const mesh = new Mesh(file);
  const pseudonyms =
    file.spec.pseudonyms === undefined ? undefined : new Pseudonyms(file.spec.pseudonyms);
  const given = await readPolicies(call, mesh.namespace);
  const policies = given.map((object) => pseudonyms?.policy(object) ?? object);
  const placements = call.values.many("place").map((text) => {
    try {
      return readPlacement(text, mesh);
    } catch (error) {
      if (!(error instanceof PhraseError)) throw error;
      throw inputError(`--place ${text}: ${describeProblem(error.problem)}`);
    }
  });
  if (policies.length + placements.length === 0) return { file, changed: undefined, mesh };
  const changed = {
    ...withPlacements(file, placements),
    policies: [...file.policies, ...policies],
  };
  return { file, changed, mesh: new Mesh(changed) };
}

/** A scenario that was given on the command line. */
export function scenarioOf(spec: ScenarioSpec, mesh: Mesh): Scenario {
  const given = Object.entries(spec).filter(([, value]) => value !== undefined);
  const problems: Problem[] = [];
  const scenario = readScenario(Object.fromEntries(given), mesh, [], problems);
  if (scenario !== undefined) return scenario;
  const placeOf = ({ path: [field, at] }: Problem) =>
    at === undefined ? `--${field}` : `"${spec[field as "do" | "expect"]?.[at as number]}"`;
  throw inputError(
    ...problems.map((problem) => `${placeOf(problem)}: ${describeProblem(problem)}`),
  );
}

export function readSeeds({ values }: Call, usual = SEEDS): number[] {
  const first = readNumber(values, "seed", 0, 2 ** 31) ?? 1;
  const length = readNumber(values, "seeds", 1, 1_000) ?? usual;
  return Array.from({ length }, (_, at) => first + at);
}

export function announceIfLong({ terminal }: Call, what: string, seconds: number): void {
  if (seconds <= LONG_SECONDS) return;
  const remedy = "fewer --seeds or a shorter scenario take less";
  terminal.err(
    `grapevine: ${what} will take about ${Math.round(seconds / 60)} minutes; ${remedy}\n`,
  );
}

export function openRunner(call: Call): Runner {
  let toldAt = performance.now() + PROGRESS_MS;
  return new Runner({
    threads: readNumber(call.values, "workers", 1, 256) ?? availableParallelism(),
    onBatch: (what, runs, seconds) => announceIfLong(call, `${what}: ${runs} runs`, seconds),
    onProgress: (what, done, runs) => {
      if (performance.now() - toldAt < PROGRESS_MS) return;
      toldAt = performance.now();
      call.terminal.err(`${what}: ${done} of ${runs} runs\n`);
    },
  });
}
