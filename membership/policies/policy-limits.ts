/**
 * How many policies a mesh may hold. The agent that accepts a change enforces the limits. Its peers
 * store well beyond them, so that changes made at two agents at once do not leave them disagreeing.
 */
import type { NodeId } from "../../core/types.ts";

export interface PolicyUsage {
  /** Objects in force. */
  readonly objects: number;
  /** Objects in force, and deleted ones that are still remembered. */
  readonly names: number;
  /** The size of the objects. */
  readonly bytes: number;
}

export interface Excess {
  readonly message: string;
  /** Those that the message is about, if any. */
  readonly agents: readonly NodeId[];
}

const POLICIES_MAX = 8_192;
const BYTES_MAX = 64 * 1024 * 1024;
/** A deletion is never forgotten early, which could bring its object back; new names are refused. */
const NAMES_MAX = 49_152;
/** Older agents count deleted objects, and ignore any further name without a word. */
const CRAMPED_NAMES_MAX = 8_192;
/** The hashes of all statements must fit into one packet. */
const STORED_STATEMENTS_MAX = 65_000;
const STORED_BYTES_MAX = 2 * BYTES_MAX;

export function isStorable(statements: number, bytes: number): boolean {
  return statements <= STORED_STATEMENTS_MAX && bytes <= STORED_BYTES_MAX;
}

/**
 * A mesh that is already beyond a limit may still make changes that do not add to the excess.
 * `cramped`: the older agents.
 */
export function excessOf(
  before: PolicyUsage,
  after: PolicyUsage,
  cramped: readonly NodeId[],
): Excess | undefined {
  const exceeds = (what: keyof PolicyUsage, max: number) =>
    after[what] > Math.max(max, before[what]);
  const tooMany = "the mesh holds too many policies";
  if (exceeds("objects", POLICIES_MAX)) {
    const count = `these would make ${after.objects}, and the limit is ${POLICIES_MAX}`;
    return { message: `${tooMany}: ${count}; delete some first`, agents: [] };
  }
  if (exceeds("bytes", BYTES_MAX)) {
    const size = `together they may take ${BYTES_MAX / 2 ** 20} MiB`;
    return { message: `${tooMany}: ${size}; delete or shorten some first`, agents: [] };
  }
  const names = `with those deleted in the last 90 days, these would make ${after.names} names`;
  const remedy = "reuse the names of deleted policies";
  if (exceeds("names", NAMES_MAX)) {
    return { message: `${names}, and the limit is ${NAMES_MAX}; ${remedy}`, agents: [] };
  }
  if (cramped.length === 0 || !exceeds("names", CRAMPED_NAMES_MAX)) return undefined;
  const limit = `agents of older releases store only ${CRAMPED_NAMES_MAX}`;
  return { message: `${names}, and ${limit}; ${remedy}, or upgrade`, agents: cramped };
}
