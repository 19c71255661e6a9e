/** Reads the plan from the command line: a file, or a profile with a seed. */
import { randomInt } from "node:crypto";
import { resolve } from "node:path";
import { parseJson } from "../agent/api/json-body.ts";
import { GENERATED_BYTES_MAX, readFileText } from "../agent/config/input-limits.ts";
import { GrapevineError } from "../core/errors.ts";
import { type Plan, parsePlan } from "../sim/plans/plan.ts";
import { drawPlan, PROFILES } from "../sim/plans/profiles.ts";
import { type Flag, type FlagReader, usageError, valueFlag } from "./command.ts";

export const PLAN_FLAGS: readonly Flag[] = [
  valueFlag("profile", "P", "kinds of faults to draw", { complete: PROFILES, fallback: "mixed" }),
  valueFlag("nodes", "N", "number of nodes"),
  valueFlag("seed", "S", "seed of the random choices (default: random)"),
  valueFlag("minutes", "M", "virtual minutes of faults"),
];

const SEED_BOUND = 2 ** 32;

/** `usual` overrides the profile's defaults. */
export function choosePlan(
  file: string | undefined,
  values: FlagReader,
  folder: string,
  usual: { readonly nodes?: number; readonly minutes?: number } = {},
): Plan {
  if (file !== undefined) {
    const given = PLAN_FLAGS.find(({ name }) => values.has(name));
    if (given !== undefined) {
      throw usageError(`--${given.name} cannot be combined with a plan file, which sets it`);
    }
    return readPlan(file, folder);
  }
  return drawPlan({
    profile: values.one("profile") ?? "mixed",
    seed: readNumber(values, "seed", 0, SEED_BOUND - 1) ?? randomInt(SEED_BOUND),
    nodes: readNumber(values, "nodes", 1, 20_000) ?? usual.nodes,
    minutes: readNumber(values, "minutes", 0.01, 10_000, true) ?? usual.minutes,
  });
}

/** `folder` is the working directory of the command. */
export function readPlan(file: string, folder: string): Plan {
  return parsePlan(readSimFile("plan", file, folder), file, (text) => parseJson(text, file));
}

export function readSimFile(what: "plan" | "trace", file: string, folder: string): string {
  try {
    return readFileText(resolve(folder, file), GENERATED_BYTES_MAX);
  } catch (cause) {
    const code = cause instanceof GrapevineError ? "too_large" : "not_found";
    throw new GrapevineError(code, `cannot read the ${what} ${file}: ${(cause as Error).message}`);
  }
}

/** Undefined if the flag is not given. */
export function readNumber(
  values: FlagReader,
  name: string,
  least: number,
  most: number,
  isFraction = false,
): number | undefined {
  const text = values.one(name);
  if (text === undefined) return undefined;
  const value = text.trim() === "" ? Number.NaN : Number(text);
  const isFine = Number.isFinite(value) && (isFraction || Number.isInteger(value));
  if (isFine && value >= least && value <= most) return value;
  const what = isFraction ? "a number" : "a whole number";
  throw usageError(`--${name} ${text} is not ${what} between ${least} and ${most}`);
}
