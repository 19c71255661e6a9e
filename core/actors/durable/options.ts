/** Validates the options of a durable type. */
import type { Durability, DurableOptions } from "./api.ts";
import { checkFields, invalid } from "./arguments.ts";

const COMMON = ["mailbox", "idleMs", "rebalance", "stuckMs", "http"];
const DURABLE = ["version", "migrate", "batch", "staleReads"] as const;
const VERSION_MAX = 2 ** 31 - 1;

/** A warning, not an error: programs of releases without durable types may pass any option. */
export function idleOptions(
  type: string,
  options: Partial<DurableOptions<unknown>>,
): string | undefined {
  const idle = DURABLE.filter((name) => options[name] !== undefined);
  if (options.state !== undefined || idle.length === 0) return undefined;
  return `the actor type ${type} ignores ${idle.join(" and ")}, and stores nothing; add the option state`;
}

/** Returns undefined for a type without state. Throws invalid_argument. */
export function readDurability(
  type: string,
  options: Partial<DurableOptions<unknown>>,
): Durability | undefined {
  const { state, version = 1, migrate, batch = false, staleReads = [] } = options;
  if (state === undefined) return undefined;
  checkFields(`the actor type ${type}`, options, ["state", ...DURABLE, ...COMMON]);
  if (typeof state !== "function") {
    throw invalid(`${type}: state is a function that returns the state of a new actor`);
  }
  if (!Number.isInteger(version) || version < 1 || version > VERSION_MAX) {
    throw invalid(`${type}: version is a whole number from 1 to ${VERSION_MAX}`);
  }
  if (version > 1 ? typeof migrate !== "function" : migrate !== undefined) {
    throw invalid(`${type}: a version above 1 and a function migrate need each other`);
  }
  if (typeof batch !== "boolean") throw invalid(`${type}: batch is true or false`);
  if (!Array.isArray(staleReads) || staleReads.some((name) => typeof name !== "string")) {
    throw invalid(`${type}: staleReads is a list of names of methods`);
  }
  return { state, version, migrate, batch, staleReads };
}
