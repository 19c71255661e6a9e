/** The patterns in which certificates state names and rights. "*" matches any characters. */
import { matchesWildcard } from "../wildcard.ts";

const NAME_PATTERN = /^[a-z0-9*-]{1,63}$/;
const PLACE_PATTERN = /^[\w.*-]{1,63}$/;

export const RIGHTS = ["services", "policies", "gateways", "observe", "workloads"] as const;
export type Right = (typeof RIGHTS)[number];
/** The patterns of each right. */
export type Rights = Readonly<Record<Right, readonly string[]>>;

/** "NS/NAME", each part of a-z, 0-9, "-" and "*". */
export function isServicePattern(value: unknown): value is string {
  if (typeof value !== "string") return false;
  const parts = value.split("/");
  return parts.length === 2 && parts.every(isNamePattern);
}

export function isNamePattern(value: unknown): value is string {
  return typeof value === "string" && NAME_PATTERN.test(value);
}

/** A pattern for zones or regions. */
export function isPlacePattern(value: unknown): value is string {
  return typeof value === "string" && PLACE_PATTERN.test(value);
}

export function isListOf<Item>(
  value: unknown,
  isItem: (item: unknown) => item is Item,
  lengthMax: number,
): value is Item[] {
  return Array.isArray(value) && value.length <= lengthMax && value.every(isItem);
}

/** Returns undefined unless the fields have a list of patterns for every right. */
export function readRights(
  fields: Readonly<Record<string, unknown>>,
  patternsMax: number,
): Rights | undefined {
  if (!RIGHTS.every((right) => isListOf(fields[right], isServicePattern, patternsMax))) {
    return undefined;
  }
  const { services, policies, gateways, observe, workloads } = fields as Rights;
  return { services, policies, gateways, observe, workloads };
}

/**
 * Whether one of the limits matches everything that `pattern` matches. A "*" in `pattern` is treated as
 * a character, which only a "*" of the limit can match.
 */
export function covers(limits: readonly string[], pattern: string): boolean {
  return limits.some((limit) => matchesWildcard(limit, pattern));
}
