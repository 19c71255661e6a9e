/** Single rules of policies, in words. */

import type { PolicyDocument } from "../../core/policy.ts";
import type { ServiceKey } from "../../core/types.ts";
import { formatShare } from "../../observe/format.ts";
import { rulesOf } from "../../policies/access/rules.ts";
import type { RateLimitSpec } from "../../policies/documents/rate-limits.ts";
import { specOf } from "../../policies/privacy/data-rules.ts";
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

/** One text for each rule that is enforced. */
export function describeAccess(policy: PolicyDocument): readonly string[] {
  const dryRun = (policy.object["spec"] as { dryRun?: unknown } | undefined)?.dryRun === true;
  const rules = rulesOf(policy).map(({ name, conditions }) => `${name}: ${conditions}`);
  const closed = `AccessPolicy ${policy.namespace}/${policy.name}: refuses what no other policy allows`;
  return (rules.length === 0 ? [closed] : rules).map((text) =>
    dryRun ? `${text} (dry run)` : text,
  );
}

export function describeLimit({ namespace, name, object }: PolicyDocument): string {
  const { limit, per, dryRun } = object["spec"] as RateLimitSpec;
  const { requests, bytes, concurrent, interval = "1s" } = limit;
  const whose = per && (per.header ?? (per.caller === undefined ? "address" : "caller"));
  const parts = [
    requests === undefined
      ? ""
      : `${requests} requests per ${interval}${whose ? ` from each ${whose}` : ""}`,
    concurrent === undefined ? "" : `${concurrent} at a time`,
    bytes === undefined ? "" : `${bytes} bytes per ${interval}`,
  ].filter((part) => part !== "");
  return `RateLimit ${namespace}/${name}: ${parts.join(", ")}${dryRun === true ? " (dry run)" : ""}`;
}

export function describeData(policy: PolicyDocument): string {
  const { paths, clientAddresses, regions, egress } = specOf(policy);
  const effects = [
    `records ${paths?.length ? "paths as templates" : "no paths"}, and keys as hashes`,
    `client addresses ${(clientAddresses ?? "Masked").toLowerCase()}`,
    ...(regions ? [`stays in ${regions.join(", ")}`] : []),
    ...(egress ? [`removes ${egress.removeHeaders.join(", ")} on egress`] : []),
  ];
  return `DataPolicy ${policy.namespace}/${policy.name}: ${effects.join("; ")}`;
}
