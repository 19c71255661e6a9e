/** Tells an operator what a deletion has broken. */
import { type PolicyKey, titleOf } from "../../core/policy.ts";

/** The kinds that other objects refer to. */
const NEEDED_KINDS = new Set([
  ...["Secret", "ConfigMap", "ReferenceGrant", "Namespace"],
  ...["Gateway", "ListenerSet", "Service", "XBackend"],
]);

/** What is wrong with each object, by its title. */
export type Problems = ReadonlyMap<string, readonly string[]>;

export function mayHaveDependents({ kind }: PolicyKey): boolean {
  return NEEDED_KINDS.has(kind);
}

/**
 * A warning for each new problem, by the title of a deleted object: the one that the problem names,
 * or else the first.
 */
export function deletionWarnings(
  deleted: readonly PolicyKey[],
  before: Problems,
  after: Problems,
): Problems {
  const warnings = new Map<string, string[]>();
  for (const [dependent, problems] of after) {
    const known = before.get(dependent) ?? problems;
    for (const problem of problems.filter((each) => !known.includes(each))) {
      const words = problem.split(/[\s,;]+/);
      const named = deleted.find(({ namespace, name }) => words.includes(`${namespace}/${name}`));
      const cause = titleOf(named ?? (deleted[0] as PolicyKey));
      const warning = `InUse: ${dependent} depends on it, and now has ${problem}`;
      warnings.set(cause, [...(warnings.get(cause) ?? []), warning]);
    }
  }
  return warnings;
}
