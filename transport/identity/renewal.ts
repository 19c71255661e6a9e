/**
 * Decides whether an identity may be renewed. Its file comes from a host, which may have been
 * compromised, so only the authority's signature and the authority's own records count.
 */

import { isDeepStrictEqual } from "node:util";
import { GrapevineError } from "../../core/errors.ts";
import { type Certificate, readCertificate, rightsOf } from "../../core/trust/certificate.ts";
import { verifyEnvelope } from "../../core/trust/envelope.ts";
import type { Right } from "../../core/trust/patterns.ts";
import { keyEntry, nameEntry, originEntry } from "../../core/trust/revocations.ts";
import { formatUtc } from "../../core/trust/utc.ts";
import type { NodeId } from "../../core/types.ts";
import { toBase64 } from "./files.ts";
import {
  type IssuedCertificate,
  type RevocationHistory,
  readDelegated,
  readIssued,
  readRevocationHistory,
} from "./ledger.ts";
import { readAuthorityRevocations } from "./revoke.ts";
import { type AuthorityRoots, readAuthorityRoots } from "./rotation.ts";
import { KeyVerifier } from "./signing.ts";

const ISSUE_ANEW = 'issue a new identity with "grapevine ca issue --name"';

/**
 * Throws `certificate_rejected` unless the authority in `dir` has issued the certificate of the file
 * at `path` and still stands by it. `kept`: the rights that the renewal takes from the certificate.
 */
export function checkRenewal(
  path: string,
  bytes: Uint8Array,
  dir: string,
  kept: readonly Right[],
): void {
  const why = findObstacle(bytes, readRecords(dir), kept);
  if (why === undefined) return;
  throw new GrapevineError("certificate_rejected", `${path} cannot be renewed: ${why}`);
}

/** What an authority knows without its key. */
export interface Records extends AuthorityRoots, ReturnType<typeof readDelegated> {
  readonly dir: string;
  readonly issued: readonly IssuedCertificate[];
  readonly issuedByKey: ReadonlyMap<NodeId, readonly IssuedCertificate[]>;
  readonly revoked: RevocationHistory;
}

export function readRecords(dir: string): Records {
  const roots = readAuthorityRoots(dir);
  const issued = readIssued(dir);
  const revoked = readRevocationHistory(dir, readAuthorityRevocations(dir));
  const issuedByKey = Map.groupBy(issued, ({ peer }) => peer);
  return { dir, ...roots, ...readDelegated(dir), issued, issuedByKey, revoked };
}

/** Why the authority does not stand by the certificate; undefined if it does. */
export function findObstacle(
  bytes: Uint8Array,
  records: Records,
  kept: readonly Right[],
): string | undefined {
  const { dir, roots, retired } = records;
  const certificate = readCertificate(bytes);
  if (certificate === undefined || ![...roots, ...retired].includes(certificate.authority)) {
    return (
      `it was not issued by the authority in ${dir}. To move it from another authority of yours, ` +
      `give that one's directory with --from; otherwise ${ISSUE_ANEW}`
    );
  }
  if (!verifyEnvelope(bytes, certificate.authority, new KeyVerifier())) {
    return `its certificate was changed after it was signed; ${ISSUE_ANEW}`;
  }
  const ofKey = records.issuedByKey.get(certificate.peer) ?? [];
  const at = ofKey.findIndex(({ serial }) => serial === certificate.serial);
  // The key of a dropped root may have been found since.
  if (retired.includes(certificate.authority) && !isRecorded(certificate, bytes, ofKey[at])) {
    return `its root was replaced, and the authority has no record of it; ${ISSUE_ANEW}`;
  }
  // A restored ledger lacks the certificates that were signed after its backup.
  const later =
    at < 0 ? ofKey.filter((each) => each.notBefore >= certificate.notBefore) : ofKey.slice(at + 1);
  return (
    findRevocation(certificate, later, records) ?? findWithdrawnRight(certificate, later, kept)
  );
}

function isRecorded(
  certificate: Certificate,
  bytes: Uint8Array,
  entry?: IssuedCertificate,
): boolean {
  if (entry?.certificate !== undefined) return entry.certificate === toBase64(bytes);
  return entry?.name === certificate.name && isDeepStrictEqual(entry.rights, rightsOf(certificate));
}

/** An earlier copy of a revoked identity has the same key, so later certificates count, too. */
export function findListed(
  { name, serial, peer, notBefore, overrides, delegation }: Certificate,
  later: readonly IssuedCertificate[],
  { revoked: { entries } }: Records,
): string | undefined {
  const own = [serial, ...later.map((issued) => issued.serial)];
  const serials = new Set([...own, ...own.map(originEntry)]);
  const keySince = delegation?.grantedAt ?? 0;
  const nameSince = overrides === undefined ? notBefore : overrides + 1;
  const entry = entries.find(
    (revoked) =>
      serials.has(revoked.serial) ||
      (revoked.serial === keyEntry(peer) && revoked.revokedAt >= keySince) ||
      (revoked.serial === nameEntry(name) && revoked.revokedAt >= nameSince),
  );
  return entry && `"${name}" was revoked at ${formatUtc(entry.revokedAt)}`;
}

function findRevocation(
  certificate: Certificate,
  later: readonly IssuedCertificate[],
  records: Records,
): string | undefined {
  const { notAfter } = certificate;
  const listed = findListed(certificate, later, records);
  if (listed !== undefined) return `${listed}; ${ISSUE_ANEW}`;
  if (records.revoked.completeAfter < notAfter) return undefined;
  return (
    `it expired at ${formatUtc(notAfter)}, and an earlier release then left expired certificates out of ` +
    `the revocation list, so the authority no longer knows whether it was revoked; ${ISSUE_ANEW}, and ` +
    'the rights that "grapevine ca inspect" shows for this one'
  );
}

/** When an entry with one of these serials was revoked. */
export function revokedAt({ revoked }: Records, ...serials: readonly string[]): number | undefined {
  return revoked.entries.find(({ serial }) => serials.includes(serial))?.revokedAt;
}

/** An earlier copy must not bring back what a renewal has taken away. */
function findWithdrawnRight(
  certificate: Certificate,
  later: readonly IssuedCertificate[],
  kept: readonly Right[],
): string | undefined {
  const newest = later.at(-1)?.rights;
  if (newest === undefined) return undefined;
  const claimed = rightsOf(certificate);
  for (const right of kept) {
    const withdrawn = claimed[right].filter((pattern) => !newest[right].includes(pattern));
    if (withdrawn.length === 0) continue;
    return (
      `a later certificate of "${certificate.name}" no longer has ${withdrawn.join(", ")} in its ` +
      `${right}; renew that one, or say what it may do with --${right}`
    );
  }
  return undefined;
}
