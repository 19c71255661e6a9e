/** Names the change of a policy after which a service's trouble began, and offers to undo it. */
import { matchesWildcard } from "../core/wildcard.ts";
import type { Finding, Rule } from "./contract.ts";
import type { AppliedChange, Facts } from "./facts.ts";
import { formatClock } from "./format.ts";
import { BUCKET_MS } from "./history.ts";

/** Trouble that begins later than this after a change is not attributed to it. */
const SUSPECT_MS = 60_000;

const FAILURES: readonly Rule[] = [
  "service_errors",
  "instance_errors",
  "unknown_service",
  "no_instance",
];
/** What a kind can cause, unless that is FAILURES. A Fault has a finding of its own. */
const EFFECTS: Readonly<Record<string, readonly Rule[]>> = {
  AccessPolicy: ["refused_caller"],
  RateLimit: ["limit"],
  ServicePolicy: ["service_errors", "retries_exhausted", "limit"],
  Fault: [],
};

export function blameChange(finding: Finding, facts: Facts): Finding {
  const suspects = suspectsOf(finding, facts);
  // Within one bucket, a rollback would otherwise be taken for the cause of what it has repaired.
  const suspect = suspects.findLast(({ undoneAt }) => undoneAt !== null) ?? suspects.at(-1);
  if (suspect === undefined) return finding;
  const { signer, change, policy, at, undoneAt, undo } = suspect;
  const others = suspects.filter((other) => other.policy !== policy).length;
  const more = others === 0 ? "" : ` (and ${others} more of its policies changed)`;
  // A bare name such as "a" would read as a word of the sentence.
  const isAgent = facts.surroundings.nodes.some(({ name }) => name === signer);
  const who = isAgent ? `agent ${signer}` : signer;
  const reason = `${finding.reason} It began after ${who} ${change} ${policy} at ${formatClock(at)}${more}.`;
  if (undoneAt === null) {
    return { ...finding, reason, remedy: `${finding.remedy}; to undo the change: ${undo}` };
  }
  return { ...finding, reason: `${reason} That was undone at ${formatClock(undoneAt)}.` };
}

/** The oldest first. */
function suspectsOf({ rule, service, since }: Finding, facts: Facts): readonly AppliedChange[] {
  const { policyChanges, tally, at: now } = facts;
  if (service === null || policyChanges.length === 0) return [];
  const instances = facts.services.find(({ key }) => key === service)?.instances ?? [];
  // No policy fails a health check, or breaks one instance and spares its siblings.
  if (rule === "no_instance" && instances.length > 0) return [];
  if (rule === "instance_errors" && instances.some(({ hasStandIn }) => hasStandIn)) return [];
  const routes = tally.routes().filter(({ backend }) => backend === service);
  const addressed = [service, ...routes.map(({ parent }) => parent)];
  return policyChanges
    .filter(({ at }) => at <= now && at < since + BUCKET_MS && since - at <= SUSPECT_MS)
    .filter(({ kind }) => (EFFECTS[kind] ?? FAILURES).includes(rule))
    .filter(({ services }) =>
      services.some((pattern) => addressed.some((key) => matchesWildcard(pattern, key))),
    )
    .map((change) => ((change.undoneAt ?? 0) > now ? { ...change, undoneAt: null } : change))
    .filter(({ undoneAt }) => {
      // Trouble that begins after the rollback, or outlasts it, has another cause.
      const lingersMs = tally.seconds * 1_000 + 2 * BUCKET_MS;
      return undoneAt === null || (undoneAt >= since && now - undoneAt <= lingersMs);
    });
}
