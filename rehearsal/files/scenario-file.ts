/** Scenarios, from a file or from the command line: what goes wrong, and what must still hold. */

import { readPolicyText } from "../../agent/policies/policy-file.ts";
import type { Path, Problem } from "../../core/schema/problem.ts";
import * as schema from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";
import type { Mesh } from "../mesh.ts";
import { durationMs } from "./amounts.ts";
import { checkLength, inputError } from "./mesh-file.ts";
import { problemOfVersion } from "./mesh-schema.ts";
import { type Expectation, PhraseError, readExpectation, readStep, type Step } from "./phrases.ts";

export interface Scenario {
  readonly name: string;
  readonly steps: readonly Step[];
  readonly expectations: readonly Expectation[];
  /** Calm traffic before the faults, the time of the faults, and the time to recover. */
  readonly beforeMs: number;
  readonly forMs: number;
  readonly afterMs: number;
}

/** Flags that were not given are undefined. */
export type ScenarioSpec = {
  readonly [Field in keyof schema.Infer<typeof SCENARIO>]?:
    | schema.Infer<typeof SCENARIO>[Field]
    | undefined;
};

const DEFAULTS_MS = { before: 12_000, for: 30_000, after: 10_000 };
const PHASE_MS_MAX = 3_600_000;
const PHRASES_MAX = 100;

const phrase = schema.text("a phrase", /\S/, 1_024);
const phrases = schema.either(Array.isArray, schema.list(phrase, { max: PHRASES_MAX }), phrase);
const duration = (msMin: number) =>
  schema.satisfying<string>(
    { type: "string" },
    "must be a duration from 1s to 1h, such as 30s",
    (value) => {
      const ms = durationMs(value) ?? Number.NaN;
      return ms >= msMin && ms <= PHASE_MS_MAX;
    },
  );
const SCENARIO = schema.object({
  name: phrase,
  do: phrases,
  expect: phrases,
  before: duration(0),
  for: duration(1_000),
  after: duration(0),
});
const SCENARIOS = schema.object({
  version: schema.anything,
  scenarios: schema.list(schema.anything, { max: 1_000 }),
});

/** Returns undefined if it has added mistakes to `problems`. */
export function readScenario(
  value: unknown,
  mesh: Mesh,
  path: Path,
  problems: Problem[],
): Scenario | undefined {
  const before = problems.length;
  SCENARIO(value, path, problems);
  if (problems.length > before) return undefined;
  const spec = value as ScenarioSpec;
  const readAll = <Phrase>(field: "do" | "expect", read: (text: string, mesh: Mesh) => Phrase) =>
    [spec[field] ?? []].flat().flatMap((text, at) => {
      try {
        return [read(text, mesh)];
      } catch (error) {
        if (!(error instanceof PhraseError)) throw error;
        problems.push({ ...error.problem, path: [...path, field, at] });
        return [];
      }
    });
  const phaseMs = (field: keyof typeof DEFAULTS_MS) =>
    durationMs(spec[field]) ?? DEFAULTS_MS[field];
  const forMs = phaseMs("for");
  const steps = readAll("do", (text) => {
    const step = readStep(text, mesh);
    if (step.atMs < forMs && step.atMs + (step.forMs ?? 0) <= forMs) return step;
    throw new PhraseError(`it outlasts the ${forMs / 1_000} s of the scenario; raise "for"`);
  });
  const expectations = readAll("expect", readExpectation);
  if (problems.length > before) return undefined;
  const name = spec.name ?? (steps.map(({ text }) => text).join(", ") || "no fault");
  return {
    name,
    steps,
    expectations,
    beforeMs: phaseMs("before"),
    forMs,
    afterMs: phaseMs("after"),
  };
}

/** A list of scenarios, one in each document, or `version` and `scenarios`. */
export function readScenarioText(
  text: string,
  name: string,
  mesh: Mesh,
  warn: (message: string) => void = () => {},
): Scenario[] {
  checkLength(text, name);
  const scenarios: Scenario[] = [];
  const file = readPolicyText(text, name, false, (value) => {
    const isWrapped = isRecord(value) && ("scenarios" in value || "version" in value);
    const tooNew = problemOfVersion(value);
    const problems = tooNew ? [tooNew] : isWrapped ? [...schema.problemsIn(SCENARIOS, value)] : [];
    if (problems.length > 0) return problems;
    const items = isWrapped ? ((value["scenarios"] ?? []) as unknown[]) : [value];
    for (const [at, item] of items.entries()) {
      const path = isWrapped ? ["scenarios", at] : [];
      const scenario = readScenario(item, mesh, path, problems);
      if (scenario?.expectations.length === 0) {
        problems.push({ path, message: "expect is missing, so the scenario could never fail" });
      } else if (scenario !== undefined) scenarios.push(scenario);
    }
    return problems;
  });
  const misplaced = file.places.map((place) => `${place}: a policy belongs in the mesh file`);
  if (file.problems.length + misplaced.length > 0) throw inputError(...file.problems, ...misplaced);
  for (const notice of file.notices) warn(notice);
  if (scenarios.length === 0) throw inputError(`${name} has no scenarios`);
  return scenarios;
}
