/** The report for an auditor: what is permitted, what has happened, and how far the evidence reaches. */
import { type PolicyDocument, titleOf } from "../../core/policy.ts";
import { rightsOf } from "../../core/trust/certificate.ts";
import { formatUtc } from "../../core/trust/utc.ts";
import type { ServiceKey } from "../../core/types.ts";
import { matchesWildcard } from "../../core/wildcard.ts";
import { OUTSIDE } from "../../observe/history.ts";
import { AccessTable, isAccessPolicy } from "../../policies/access/access-table.ts";
import { matchesCaller } from "../../policies/access/rules.ts";
import { EXTERNAL_HOST_KIND } from "../../policies/documents/external-hosts.ts";
import { isDataPolicy } from "../../policies/privacy/data-policies.ts";
import { specOf } from "../../policies/privacy/data-rules.ts";
import { reachOf } from "../../policies/reach.ts";
import { type Inventory, type MemberFacts, offeredServices } from "./inventory.ts";
import { countOf, decisionsOf, type Permission, permissionsOf, rowsOf } from "./permissions.ts";
import { formatDay, type Outcome, type UsageRow } from "./usage.ts";
import type { AgentUsage, UsageQuestion } from "./usage-search.ts";

const FORMAT_VERSION = 1;

export interface ReportOrigin extends UsageQuestion {
  readonly trustDomain: string;
  readonly agent: string;
  readonly nowMs: number;
}

export type Report = ReturnType<typeof composeAuditReport>;

export function composeAuditReport(
  origin: ReportOrigin,
  inventory: Inventory,
  usage: readonly AgentUsage[],
) {
  const { trustDomain, agent, nowMs, namespace } = origin;
  const { documents, members, view, signatureOf } = inventory;
  const isInside = (name: string) => namespace === "" || name.startsWith(`${namespace}/`);
  const own = documents.filter((document) => isInside(`${document.namespace}/`));
  own.sort((one, other) => (titleOf(one) < titleOf(other) ? -1 : 1));
  const services = offeredServices(view).filter(isInside);
  const rows = rowsOf(usage);
  const decisions = decisionsOf(rows);
  const permissions = own.filter(isAccessPolicy).flatMap((each) => permissionsOf(each, decisions));
  const calls = callsOf(rows.filter(([service]) => !service.startsWith(OUTSIDE)));
  const evidence = usage.map((each) => evidenceOf(each, members));
  const starts = evidence.flatMap(({ since }) => since || []).sort();
  const limits = own.filter(isDataPolicy).flatMap(regionLimitOf);
  const isComplete = evidence.every(({ problem }) => problem === "");
  // Also in a complete report, because not every loss of totals can be noticed.
  const unjudged = calls.filter((call) => call.sent > call.admitted + call.refused);
  const access = new AccessTable(documents);
  return {
    version: FORMAT_VERSION,
    trustDomain,
    namespace,
    madeBy: agent,
    /** Some agent has counted since `from`, and every one that answered since `allSince`. */
    period: { from: starts[0] ?? "", allSince: starts.at(-1) ?? "", until: formatUtc(nowMs) },
    isComplete,
    unprotected: services.flatMap((service) => {
      const { enforced, trial } = access.find(service) ?? {};
      const reason = trial === undefined ? "no AccessPolicy" : "only a dry run";
      const callers = calls.flatMap((call) => (call.service === service ? call.caller : []));
      return enforced === undefined ? [{ service, reason, callers }] : [];
    }),
    unused: permissions.filter(
      (each) => isUnused(each) && !unjudged.some((call) => mayAdmit(each, call)),
    ),
    permissions,
    calls,
    regions: services.map((service) => regionsOf(service, inventory, limits)),
    egress: egressOf(rows, own),
    certificates: members.flatMap(certificateOf),
    signers: own.map((document) => {
      const { revision, signer, signedAt, signerRevoked, acceptedBy } = signatureOf(document);
      return { policy: titleOf(document), revision, signer, signedAt, signerRevoked, acceptedBy };
    }),
    evidence,
  };
}

function isUnused({ action, enforced, requests }: Permission): boolean {
  return action === "allow" && enforced && requests === 0;
}

/** For calls that were sent, and whose verdicts may be among the missing totals. */
function mayAdmit(
  { service, from }: Permission,
  call: { readonly service: string; readonly caller: string },
): boolean {
  return matchesWildcard(service, call.service) && matchesCaller({ from: [from] }, call.caller);
}

function evidenceOf({ agent, totals, gap = "" }: AgentUsage, members: readonly MemberFacts[]) {
  const egress = members.find(({ name }) => name === agent)?.egress || "unknown";
  if (typeof totals === "string") return { agent, since: "", days: 0, egress, problem: totals };
  const { since, days, dropped } = totals;
  const problem = dropped === 0 ? gap : `it had no room to record ${dropped} requests`;
  return { agent, since: formatUtc(since), days, egress, problem };
}

function callsOf(rows: readonly UsageRow[]) {
  const pairs = Map.groupBy(rows, ([service, caller]) => `${service} ${caller}`);
  return [...pairs]
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([, all]) => {
      const [service, caller] = all[0] as UsageRow;
      const count = (outcome: Outcome) => countOf(all.filter((row) => row[2] === outcome));
      return {
        service,
        caller,
        sent: count("sent"),
        admitted: count("admitted"),
        refused: count("refused"),
        wouldRefuse: count("would-refuse"),
        lastCall: formatDay(all.reduce((last, row) => Math.max(last, row[5]), 0)),
      };
    });
}

interface RegionLimit {
  readonly reach: readonly string[];
  /** "eu-* (DataPolicy shop/customers)". */
  readonly text: string;
}

function regionLimitOf(policy: PolicyDocument): readonly RegionLimit[] {
  const reach = reachOf(policy);
  const regions = reach.length === 0 ? undefined : specOf(policy).regions;
  return regions ? [{ reach, text: `${regions.join(" or ")} (${titleOf(policy)})` }] : [];
}

/** By certificate: an agent can give itself any `--region`. */
function regionsOf(
  service: ServiceKey,
  { view, members }: Inventory,
  limits: readonly RegionLimit[],
) {
  const agents = new Set(view.services.get(service)?.instances.map(({ agentName }) => agentName));
  const regions = members
    .filter(({ name }) => agents.has(name))
    .map(({ certificate }) => certificate?.region || "none");
  const restrictedTo = limits
    .filter(({ reach }) => reach.some((pattern) => matchesWildcard(pattern, service)))
    .map(({ text }) => text);
  return {
    service,
    regions: [...new Set(regions)].sort(),
    restrictedTo,
    agents: [...agents].sort(),
  };
}

/** Servers that an XBackend declares, then those that callers have asked the proxy for. */
function egressOf(rows: readonly UsageRow[], documents: Inventory["documents"]) {
  const declared = documents
    .filter(({ kind }) => kind === EXTERNAL_HOST_KIND)
    .map((document) => {
      const { externalHostname } = document.object["spec"] as {
        readonly externalHostname?: { readonly hostname?: string };
      };
      const service = `${document.namespace}/${document.name}`;
      const own = rows.filter((row) => row[0] === service);
      return { host: externalHostname?.hostname ?? "", declaredBy: titleOf(document), own };
    });
  const outside = rows.filter(([service]) => service.startsWith(OUTSIDE));
  const asked = [...Map.groupBy(outside, ([service]) => service.slice(OUTSIDE.length))]
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([host, own]) => ({ host, declaredBy: "", own }));
  return [...declared, ...asked].map(({ own, ...server }) => ({
    ...server,
    callers: [...new Set(own.map(([, caller]) => caller))].sort(),
    requests: countOf(own.filter(([, , outcome]) => outcome === "sent")),
  }));
}

function certificateOf({ name, certificate, isRevoked }: MemberFacts) {
  if (certificate === undefined) return [];
  const { serial, region, notBefore, notAfter } = certificate;
  const validity = { notBefore: formatUtc(notBefore), notAfter: formatUtc(notAfter) };
  return [
    { agent: name, serial, region, ...validity, revoked: isRevoked, ...rightsOf(certificate) },
  ];
}
