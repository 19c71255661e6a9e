/**
 * Brings an authority's directory that was restored from a backup up to date, from an export of the mesh.
 * The export comes from a host, so only what the authority has signed counts. Of a dropped root, whose key
 * may have been found since, only revocations count: the mesh enforces those anyway.
 */
import { GrapevineError } from "../../core/errors.ts";
import { readCertificate, rightsOf } from "../../core/trust/certificate.ts";
import { verifyEnvelope } from "../../core/trust/envelope.ts";
import { readIssuer } from "../../core/trust/issuer.ts";
import { covers } from "../../core/trust/patterns.ts";
import {
  distinctEntries,
  isKeyEntry,
  keyEntry,
  missingFrom,
  nameEntry,
  originEntry,
  type RevokedCertificate,
  readRevocations,
} from "../../core/trust/revocations.ts";
import { readHistory } from "../../core/trust/roots.ts";
import type { NodeId } from "../../core/types.ts";
import type { CertificateFile } from "./certificate-file.ts";
import { base64Field, toBase64 } from "./files.ts";
import type { LoadedInvite } from "./invite-text.ts";
import { recordDelegation, recordIssue } from "./ledger.ts";
import { type Records, readRecords } from "./renewal.ts";
import { carryOverRevocations } from "./revoke.ts";
import { KeyVerifier } from "./signing.ts";

export interface CatchUp {
  /** The hosts whose newest certificates the directory lacked. */
  readonly certificates: readonly string[];
  /** The number of revocations that it lacked. */
  readonly revocations: number;
  /** The revoked hosts that it had certified again. Those certificates are now on its list, too. */
  readonly recertified: readonly string[];
  /** The mesh has roots that the directory lacks. No export can bring their keys back. */
  readonly isRootOutdated: boolean;
}

type IsOwn = (bytes: Uint8Array, signer: NodeId) => boolean;

/** Throws `data_dir_invalid`, and the errors of openAuthority. */
export function catchUp(
  dir: string,
  passphrase: string | undefined,
  file: CertificateFile,
): CatchUp {
  const records = readRecords(dir);
  const verifier = new KeyVerifier();
  const isOwn: IsOwn = (bytes, signer) =>
    records.roots.includes(signer) && verifyEnvelope(bytes, signer, verifier);
  const names = file.certificates.flatMap(
    (bytes) => recordNode(bytes, records, isOwn) ?? recordIssuer(bytes, records, isOwn) ?? [],
  );
  const missing = findMissing(file.revocations ?? [], records, verifier);
  const unlisted = findUnlisted(readRecords(dir), missing);
  const entries = [...missing, ...unlisted.flatMap((each) => each.entries)];
  if (entries.length > 0) carryOverRevocations(dir, passphrase, entries);
  return {
    certificates: [...new Set(names)],
    revocations: missing.filter((entry) => !isKeyEntry(entry)).length,
    recertified: [...new Set(unlisted.map(({ name }) => name))],
    isRootOutdated: file.histories.some((bytes) => hasLaterRoot(bytes, records)),
  };
}

/** No export has the invites. Throws `not_found` unless this authority has signed it. */
export function recordInvite(dir: string, { invite, bytes }: LoadedInvite): void {
  const { roots, retired, invites } = readRecords(dir);
  if (![...roots, ...retired].includes(invite.authority)) {
    throw new GrapevineError("not_found", `the invite was not signed by the authority in ${dir}`);
  }
  if (invites.every(({ serial }) => serial !== invite.serial))
    recordDelegation(dir, "invite", bytes);
}

/** Returns the host's name if the certificate is newer than all that the ledger has for its key. */
function recordNode(bytes: Uint8Array, records: Records, isOwn: IsOwn): string | undefined {
  const certificate = readCertificate(bytes);
  if (certificate === undefined) return undefined;
  const { serial, name, peer, notBefore, notAfter, authority } = certificate;
  const isNews = (records.issuedByKey.get(peer) ?? []).every((each) => each.notBefore < notBefore);
  if (!isNews || !isOwn(bytes, authority)) return undefined;
  const entry = { serial, name, peer, notBefore, notAfter };
  recordIssue(records.dir, {
    ...entry,
    rights: rightsOf(certificate),
    certificate: toBase64(bytes),
  });
  return name;
}

function recordIssuer(bytes: Uint8Array, records: Records, isOwn: IsOwn): string | undefined {
  const issuer = readIssuer(bytes);
  if (issuer === undefined) return undefined;
  const isNews = records.issuers.every(
    ({ key, notBefore }) => key !== issuer.key || notBefore < issuer.notBefore,
  );
  if (!isNews || !isOwn(bytes, issuer.authority)) return undefined;
  recordDelegation(records.dir, "issuer", bytes);
  return issuer.name;
}

function findMissing(
  lists: readonly Uint8Array[],
  { revoked, roots, retired }: Records,
  verifier: KeyVerifier,
): RevokedCertificate[] {
  const entries = lists.flatMap((bytes) => {
    const list = readRevocations(bytes);
    if (list === undefined || ![...roots, ...retired].includes(list.authority)) return [];
    return verifyEnvelope(bytes, list.authority, verifier) ? list.entries : [];
  });
  return missingFrom(revoked, distinctEntries(entries), Date.now());
}

/**
 * The valid certificates that are revoked only through their key or name. Agents of earlier releases
 * refuse them only by serial, and their issuers may have renewed them.
 */
function findUnlisted(
  { issued, issuers, invites, revoked }: Records,
  missing: readonly RevokedCertificate[],
): { readonly name: string; readonly entries: readonly RevokedCertificate[] }[] {
  const bySerial = Map.groupBy([...revoked.entries, ...missing], ({ serial }) => serial);
  const revokedSince = (serial: string, since: number) =>
    bySerial.get(serial)?.find(({ revokedAt }) => revokedAt >= since)?.revokedAt;
  const isOpen = ({ serial, notAfter }: Omit<RevokedCertificate, "revokedAt">) =>
    notAfter > Date.now() && !bySerial.has(serial);
  const issuersEnd = [...issuers, ...invites].reduce(
    (last, each) => Math.max(last, each.notAfter),
    0,
  );
  const nodes = issued.filter(isOpen).flatMap(({ serial, name, peer, notAfter, certificate }) => {
    const bytes = base64Field(certificate);
    const { overrides = Number.POSITIVE_INFINITY } = (bytes && readCertificate(bytes)) ?? {};
    const revokedAt =
      revokedSince(keyEntry(peer), 0) ?? revokedSince(nameEntry(name), overrides + 1);
    if (revokedAt === undefined) return [];
    const entries = [{ serial, revokedAt, notAfter }];
    if (issuers.some(({ names }) => covers(names, name))) {
      entries.push({ serial: originEntry(serial), revokedAt, notAfter: issuersEnd });
    }
    return [{ name, entries }];
  });
  // An issuer's certificate from before the revocation of its key may have been spared on purpose.
  const permits = issuers.filter(isOpen).flatMap(({ serial, name, key, notBefore, notAfter }) => {
    const revokedAt = revokedSince(keyEntry(key), 0);
    if (revokedAt === undefined || notBefore < revokedAt) return [];
    return [{ name, entries: [{ serial, revokedAt, notAfter }] }];
  });
  return [...nodes, ...permits];
}

function hasLaterRoot(bytes: Uint8Array, { roots, retired }: Records): boolean {
  const history = readHistory(bytes);
  if (history === undefined) return false;
  const known = [...roots, ...retired];
  return known.includes(history.founder) && history.roots.some((root) => !known.includes(root));
}
