/**
 * A match that has lost its conditions would take requests that were never meant for its rule. New
 * routes are refused for that; in a stored route, such a match takes no request.
 */
import type { HttpMatchSpec } from "../documents/routes.ts";

type Conditions = Pick<HttpMatchSpec, "path" | "headers" | "queryParams">;

/** A rule without `matches` takes every request. */
export function matchesInForce<Match extends Conditions>(
  matches: readonly Match[] | undefined,
): readonly Partial<Match>[] {
  return matches?.filter((match) => !isBlank(match)) ?? [{}];
}

function isBlank(match: Conditions): boolean {
  const { path, headers, queryParams } = match;
  if (Object.keys(match).length === 0 || (path !== undefined && isBlankPath(path))) return true;
  return headers?.length === 0 || queryParams?.length === 0;
}

/** The default value is "/", which as a prefix matches every path. */
export function isBlankPath({ type, value }: { type?: unknown; value?: unknown }): boolean {
  return value === undefined && (type ?? "PathPrefix") === "PathPrefix";
}
