/** Renews the certificates of many hosts at once. No private key is involved but the authority's. */
import { GrapevineError } from "../../core/errors.ts";
import { type Certificate, readCertificate } from "../../core/trust/certificate.ts";
import { readIssuer } from "../../core/trust/issuer.ts";
import { RIGHTS } from "../../core/trust/patterns.ts";
import { originEntry } from "../../core/trust/revocations.ts";
import { formatUtc } from "../../core/trust/utc.ts";
import type { NodeId } from "../../core/types.ts";
import { type Authority, type AuthorityAccess, openAuthority } from "./authority.ts";
import type { CertificateFile } from "./certificate-file.ts";
import { base64Field } from "./files.ts";
import { certify, checkRequest, OPERATOR_TTL_MS_MAX, type Subject } from "./issue.ts";
import { findListed, findObstacle, type Records, readRecords, revokedAt } from "./renewal.ts";
import { certifyIssuer } from "./sign.ts";

export interface RenewRequest extends AuthorityAccess {
  readonly certificates: readonly Uint8Array[];
  /** Hosts to renew from the authority's own records. */
  readonly names: readonly string[];
  /** By default, each certificate keeps its lifetime. */
  readonly ttlMs: number | undefined;
}

export interface RenewalRow {
  readonly name: string;
  readonly id: NodeId;
  readonly kind: "node" | "issuer";
  /** "automatic": issuers renew it. */
  readonly result: "renewed" | "automatic" | "skipped";
  /** Unix milliseconds; null unless it was renewed. */
  readonly notAfter: number | null;
  readonly why: string;
}

export interface RenewedFleet {
  readonly file: CertificateFile;
  readonly rows: readonly RenewalRow[];
  /** Hosts with a valid certificate of this authority that were not among those to renew. */
  readonly missing: readonly string[];
}

/** The renewed certificate, or why there is none. */
type Outcome = Uint8Array | string;

/** Throws `not_found`, `invalid_argument` and the errors of openAuthority. */
export function renewFleet(request: RenewRequest): RenewedFleet {
  const { dir, ttlMs } = request;
  const authority = openAuthority(dir, request.passphrase);
  const records = readRecords(dir);
  const named = request.names.flatMap((name) => recordsOf(name, records));
  const certificates: Uint8Array[] = [];
  const rows = new Map<string, RenewalRow>();
  for (const bytes of [...named, ...request.certificates]) {
    const [node, issuer] = [readCertificate(bytes), readIssuer(bytes)];
    const [kind, id] = node ? (["node", node.peer] as const) : (["issuer", issuer?.key] as const);
    if (id === undefined || rows.get(kind + id)?.result === "renewed") continue;
    const row = { name: (node ?? issuer)?.name ?? "", id, kind, notAfter: null, why: "" };
    if (node?.delegation !== undefined) {
      const revoked = findListed(node, [], records);
      const result = revoked === undefined ? "automatic" : "skipped";
      rows.set(kind + id, { ...row, result, why: revoked ?? "issuers renew it" });
      continue;
    }
    const outcome = node
      ? renewNode(bytes, node, records, authority, ttlMs)
      : renewIssuer(bytes, id, records, authority, ttlMs);
    if (typeof outcome === "string")
      rows.set(kind + id, { ...row, result: "skipped", why: outcome });
    else {
      const { name = "", notAfter = null } = readCertificate(outcome) ?? readIssuer(outcome) ?? {};
      rows.set(kind + id, { ...row, name, result: "renewed", notAfter });
      certificates.push(outcome);
    }
  }
  const { roots, histories } = records;
  const file = { trustDomain: authority.trustDomain, roots, histories, certificates };
  return { file, rows: [...rows.values()], missing: findMissing(records, [...rows.values()]) };
}

function renewNode(
  bytes: Uint8Array,
  shown: Certificate,
  records: Records,
  authority: Authority,
  ttlMs: number | undefined,
): Outcome {
  // What the authority has signed last for this key counts, whichever copy the host shows.
  const recorded = base64Field(records.issuedByKey.get(shown.peer)?.at(-1)?.certificate);
  const obstacle = findObstacle(bytes, records, recorded ? [] : RIGHTS);
  if (obstacle !== undefined) return obstacle.split(/[.;] /, 1)[0] as string;
  const latest = (recorded && readCertificate(recorded)) ?? shown;
  const { name, zone, region, services, policies, gateways, observe, workloads } = latest;
  const subject: Subject = {
    name,
    zone,
    region,
    services,
    policies,
    gateways,
    observe,
    ...(workloads && { workloads }),
  };
  const wantedMs = ttlMs ?? latest.notAfter - latest.notBefore;
  const lifeMs = policies.length > 0 ? Math.min(wantedMs, OPERATOR_TTL_MS_MAX) : wantedMs;
  checkRequest(subject, lifeMs);
  return certify(records.dir, authority, subject, latest.peer, lifeMs).certificate;
}

function renewIssuer(
  bytes: Uint8Array,
  key: NodeId,
  records: Records,
  authority: Authority,
  ttlMs: number | undefined,
): Outcome {
  const ofKey = records.issuers.filter((issuer) => issuer.key === key);
  const latest = ofKey.at(-1);
  if (latest === undefined || !ofKey.some((issuer) => Buffer.compare(issuer.bytes, bytes) === 0)) {
    return `it was not issued by the authority in ${records.dir}`;
  }
  const at = revokedAt(records, originEntry(key));
  if (at !== undefined) return `the issuer was revoked at ${formatUtc(at)}`;
  const { bytes: _, notBefore, notAfter, ...limits } = latest;
  return certifyIssuer(records.dir, authority, limits, ttlMs ?? notAfter - notBefore);
}

function recordsOf(name: string, { dir, issued, issuers }: Records): Uint8Array[] {
  const entry = issued.findLast((each) => each.name === name);
  const certificate = base64Field(entry?.certificate);
  if (certificate === undefined) {
    const why =
      entry === undefined ? "has issued no certificate" : "has no copy of the certificate";
    throw new GrapevineError(
      "not_found",
      `${dir} ${why} for "${name}"; run "grapevine identity export" on that host`,
    );
  }
  const issuer = issuers.findLast(({ key }) => key === entry?.peer);
  return issuer === undefined ? [certificate] : [certificate, issuer.bytes];
}

/** Identities that sign policies belong to people, and are not members. */
function findMissing(records: Records, rows: readonly RenewalRow[]): string[] {
  const seen = new Set(rows.map(({ name }) => name));
  const newest = new Map(records.issued.map((entry) => [entry.name, entry]));
  return [...newest.values()]
    .filter(
      ({ name, notAfter, rights }) =>
        !seen.has(name) && notAfter > Date.now() && !rights?.policies.length,
    )
    .filter(({ serial }) => revokedAt(records, serial) === undefined)
    .map(({ name }) => name);
}
