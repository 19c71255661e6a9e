/** Whom lists of revoked certificates affect, and which members cannot enforce them all. */
import { shortId } from "../../core/names.ts";
import { closest } from "../../core/schema/closest.ts";
import {
  type Certificate,
  isRevokedAt,
  readKeptCertificate,
  rootOf,
} from "../../core/trust/certificate.ts";
import {
  isKeyEntry,
  missingFrom,
  nameEntry,
  type RevocationList,
  type RevokedCertificate,
} from "../../core/trust/revocations.ts";
import type { NodeId, WallMillis } from "../../core/types.ts";
import { isLive, type KnownMesh } from "../../membership/trust/contract.ts";
import type { Credentials } from "../../membership/trust/credentials.ts";

type Mesh = Pick<KnownMesh, "members" | "documentOf">;

export interface RevocationEffect {
  /** False if the lists in force made this one redundant. */
  readonly isNew: boolean;
  /** The known members that the list revokes, and those of them that were not revoked before. A shared name has the end of the id after it. */
  readonly members: readonly string[];
  readonly newlyRevoked: readonly string[];
  /** The number of its revocations that were not in force before. */
  readonly added: number;
  /** The names among those that no known member has, each with the most similar one that a member has. */
  readonly unknownNames: readonly { readonly name: string; readonly similar: string | null }[];
  /** The number of revocations that stay in force although this list lacks them. */
  readonly lacking: number;
  /** The members among `members` whose certificates as issuers remain valid. */
  readonly validIssuers: readonly string[];
  /** See findOlderAgents. */
  readonly olderAgents: readonly string[];
}

/** `before`: the entries of the list's authority that were in force before it was taken. */
export function effectOf(
  list: RevocationList,
  before: readonly RevokedCertificate[],
  mesh: Mesh,
  credentials: Credentials,
  wall: number,
): Omit<RevocationEffect, "isNew"> {
  const added = missingFrom({ entries: before }, list.entries, wall);
  const known = certificatesOf(mesh);
  const revokedBy = (entries: readonly RevokedCertificate[]) => {
    const lookup = lookupOf(entries);
    // The signer's clock may be ahead of this one.
    return known.filter((each) => isRevokedAt(each, lookup, Number.POSITIVE_INFINITY));
  };
  const members = revokedBy(list.entries);
  const former = new Set(revokedBy(before));
  const names = known.map(({ name }) => name);
  const isIssuer = (member: NodeId) => {
    const bytes = mesh.documentOf(member)?.trust?.issuer;
    const latest = Math.max(wall, ...list.entries.map(({ revokedAt }) => revokedAt)) as WallMillis;
    return (
      bytes !== undefined && typeof credentials.judgeIssuer(member, bytes, latest) === "object"
    );
  };
  const labelOf = ({ name, peer }: Certificate) =>
    names.indexOf(name) === names.lastIndexOf(name) ? name : `${name} (${shortId(peer)})`;
  const prefix = nameEntry("");
  // The authority revokes a name and its own certificates for that name at the same instant.
  const isCertified = (at: number) =>
    added.some(({ serial, revokedAt }) => revokedAt === at && !serial.startsWith(prefix));
  return {
    members: members.map(labelOf).sort(),
    newlyRevoked: members.flatMap((each) => (former.has(each) ? [] : labelOf(each))).sort(),
    added: countRevocations(added),
    unknownNames: added
      .filter(({ serial }) => serial.startsWith(prefix))
      .map(({ serial, revokedAt }) => ({ name: serial.slice(prefix.length), revokedAt }))
      .filter(({ name }) => !names.includes(name))
      .map(({ name, revokedAt }) => ({
        name,
        similar: isCertified(revokedAt) ? null : findMisspelled(name, names),
      })),
    lacking: countRevocations(missingFrom(list, before, wall)),
    validIssuers: members.flatMap(({ peer, name }) => (isIssuer(peer) ? name : [])).sort(),
    olderAgents: findOlderAgents(mesh, credentials, wall),
  };
}

/** A host with another number is a sibling, and revoking it by mistake does harm. */
function findMisspelled(name: string, names: readonly string[]): string | null {
  const numbersOf = (text: string) => text.match(/\d+/g)?.map(Number).join();
  const candidates = names.filter((each) => numbersOf(each) === numbersOf(name));
  return closest(name, candidates) ?? null;
}

export function countRevocations(entries: readonly RevokedCertificate[]): number {
  return entries.filter((entry) => !isKeyEntry(entry)).length;
}

/**
 * The live members that enforce only each root's newest list, and apply no entries for keys or
 * names to the authority's own certificates, if they therefore accept something that is revoked.
 */
export function findOlderAgents(mesh: Mesh, credentials: Credentials, wall: number): string[] {
  const { revocations, roots } = credentials;
  if (revocations.all().length === 0) return [];
  const isRevoked = (member: NodeId) => {
    const certificate = readKeptCertificate(mesh.documentOf(member)?.certificate);
    return certificate !== undefined && isRevokedAt(certificate, revocations, wall, roots.current);
  };
  const older = [...mesh.members().values()].filter((member) => {
    const document = isLive(member) ? mesh.documentOf(member.id) : undefined;
    return document !== undefined && !document.trust?.mergesRevocations && !isRevoked(member.id);
  });
  if (older.length === 0) return [];
  const newest = new Map(revocations.newest().map((list) => [list.authority, list.entries]));
  const entriesOf = (root: NodeId) => (newest.get(root) ?? []).filter((each) => !isKeyEntry(each));
  const isPartial = (root: NodeId) =>
    countRevocations(missingFrom({ entries: entriesOf(root) }, revocations.entries(root), wall)) >
    0;
  const lookups = new Map(roots.current.map((root) => [root, lookupOf(entriesOf(root))]));
  const isAccepted = (certificate: Certificate) => {
    const lookup = lookups.get(rootOf(certificate));
    if (lookup === undefined || certificate.notAfter <= wall) return false;
    return !isRevokedAt({ ...certificate, overrides: undefined }, lookup, wall);
  };
  // A certificate that this agent has refused from the start is in none of its documents.
  const isOverlooked = [...certificatesOf(mesh), ...credentials.refused()].some(
    (each) => isRevokedAt(each, revocations, wall, roots.current) && isAccepted(each),
  );
  return isOverlooked || roots.current.some(isPartial) ? older.map(({ name }) => name).sort() : [];
}

function certificatesOf(mesh: Mesh) {
  return [...mesh.members().keys()].flatMap(
    (member) => readKeptCertificate(mesh.documentOf(member)?.certificate) ?? [],
  );
}

/** Judges by these entries alone, whichever root has signed them. */
function lookupOf(entries: readonly RevokedCertificate[]) {
  const bySerial = Map.groupBy(entries, ({ serial }) => serial);
  return {
    has: (_root: NodeId, serial: string, at: number, since = 0) =>
      bySerial.get(serial)?.some(({ revokedAt }) => since <= revokedAt && revokedAt <= at) === true,
  };
}
