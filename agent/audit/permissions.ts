/** Compares what AccessPolicy objects permit with what callers have done. */
import type { PolicyDocument } from "../../core/policy.ts";
import { formatUtc } from "../../core/trust/utc.ts";
import { matchesWildcard } from "../../core/wildcard.ts";
import type { RuleTraffic } from "../../observe/contract.ts";
import { type AccessRule, matchesCaller, rulesOf } from "../../policies/access/rules.ts";
import { isDryRun, reachOf } from "../../policies/reach.ts";
import { fingerprint, formatDay, type UsageRow, withoutCallers } from "./usage.ts";
import type { AgentUsage } from "./usage-search.ts";

/** One entry of a rule's `from`, at one target. */
export interface Permission {
  /** "shop/*" if the policy covers a whole namespace. */
  readonly service: string;
  readonly action: "allow" | "deny";
  readonly from: string;
  /** Methods and paths; "" if it has no such conditions. */
  readonly only: string;
  /** "AccessPolicy shop/orders, allow 1". */
  readonly rule: string;
  readonly enforced: boolean;
  /** When its policy was last changed: a young rule has had little time to be used. */
  readonly changedAt: string;
  readonly requests: number;
  /** The last day on which it decided a request; "" if it never did. */
  readonly lastUsed: string;
}

export function rowsOf(agents: readonly AgentUsage[]): readonly UsageRow[] {
  return agents.flatMap(({ totals }) => (typeof totals === "string" ? [] : totals.rows));
}

/** Rows by the fingerprint of their rule. */
export type Decisions = ReadonlyMap<string, readonly UsageRow[]>;

export function decisionsOf(rows: readonly UsageRow[]): Decisions {
  return Map.groupBy(rows, ([, , , rule]) => rule);
}

export function permissionsOf(policy: PolicyDocument, decisions: Decisions): readonly Permission[] {
  const services = reachOf(policy);
  return decidedBy(policy, decisions).flatMap(({ rule, rows }) =>
    services.flatMap((service) =>
      (rule.from ?? ["*"]).map((from) => {
        const own = rows.filter(([at, caller]) => {
          return matchesWildcard(service, at) && matchesCaller({ from: [from] }, caller);
        });
        const lastDay = own.reduce((last, row) => Math.max(last, row[5]), -1);
        return {
          service,
          action: rule.action,
          from,
          only: withoutCallers(rule.conditions),
          rule: rule.name,
          enforced: !isDryRun(policy),
          changedAt: formatUtc(policy.acceptedAt),
          requests: countOf(own),
          lastUsed: lastDay < 0 ? "" : formatDay(lastDay),
        };
      }),
    ),
  );
}

export function trafficOf(policy: PolicyDocument, decisions: Decisions): readonly RuleTraffic[] {
  return decidedBy(policy, decisions).map(({ rule: { name, conditions }, rows }) => ({
    rule: name.slice(name.indexOf(", ") + 2),
    text: conditions,
    signals: null,
    today: countOf(rows),
  }));
}

/** Rules that differ only in their callers share a fingerprint; the first that fits has decided. */
function decidedBy(policy: PolicyDocument, decisions: Decisions) {
  const taken = new Set<UsageRow>();
  // A dry run of another policy evaluates the enforced rules a second time.
  const isOwn = ([, , outcome]: UsageRow) => isDryRun(policy) || !outcome.startsWith("would-");
  return rulesOf(policy).map((rule: AccessRule) => {
    const rows = (decisions.get(fingerprint(rule.name, rule.conditions)) ?? []).filter(
      (row) => isOwn(row) && !taken.has(row) && matchesCaller(rule, row[1]),
    );
    for (const row of rows) taken.add(row);
    return { rule, rows };
  });
}

export function countOf(rows: readonly UsageRow[]): number {
  return rows.reduce((sum, row) => sum + row[4], 0);
}
