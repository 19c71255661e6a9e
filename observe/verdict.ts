/**
 * Is the mesh healthy, and if not, why? The page, `grapevine status`, `grapevine top` and the metric
 * grapevine_findings all show this verdict. Each cause is reported once: a service that passes on another's
 * errors, or an instance on a dead node, is not blamed as well.
 */
import { actorFindings, isExplainedByStore } from "./actor-rules.ts";
import { blameChange } from "./change-rules.ts";
import { concernFindings } from "./concern-rules.ts";
import { CRITICAL_ERRORS, type Finding, type Level, type Rule, type Verdict } from "./contract.ts";
import { blameDrill, drillFindings } from "./drill-rules.ts";
import type { Facts } from "./facts.ts";
import {
  formatRate,
  formatShare,
  instanceName,
  listNames,
  shortService,
  troubleshootingOf,
} from "./format.ts";
import { CLIENTS } from "./history.ts";
import { instanceFindings } from "./instance-rules.ts";
import { nodeFindings } from "./node-rules.ts";
import { reachFindings } from "./reach-rules.ts";
import { blameRoute } from "./route-rules.ts";
import { refusalFindings, serviceFindings } from "./service-rules.ts";
import { levelOf } from "./services.ts";
import { storeFindings } from "./store-rules.ts";
import { trustFindings } from "./trust-rules.ts";

const HEADLINES: Readonly<Record<Level, string>> = {
  ok: "The mesh is healthy",
  warning: "The mesh is degraded",
  critical: "The mesh is failing",
};
const RULES = [
  ...[serviceFindings, instanceFindings, nodeFindings, trustFindings],
  ...[reachFindings, refusalFindings, drillFindings, actorFindings, storeFindings, concernFindings],
];

/** Every finding on its own, the most urgent first. The verdict combines those that are alike. */
export function findAll(facts: Facts): readonly Finding[] {
  // Several identities of one host have its name, and so the same findings.
  const byId = new Map(
    [...RULES.flatMap((findingsOf) => findingsOf(facts)), ...facts.violations].map((each) => [
      each.id,
      each,
    ]),
  );
  const all = [...byId.values()];
  return all
    .filter((finding) => !isExplainedByStore(finding, all))
    .map((finding) => blameDrill(blameChange(blameRoute(finding, facts), facts), facts))
    .map((finding) => ({ ...finding, docs: troubleshootingOf(finding.rule) }))
    .sort(compare);
}

export function judge(facts: Facts): Verdict {
  const found = findAll(facts);
  const findings = combine(found).sort(compare);
  const level = findings[0]?.level ?? "ok";
  const clients = facts.services.find(({ kind }) => kind === "clients")?.signals;
  const isFelt = clients !== undefined && levelOf(clients) !== "ok";
  const isHanging = findings.some(
    (each) => each.rule === "silent_node" && each.level === "critical",
  );
  return {
    level: isFelt ? "critical" : level,
    headline: isFelt ? "Requests are failing" : headlineOf(level, isHanging, facts),
    summary:
      isHanging && facts.tally.clients.errors === 0
        ? "No errors, but requests are waiting."
        : summaryOf(facts) + (findings.length === 0 ? reservationsOf(facts) : ""),
    findings,
  };
}

/** More findings of one rule than this are combined into one. */
const ALIKE_MAX = 3;
const NAMED_MAX = 8;
/** Some 404s are routine; this share of them is worth a mention. */
const REJECTED_SHARE_MIN = 0.1;
const TOGETHER: Readonly<Partial<Record<Rule, string>>> = {
  dead_node: "nodes are dead",
  revoked_node: "nodes are revoked",
  silent_node: "nodes do not answer",
  suspect_node: "nodes are suspected to be down",
  starved_node: "nodes are short of CPU time",
  unready_node: "nodes are not ready",
  unreachable_node: "nodes cannot be reached from everywhere",
  certificate: "certificates expire soon, or have expired",
  renewal: "nodes cannot renew their certificates",
  failing_check: "instances fail their health check",
  slow_instance: "instances are slow",
  instance_errors: "instances fail their requests",
  conflict: "instances are registered on two nodes",
  no_instance: "services have no healthy instance",
  service_errors: "services fail",
  unknown_service: "called services are not offered by any agent",
  uncaptured: "pods or containers are not captured",
};

function combine(findings: readonly Finding[]): Finding[] {
  const byRule = Map.groupBy(findings, ({ rule }) => rule);
  return [...byRule].flatMap(([rule, alike]) => {
    const [first] = alike;
    const together = TOGETHER[rule];
    if (first === undefined || together === undefined || alike.length <= ALIKE_MAX) return alike;
    const subjects = alike.map(({ node, service, id }) => {
      // The id of a finding is its rule, a space, and its subject.
      const subject = id.slice(id.indexOf(" ") + 1);
      if (rule === "uncaptured") return subject;
      if (service === null || subject === service) return node ?? shortService(subject);
      return instanceName(service, subject.slice(service.length + 1));
    });
    const cause =
      rule === "uncaptured" ? `${subjects[0]}: ${first.reason}` : "They may share a cause.";
    return [
      {
        ...first,
        id: `${rule} together`,
        title: `${alike.length} ${together}`,
        brief: `${alike.length} ${together}`,
        reason: `${listNames(subjects, NAMED_MAX)}. ${cause}`,
        remedy: first.remedy.startsWith("On ")
          ? first.remedy
          : `For ${subjects[0]}: ${first.remedy}`,
        since: Math.min(...alike.map(({ since }) => since)),
        node: null,
        service: alike.every(({ service }) => service === first.service) ? first.service : null,
      },
    ];
  });
}

/**
 * Critical findings first, then the latest, which is most likely what the user is looking for. A host that
 * is short of CPU time is rarely the cause if there are other findings.
 */
function compare(one: Finding, other: Finding): number {
  if (one.level !== other.level) return one.level === "critical" ? -1 : 1;
  const starved = Number(one.rule === "starved_node") - Number(other.rule === "starved_node");
  if (starved !== 0) return starved;
  return other.since - one.since || (one.id < other.id ? -1 : 1);
}

function headlineOf(level: Level, isHanging: boolean, facts: Facts): string {
  if (isHanging) return "Requests hang";
  if (level !== "ok") return HEADLINES[level];
  // One failed request raises no alarm, but it is no sign of health if there are hardly any others.
  const { tally } = facts;
  const sums = [tally.clients, totalOf(tally), ...tally.addressed.values()];
  if (sums.some(isDoubtful)) return "Some requests have failed";
  return unheardOf(facts).length > 0 ? "No problem is known" : HEADLINES.ok;
}

function isDoubtful({ requests, errors }: { requests: number; errors: number }): boolean {
  return errors > 0 && errors >= requests * CRITICAL_ERRORS;
}

/** What the figures for all traffic hide, and no finding says: failures of a quiet service, and unheard nodes. */
function reservationsOf(facts: Facts): string {
  const { clients, addressed } = facts.tally;
  const isSaid = isDoubtful(clients.requests > 0 ? clients : totalOf(facts.tally));
  const failing = [...addressed]
    .filter(([, sum]) => !isSaid && isDoubtful(sum))
    .map(([key, { errors, requests }]) => `${errors} of ${requests} to ${shortService(key)}`);
  const unheard = totalOf(facts.tally).requests > 0 ? unheardOf(facts) : [];
  return [
    failing.length === 0 ? "" : ` Failed requests: ${listNames(failing)}.`,
    unheard.length === 0 ? "" : ` The traffic of ${listNames(unheard, NAMED_MAX)} is not known.`,
  ].join("");
}

function totalOf({ services }: Facts["tally"]): { requests: number; errors: number } {
  const sums = [...services.values()];
  return {
    requests: sums.reduce((total, sum) => total + sum.requests, 0),
    errors: sums.reduce((total, sum) => total + sum.errors, 0),
  };
}

/** Nodes whose traffic is not known. */
function unheardOf({ surroundings, parts }: Facts): string[] {
  return surroundings.nodes
    .filter(({ name, state }) => state === "alive" && parts.get(name)?.condition === undefined)
    .map(({ name }) => name);
}

function summaryOf(facts: Facts): string {
  const { clients, seconds, breakdowns } = facts.tally;
  if (clients.requests === 0) return summaryWithoutClients(facts);
  const { rate, errors } = clients.ofRequests(seconds);
  const sent = `They send ${formatRate(rate)}.`;
  const rejected = clients.rejected / clients.requests;
  if (errors > 0) {
    const more =
      rejected < REJECTED_SHARE_MIN ? "" : `, and services reject another ${formatShare(rejected)}`;
    return `Clients see errors on ${formatShare(errors)} of their requests${more}. ${sent}`;
  }
  if (rejected < REJECTED_SHARE_MIN) return `Clients see no errors. ${sent}`;
  const ending = breakdowns.commonEnding(CLIENTS, (sum) => sum.rejected);
  const how = ending === "" ? "" : `, mostly with ${ending}`;
  return `Services reject ${formatShare(rejected)} of their clients' requests${how}. ${sent}`;
}

function summaryWithoutClients(facts: Facts): string {
  const { seconds } = facts.tally;
  const { requests, errors } = totalOf(facts.tally);
  if (requests > 0) {
    return `Services send each other ${formatRate(requests / seconds)}, of which ${formatShare(errors / requests)} fail.`;
  }
  const unheard = unheardOf(facts);
  if (unheard.length === 0) return "No clients are sending requests.";
  const verb = unheard.length === 1 ? "has" : "have";
  return `Clients are unknown: ${listNames(unheard, NAMED_MAX)} ${verb} not reported any traffic yet.`;
}
