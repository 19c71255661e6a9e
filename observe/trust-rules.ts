/** Certificates that are not being renewed, revocations that not all enforce, and members that send bad signatures. */
import type { Finding } from "./contract.ts";
import type { Facts, FindingsOf, Validity } from "./facts.ts";
import { formatDuration, listNames, plural } from "./format.ts";
import type { TrustCondition } from "./report.ts";

export const trustFindings: FindingsOf = (facts) => {
  const reports = [...facts.parts.values()].flatMap(({ name, condition, missed }) =>
    condition?.trust && missed === 0 ? [{ name, ...condition.trust }] : [],
  );
  const outage = noIssuer(reports, facts);
  const failing = reports.flatMap((report) => unrenewed(report, outage !== undefined, facts) ?? []);
  return [
    ...(outage ? [outage] : []),
    ...failing,
    ...unenforced(reports, facts),
    ...forging(reports, facts),
  ];
};

type Report = TrustCondition & { readonly name: string };

const NAMED_MAX = 20;
/** Three hours of a certificate that lasts a day. */
const URGENT_SHARE = 1 / 8;

function levelOf({ notBefore, notAfter }: Validity, { at }: Facts): Finding["level"] {
  return notAfter - at <= URGENT_SHARE * (notAfter - notBefore) ? "critical" : "warning";
}

function noIssuer(reports: readonly Report[], facts: Facts): Finding | undefined {
  if (reports.length === 0 || reports.some(({ issuers }) => issuers > 0)) return undefined;
  const ends = facts.surroundings.nodes.flatMap(({ name, state, revoked }) => {
    const validity = state === "alive" && !revoked ? facts.certificates.get(name) : undefined;
    const isAtRisk = validity?.delegation !== undefined && validity.notAfter > facts.at;
    return isAtRisk ? [{ name, validity, leftMs: validity.notAfter - facts.at }] : [];
  });
  const [first] = ends.sort((one, other) => one.leftMs - other.leftMs);
  if (first === undefined) return undefined;
  return {
    id: "no_issuer",
    rule: "no_issuer",
    node: null,
    service: null,
    level: levelOf(first.validity, facts),
    since: facts.at,
    title: `No issuer is up; the mesh serves for another ${formatDuration(first.leftMs)}`,
    brief: "no issuer",
    reason: `Then the certificate of ${first.name} ends, the first of ${ends.length} that only an issuer renews. No host can enrol meanwhile.`,
    remedy: "Start the agent of an issuer; grapevine ca list shows which hosts are issuers",
  };
}

/** An expired certificate and an outage of all issuers have findings of their own. */
function unrenewed(
  { name, problem }: Report,
  isOutage: boolean,
  facts: Facts,
): Finding | undefined {
  const validity = facts.certificates.get(name);
  if (problem === "" || validity === undefined || validity.notAfter <= facts.at) return undefined;
  if (isOutage && validity.delegation !== undefined) return undefined;
  const left = formatDuration(validity.notAfter - facts.at);
  return {
    id: `renewal ${name}`,
    rule: "renewal",
    node: name,
    service: null,
    level: levelOf(validity, facts),
    since: facts.at,
    title: `${name} cannot renew its certificate, which ends in ${left}`,
    brief: `${name}: not renewed`,
    reason: `It says: ${problem}.`,
    remedy: `On ${name}: grapevine status. It keeps trying`,
  };
}

function unenforced(reports: readonly Report[], { at }: Facts): Finding[] {
  const names = [...new Set(reports.flatMap(({ olderAgents = [] }) => olderAgents))].sort();
  if (names.length === 0) return [];
  return [
    {
      id: "partial_revocations",
      rule: "partial_revocations",
      node: null,
      service: null,
      level: "critical",
      since: at,
      title: `${listNames(names)} ${names.length === 1 ? "accepts" : "accept"} revoked certificates`,
      brief: "revocations not enforced",
      reason: `An earlier release runs on ${listNames(names, NAMED_MAX)}. It enforces only the serials in the newest list, which lacks a revoked host's, perhaps because the authority was restored from a backup.`,
      remedy:
        "Upgrade them, or sign a complete list: grapevine identity export --all -o fleet.crt, then grapevine ca revoke --from fleet.crt in the restored directory, then grapevine revoke",
    },
  ];
}

/** The finding names its witnesses, because a member that lies could accuse another. */
function forging(reports: readonly Report[], { at }: Facts): Finding[] {
  const accusations = reports.flatMap(({ name, forgers }) =>
    forgers.map((forger) => ({ ...forger, witness: name })),
  );
  return [...Map.groupBy(accusations, ({ agent }) => agent)].map(([name, all]) => {
    const count = all.reduce((sum, each) => sum + each.count, 0);
    const witnesses = listNames(all.map(({ witness }) => witness).sort());
    return {
      id: `forging_node ${name}`,
      rule: "forging_node",
      node: name,
      service: null,
      level: "warning",
      since: at,
      title: `${name} sends bad signatures`,
      brief: `${name}: bad signatures`,
      reason: `${witnesses} got ${plural(count, "bad signature")} from it, and now ${all.length === 1 ? "ignores" : "ignore"} most of its messages. No healthy agent sends any.`,
      remedy: `Examine ${name}; if it is compromised: grapevine ca revoke --name ${name}`,
    };
  });
}
