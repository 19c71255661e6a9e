/** Certifies a key that stays on its host, as a node and perhaps as an issuer. */
import { GrapevineError } from "../../core/errors.ts";
import { rightsOf } from "../../core/trust/certificate.ts";
import { type IssuerLimits, signIssuer } from "../../core/trust/issuer.ts";
import { isNamePattern, isPlacePattern } from "../../core/trust/patterns.ts";
import type { CertificateRequest } from "../../core/trust/request.ts";
import { keyEntry, originEntry } from "../../core/trust/revocations.ts";
import { formatUtc } from "../../core/trust/utc.ts";
import type { NodeId } from "../../core/types.ts";
import { type Authority, type AuthorityAccess, newSerial, openAuthority } from "./authority.ts";
import type { CertificateFile } from "./certificate-file.ts";
import { certify, checkRequest, defaultTtlMs, type Issued, type Subject } from "./issue.ts";
import { recordDelegation } from "./ledger.ts";
import { type Records, readRecords, revokedAt } from "./renewal.ts";

/** A renewal starts at half of the life, and must have time to be retried. */
const ISSUED_TTL_MS_MIN = 10_000;

export interface SignRequest extends AuthorityAccess {
  readonly request: CertificateRequest;
  /** Without a name, that of the request is used, unless another key has it. */
  readonly subject: Omit<Subject, "name"> & { readonly name: string | undefined };
  readonly ttlMs: number | undefined;
  readonly issuer: IssuerLimits | undefined;
}

export interface Signed extends Omit<Issued, "bundle" | "roots"> {
  readonly file: CertificateFile;
}

/** Throws `invalid_argument`, `conflict`, `certificate_rejected` and the errors of openAuthority. */
export function signRequestedKey(options: SignRequest): Signed {
  const { dir, request, issuer } = options;
  const { peer: id } = request;
  const { name = request.name } = options.subject;
  const subject = { ...options.subject, name };
  const { ttlMs = defaultTtlMs(subject) } = options;
  checkRequest(subject, ttlMs);
  if (issuer !== undefined) checkLimits(issuer);
  const authority = openAuthority(dir, options.passphrase);
  const records = readRecords(dir);
  refuseRevokedKey(records, id);
  if (options.subject.name === undefined) refuseTakenName(records, name, id);
  const permit = issuer && certifyIssuer(dir, authority, { ...issuer, key: id, name }, ttlMs);
  const { certificate, serial, notAfter, overrides } = certify(dir, authority, subject, id, ttlMs);
  const { trustDomain, warning } = authority;
  const { roots, histories } = records;
  const certificates = permit === undefined ? [certificate] : [certificate, permit];
  const file = { trustDomain, roots, histories, certificates };
  const warnings = warning === undefined ? [] : [warning];
  const isFirstSince = records.issued.every(
    (each) => each.peer !== id || each.notBefore <= overrides,
  );
  if (overrides > 0 && isFirstSince) {
    warnings.push(
      `${name} was revoked at ${formatUtc(overrides)}, and this certificate readmits the name; ` +
        "make sure that the request was not made with the revoked host's key",
    );
  }
  return { file, name, id, serial, notAfter, rights: rightsOf(subject), warnings };
}

/** Signs an issuer's certificate, and records it. */
export function certifyIssuer(
  dir: string,
  { trustDomain, signer }: Authority,
  issuer: IssuerLimits & { readonly key: NodeId; readonly name: string },
  ttlMs: number,
): Uint8Array {
  const notBefore = Date.now();
  const validity = { serial: newSerial(), notBefore, notAfter: notBefore + Math.floor(ttlMs) };
  const bytes = signIssuer({ ...issuer, trustDomain, ...validity }, signer);
  if (bytes === undefined) {
    throw new GrapevineError(
      "invalid_argument",
      "the issuer has too many patterns; use fewer, with *",
    );
  }
  recordDelegation(dir, "issuer", bytes);
  return bytes;
}

function checkLimits({ names, regions, ttlMsMax, ...rights }: IssuerLimits): void {
  const wrong = (what: string) => new GrapevineError("invalid_argument", what);
  const name = names.find((pattern): boolean => !isNamePattern(pattern));
  if (name !== undefined || names.length === 0) {
    throw wrong(`"${name ?? "none"}" in --issuer is not a pattern for names, such as web-*`);
  }
  const region = regions.find((pattern): boolean => !isPlacePattern(pattern));
  if (region !== undefined) {
    throw wrong(`"${region}" in --issuer-regions is not a pattern for regions, such as eu-*`);
  }
  if (ttlMsMax < ISSUED_TTL_MS_MIN) throw wrong("--issuer-ttl must be at least 10 seconds");
  checkRequest({ name: "issuer", zone: "", region: "", ...rights }, ttlMsMax);
}

function refuseRevokedKey(records: Records, key: NodeId): void {
  const { serial = "" } = records.issuedByKey.get(key)?.at(-1) ?? {};
  const at = revokedAt(records, serial, originEntry(serial), originEntry(key), keyEntry(key));
  if (at === undefined) return;
  throw new GrapevineError(
    "certificate_rejected",
    `the key of this request was revoked at ${formatUtc(at)}; remove key.json from the host's data ` +
      'directory, and run "grapevine identity request" again',
  );
}

/** A request comes from a host, which must not get another's name without the operator's word. */
function refuseTakenName(records: Records, name: string, key: NodeId): void {
  const holder = records.issued.findLast(
    (each) => each.name === name && each.notAfter > Date.now() && !revokedAt(records, each.serial),
  );
  if (holder === undefined || holder.peer === key) return;
  throw new GrapevineError(
    "conflict",
    `another key has a valid certificate for "${name}"; revoke it, or confirm the name with --name ${name}`,
  );
}
