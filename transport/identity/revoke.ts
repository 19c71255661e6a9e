/**
 * Revokes certificates of an offline authority. Its directory holds the newest signed list, which is
 * then given to any agent of the mesh. The list is not secret.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { GrapevineError } from "../../core/errors.ts";
import { isLabel } from "../../core/names.ts";
import type { Signer } from "../../core/seams.ts";
import { covers } from "../../core/trust/patterns.ts";
import {
  distinctEntries,
  keyEntry,
  nameEntry,
  originEntry,
  REVOCATIONS_MAX,
  type RevocationList,
  type RevokedCertificate,
  readRevocations,
  signRevocations,
} from "../../core/trust/revocations.ts";
import { type Authority, type AuthorityAccess, openAuthority } from "./authority.ts";
import {
  base64Field,
  base64List,
  invalid,
  readDocument,
  toBase64,
  writeDocument,
} from "./files.ts";
import {
  type IssuedCertificate,
  readDelegated,
  readIssued,
  readRevocationHistory,
  recordSigning,
} from "./ledger.ts";
import { openFormerAuthorities } from "./rotation.ts";

const LIST_FILE = "revocations.json";
const REMEDY = 'create one with "grapevine ca revoke"';

/** A restored copy of the authority may renew a revoked key long after its known certificates have ended. */
const KEY_ENTRY_MS_MIN = 365 * 86_400_000;
const NAME_ENTRY_MS_MIN = 90 * 86_400_000;
/** Beyond this many entries, the room that is left in the list goes to certificates. */
const ENTRIES_WITH_KEYS_MAX = REVOCATIONS_MAX / 4;

export interface RevokeRequest extends AuthorityAccess {
  /** All certificates of the node that are still valid, or a single one. */
  readonly target: { readonly name: string } | { readonly serial: string };
  /** For an invite: also revoke the hosts that have enrolled with it. */
  readonly withHosts?: boolean;
}

/** An entry of the list that is not the serial of a node's certificate. */
interface FurtherEntry {
  readonly serial: string;
  readonly notAfter: number;
  readonly what: string;
}

/** Adds to the authority's list. Throws `not_found`, and the errors of openAuthority. */
export function revokeCertificates(request: RevokeRequest): {
  /** The signed list. */
  readonly path: string;
  readonly revoked: readonly IssuedCertificate[];
  /** Issuers, invites and what issuers have signed, in words. */
  readonly alsoRevoked: readonly string[];
  /** False if the authority has signed nothing for the name, so that only issuers may have. */
  readonly isKnown: boolean;
} {
  const { dir, passphrase, target } = request;
  const authority = openAuthority(dir, passphrase);
  const now = Date.now();
  const kept = unexpired(readRevoked(dir));
  const known = new Set(kept.map(({ serial }) => serial));
  const isOpen = ({ serial, notAfter }: Omit<FurtherEntry, "what">) =>
    notAfter > now && !known.has(serial);
  const [field, value] = Object.entries(target)[0] as ["name" | "serial", string];
  const all = readIssued(dir);
  const meant = all.filter((issued) => issued[field] === value);
  const revoked = meant.filter(isOpen).map(({ certificate: _, ...issued }) => issued);
  // A name may have been given out again since it was last revoked.
  known.delete(nameEntry(value));
  const further = findFurther(request, meant).filter(isOpen);
  if (revoked.length + further.length === 0) {
    throw new GrapevineError(
      "not_found",
      `${dir} has issued no certificate with the ${field} "${value}" that is still valid and not ` +
        'revoked; if it was restored from a backup, give the invite, or the file of "grapevine identity export --all", with --from',
    );
  }
  const remaining = all.filter((issued) => isOpen(issued) && issued[field] !== value);
  const keys = kept.length < ENTRIES_WITH_KEYS_MAX ? keyEntriesOf(revoked, remaining, now) : [];
  const entries: readonly RevokedCertificate[] = [
    ...kept,
    ...[...revoked, ...further, ...keys].map(({ serial, notAfter }) => ({
      serial,
      revokedAt: now,
      notAfter,
    })),
  ];
  const path = writeLists(dir, passphrase, authority, entries);
  const isKnown = field === "serial" || meant.length > 0;
  return { path, revoked, alsoRevoked: further.map(({ what }) => what), isKnown };
}

/** For the keys that are left without a valid certificate. */
function keyEntriesOf(
  revoked: readonly IssuedCertificate[],
  remaining: readonly IssuedCertificate[],
  now: number,
): Omit<FurtherEntry, "what">[] {
  const inUse = new Set(remaining.map(({ peer }) => peer));
  const orphans = revoked.filter(({ peer }) => !inUse.has(peer));
  return [...Map.groupBy(orphans, ({ peer }) => peer)].map(([key, certificates]) => {
    const lifetimesMs = certificates.map(({ notBefore, notAfter }) => notAfter - notBefore);
    return { serial: keyEntry(key), notAfter: now + Math.max(KEY_ENTRY_MS_MIN, ...lifetimesMs) };
  });
}

/**
 * Signs the present entries again, with `more` and with the newest root. Returns the list's path,
 * unless there are no entries.
 */
export function carryOverRevocations(
  dir: string,
  passphrase: string | undefined,
  more: readonly RevokedCertificate[] = [],
): string | undefined {
  const entries = unexpired(distinctEntries([...readRevoked(dir), ...more]));
  if (entries.length === 0) return undefined;
  return writeLists(dir, passphrase, openAuthority(dir, passphrase), entries);
}

/** All that the authority has revoked. Either its list or its ledger may be an older copy. */
export function readRevoked(dir: string): readonly RevokedCertificate[] {
  return readRevocationHistory(dir, readAuthorityRevocations(dir)).entries;
}

function unexpired(entries: readonly RevokedCertificate[]): RevokedCertificate[] {
  const now = Date.now();
  return entries.filter(({ notAfter }) => notAfter > now);
}

function writeLists(
  dir: string,
  passphrase: string | undefined,
  { trustDomain, signer }: Authority,
  entries: readonly RevokedCertificate[],
): string {
  if (entries.length > REVOCATIONS_MAX) {
    throw new GrapevineError(
      "invalid_argument",
      `the list would have ${entries.length} certificates, more than ${REVOCATIONS_MAX}; replace ` +
        "the authority instead",
    );
  }
  const path = join(dir, LIST_FILE);
  const previous = readAuthorityRevocations(dir);
  // Also greater if the file of the last list was lost.
  const number = Math.max(Date.now(), (previous?.number ?? 0) + 1);
  const signBy = (root: Signer) =>
    toBase64(signRevocations({ trustDomain, number, entries }, root));
  // Agents of earlier releases look for a certificate only in the list of its own root.
  const former = openFormerAuthorities(dir, passphrase).map((authority) =>
    signBy(authority.signer),
  );
  recordSigning(dir, previous, { number, entries });
  writeDocument(path, "revocations", {
    list: signBy(signer),
    ...(former.length > 0 && { former }),
  });
  return path;
}

/** Issuers renew without the authority, so these entries last as long as any issuer or invite does. */
function findFurther(
  { dir, target, withHosts }: RevokeRequest,
  nodes: readonly IssuedCertificate[],
): FurtherEntry[] {
  const { issuers, invites } = readDelegated(dir);
  const notAfter = [...issuers, ...invites].reduce(
    (last, each) => Math.max(last, each.notAfter),
    0,
  );
  const { name, serial }: { name?: string; serial?: string } = target;
  const isCovered = (host: string) => issuers.some(({ names }) => covers(names, host));
  const invite = invites.find((each) => each.serial === serial);
  if (withHosts === true && invite === undefined) {
    throw new GrapevineError("invalid_argument", "--with-hosts needs the --serial of an invite");
  }
  const meant = issuers.filter((issuer) => issuer.name === name || issuer.serial === serial);
  const entries = [...new Map(meant.map((issuer) => [issuer.key, issuer.name]))].map(
    ([key, whose]) => ({
      serial: originEntry(key),
      notAfter,
      what: `the issuer ${whose}, and every certificate that it has signed`,
    }),
  );
  if (invite !== undefined) {
    entries.push({
      serial: invite.serial,
      notAfter: invite.notAfter,
      what: `the invite for ${invite.names}`,
    });
  }
  if (name !== undefined && isLabel(name) && isCovered(name)) {
    entries.push({
      serial: nameEntry(name),
      // A restored copy does not know the latest issuers and invites.
      notAfter:
        notAfter > Date.now() ? Math.max(notAfter, Date.now() + NAME_ENTRY_MS_MIN) : notAfter,
      what: `whatever issuers have signed for ${name}`,
    });
  }
  if (serial !== undefined && (withHosts === true || nodes.some((node) => isCovered(node.name)))) {
    entries.push({
      serial: originEntry(serial),
      notAfter,
      what: "whatever issuers have signed because of it",
    });
  }
  return entries;
}

/** The newest list of the authority in `dir`; undefined if it has revoked nothing. */
export function readAuthorityRevocations(dir: string): RevocationList | undefined {
  const path = join(dir, LIST_FILE);
  return existsSync(path) ? readRevocations(readRevocationFile(path)) : undefined;
}

/** The signed list in a file of revokeCertificates. Throws `identity_missing` or `identity_invalid`. */
export function readRevocationFile(path: string): Uint8Array {
  const list = base64Field(readDocument(path, "revocations", REMEDY)["list"]);
  if (list !== undefined && readRevocations(list) !== undefined) return list;
  throw invalid(path, "its list is malformed", REMEDY);
}

/** The same entries as signed by the authority's former roots, the oldest first. */
export function readFormerRevocations(path: string): readonly Uint8Array[] {
  const lists = base64List(readDocument(path, "revocations", REMEDY)["former"] ?? []);
  if (lists !== undefined) return lists;
  throw invalid(path, "its lists for former roots are malformed", REMEDY);
}
