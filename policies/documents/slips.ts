/**
 * Finds what a schema permits, but would admit more than its author meant. New objects are refused
 * for it. `problemsOf` does not report it, so that stored objects stay in force.
 */

import type { Path, Problem } from "../../core/schema/problem.ts";
import { isRecord } from "../../core/trust/fields.ts";

/** Fields whose absence means "none", so that leaving them blank widens nothing. */
const MAY_BE_BLANK = [
  ...["allow", "deny", "dryRun", "filters", "backendRefs", "set", "add", "remove", "timeouts"],
  ...["retry", "sessionPersistence", "labels", "annotations", "infrastructure", "description"],
];
/** Lists that stand for everything if they are empty. */
const WIDE_IF_EMPTY = ["matches", "headers", "queryParams", "hostnames", "kinds", "addresses"];

/** `input` still has its null fields. */
export function slipsOf(input: unknown): readonly Problem[] {
  if (!isRecord(input) || input["apiVersion"] === "v1") return [];
  return slipsIn(input["spec"], ["spec"]);
}

function slipsIn(value: unknown, path: Path): Problem[] {
  const message = slipAt(value, path);
  if (message !== undefined) return [{ path, message, isName: true }];
  if (Array.isArray(value)) return value.flatMap((item, at) => slipsIn(item, [...path, at]));
  if (!isRecord(value)) return [];
  return Object.entries(value).flatMap(([key, field]) => slipsIn(field, [...path, key]));
}

function slipAt(value: unknown, path: Path): string | undefined {
  const [parent, field] = [path.at(-2), path.at(-1) as string];
  if (value === null && path.length > 1 && !MAY_BE_BLANK.includes(field)) {
    return "has no value; give it one, or remove it to use the default, which may admit more";
  }
  if (Array.isArray(value) && value.length === 0 && WIDE_IF_EMPTY.includes(field)) {
    return "is empty, which would match everything; add an entry, or remove it if you mean that";
  }
  if (!isRecord(value)) return undefined;
  if (value["from"] === "Selector" && !isSelective(value["selector"])) {
    return "needs a selector with matchLabels or matchExpressions; for all, write from: All";
  }
  if (Object.keys(value).length > 0) return undefined;
  if (parent === "allow") return 'has no condition; to admit every caller, write from: ["*"]';
  return parent === "matches"
    ? "has no condition; to match everything, remove `matches`"
    : undefined;
}

/** False for a label selector that is empty or misspelled, which would select everything. */
export function isSelective(selector: unknown): boolean {
  if (!isRecord(selector)) return false;
  const { matchLabels = {}, matchExpressions = [], ...unknown } = selector;
  if (!isRecord(matchLabels) || !Array.isArray(matchExpressions)) return false;
  const count = Object.keys(matchLabels).length + matchExpressions.length;
  return count > 0 && Object.keys(unknown).length === 0 && matchExpressions.every(isRecord);
}
