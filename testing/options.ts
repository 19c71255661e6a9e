/** Validates the options of a check, and reads and writes the names of runs. */
import type { AnyActorDefinition } from "../core/actors/definition.ts";
import { GrapevineError } from "../core/errors.ts";
import type { CheckOptions, FaultKind } from "./api.ts";

export interface Settings {
  readonly actors: readonly AnyActorDefinition[];
  readonly seeds: number;
  readonly firstSeed: number;
  readonly nodes: number;
  readonly faults: readonly FaultKind[];
  readonly replay: RunName | undefined;
  readonly timeLimitMs: number;
  readonly shrink: boolean;
}

/** With the settings and the scenario, it determines a run. */
export interface RunName {
  readonly seed: number;
  /** The ids of those faults of the seed that happen. Undefined for all. */
  readonly only: readonly string[] | undefined;
}

const OPTIONS: readonly string[] = [
  ...["actors", "seeds", "firstSeed", "nodes", "faults", "replay", "timeLimitMs", "shrink"],
];
const FAULT_KINDS: readonly FaultKind[] = ["crash", "restart", "freeze", "partition", "store"];
const NODES_MAX = 16;
const WHOLE_MAX = 2 ** 31 - 1;
const RUN_NAME = /^(\d{1,10})(?::(none|[ct]\d+(?:,[ct]\d+)*))?$/;

export function readOptions(options: CheckOptions): Settings {
  const unknown = Object.keys(options ?? {}).find((name) => !OPTIONS.includes(name));
  if (unknown !== undefined) {
    throw invalid(`check() has no option "${unknown}"; it has ${OPTIONS.join(", ")}`);
  }
  const actors = readActors(options?.actors);
  const { seeds = 20, firstSeed = 1, nodes = 3, timeLimitMs = 600_000, shrink = true } = options;
  checkWhole("seeds", seeds, 1, WHOLE_MAX);
  checkWhole("firstSeed", firstSeed, 0, WHOLE_MAX);
  checkWhole("nodes", nodes, 1, NODES_MAX);
  checkWhole("timeLimitMs", timeLimitMs, 1, WHOLE_MAX);
  if (typeof shrink !== "boolean") throw invalid("shrink is true or false");
  const faults = readFaults(options.faults, actors, nodes);
  const replay = options.replay === undefined ? undefined : parseRunName(options.replay);
  return { actors, seeds, firstSeed, nodes, faults, replay, timeLimitMs, shrink };
}

export function formatRunName({ seed, only }: RunName): string {
  return only === undefined ? `${seed}` : `${seed}:${only.join(",") || "none"}`;
}

export function invalid(message: string): GrapevineError {
  return new GrapevineError("invalid_argument", message);
}

function parseRunName(text: string): RunName {
  const [, seed, only] = RUN_NAME.exec(text) ?? [];
  if (seed === undefined) {
    throw invalid(`replay is a seed, or what a failure names, such as "7:c2,t5"; not "${text}"`);
  }
  return { seed: Number(seed), only: only === "none" ? [] : only?.split(",") };
}

function readActors(actors: readonly AnyActorDefinition[]): readonly AnyActorDefinition[] {
  const isList = Array.isArray(actors) && actors.length > 0;
  if (!isList || actors.some((each) => typeof each?.create !== "function")) {
    throw invalid("actors is a list of one or more results of defineActor()");
  }
  const twice = actors.find(({ name }, at) => actors.findIndex((each) => each.name === name) < at);
  if (twice !== undefined) throw invalid(`actors lists ${twice.name} twice`);
  return actors;
}

function readFaults(
  faults: readonly FaultKind[] | undefined,
  actors: readonly AnyActorDefinition[],
  nodes: number,
): readonly FaultKind[] {
  const needs: Partial<Record<FaultKind, string>> = {};
  if (nodes === 1) needs.partition = "two or more nodes";
  if (actors.every(({ durability }) => durability === undefined)) needs.store = "a durable actor";
  if (faults === undefined) return FAULT_KINDS.filter((kind) => needs[kind] === undefined);
  const known = FAULT_KINDS.join(", ");
  if (!Array.isArray(faults)) throw invalid(`faults is a list of ${known}`);
  for (const kind of faults as readonly FaultKind[]) {
    if (!FAULT_KINDS.includes(kind)) throw invalid(`"${kind}" is no fault; there are ${known}`);
    if (needs[kind] !== undefined) throw invalid(`the fault "${kind}" needs ${needs[kind]}`);
  }
  return FAULT_KINDS.filter((kind) => faults.includes(kind));
}

function checkWhole(option: string, value: number, least: number, most: number): void {
  if (Number.isInteger(value) && value >= least && value <= most) return;
  throw invalid(`${option} is a whole number from ${least} to ${most}, not ${value}`);
}
