/** The rules of routes, in words. */

import type { ServiceKey } from "../../core/types.ts";
import { formatShare } from "../../observe/format.ts";
import type { Route } from "../../policies/routes/route.ts";

/** `service`: the parent on whose page the rule is shown. */
export function describeRule(route: Route, at: number, service: ServiceKey): string {
  const {
    backendRefs = [],
    filters = [],
    timeouts = {},
    retry,
    sessionPersistence,
  } = route.rules[at] ?? {};
  const total = backendRefs.reduce((sum, { weight = 1 }) => sum + weight, 0);
  const split = backendRefs.map(
    ({ name, weight = 1 }) => `${name} ${formatShare(weight / (total || 1))}`,
  );
  const { namespace } = route.document;
  const parts = [
    split.join(", "),
    ...filters.map(({ type }) => type),
    timeouts.request === undefined ? "" : `timeout ${timeouts.request}`,
    timeouts.backendRequest === undefined ? "" : `${timeouts.backendRequest} for each attempt`,
    retry === undefined ? "" : "retries by its own rule",
    sessionPersistence === undefined ? "" : "keeps sessions",
    service.startsWith(`${namespace}/`) ? "" : `only for callers from ${namespace}`,
  ].filter((part) => part !== "");
  return `${route.titleOf(at)}: ${parts.join("; ") || "no backend"}`;
}
