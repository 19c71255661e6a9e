/**
 * Decides whether an identity may be renewed. Its file comes from a host, which may have been
 * compromised, so only the authority's signature and the authority's own records count.
 */
import { GrapevineError } from "../../core/errors.ts";
import { type Certificate, readCertificate, rightsOf } from "../../core/trust/certificate.ts";
import { verifyEnvelope } from "../../core/trust/envelope.ts";
import type { Right } from "../../core/trust/patterns.ts";
import { formatUtc } from "../../core/trust/utc.ts";
import { readAuthorityId } from "./authority.ts";
import { type IssuedCertificate, readIssued, readRevocationHistory } from "./ledger.ts";
import { readAuthorityRevocations } from "./revoke.ts";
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
  const why = findObstacle(bytes, dir, kept);
  if (why === undefined) return;
  throw new GrapevineError("certificate_rejected", `${path} cannot be renewed: ${why}`);
}

function findObstacle(bytes: Uint8Array, dir: string, kept: readonly Right[]): string | undefined {
  const certificate = readCertificate(bytes);
  const authority = readAuthorityId(dir);
  if (certificate?.authority !== authority) {
    return (
      `it was not issued by the authority in ${dir}. To move it from another authority of yours, ` +
      `give that one's directory with --from; otherwise ${ISSUE_ANEW}`
    );
  }
  if (!verifyEnvelope(bytes, authority, new KeyVerifier())) {
    return `its certificate was changed after it was signed; ${ISSUE_ANEW}`;
  }
  const ofKey = readIssued(dir).filter(({ peer }) => peer === certificate.peer);
  const later = ofKey.slice(ofKey.findIndex(({ serial }) => serial === certificate.serial) + 1);
  return findRevocation(certificate, later, dir) ?? findWithdrawnRight(certificate, later, kept);
}

/** An earlier copy of a revoked identity has the same key, so later certificates count, too. */
function findRevocation(
  { name, serial, notAfter }: Certificate,
  later: readonly IssuedCertificate[],
  dir: string,
): string | undefined {
  const { entries, completeAfter } = readRevocationHistory(dir, readAuthorityRevocations(dir));
  const serials = new Set([serial, ...later.map((issued) => issued.serial)]);
  const entry = entries.find((revoked) => serials.has(revoked.serial));
  if (entry !== undefined) {
    return `"${name}" was revoked at ${formatUtc(entry.revokedAt)}; ${ISSUE_ANEW}`;
  }
  if (completeAfter < notAfter) return undefined;
  return (
    `it expired at ${formatUtc(notAfter)}, and an earlier release then left expired certificates out of ` +
    `the revocation list, so the authority no longer knows whether it was revoked; ${ISSUE_ANEW}, and ` +
    'the rights that "grapevine ca inspect" shows for this one'
  );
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
