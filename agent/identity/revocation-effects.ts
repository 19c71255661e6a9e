/** Whom lists of revoked certificates affect, and which members cannot enforce them all. */
import { isRevokedAt, readKeptCertificate, rootOf } from "../../core/trust/certificate.ts";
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
import { closest } from "../registrations/closest.ts";

type Mesh = Pick<KnownMesh, "members" | "documentOf">;

export interface RevocationEffect {
  /** False if the lists in force made this one redundant. */
  readonly isNew: boolean;
  /** The known members that the list revokes, and those of them that were not revoked before. */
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
  const prefix = nameEntry("");
  return {
    members: members.map(({ name }) => name).sort(),
    newlyRevoked: members.flatMap((each) => (former.has(each) ? [] : each.name)).sort(),
    added: countRevocations(added),
    unknownNames: added
      .flatMap(({ serial }) => (serial.startsWith(prefix) ? serial.slice(prefix.length) : []))
      .filter((name) => !names.includes(name))
      .map((name) => ({ name, similar: closest(name, names) ?? null })),
    lacking: countRevocations(missingFrom(list, before, wall)),
    validIssuers: members.flatMap(({ peer, name }) => (isIssuer(peer) ? name : [])).sort(),
    olderAgents: findOlderAgents(mesh, credentials, wall),
  };
}

export function countRevocations(entries: readonly RevokedCertificate[]): number {
  return entries.filter((entry) => !isKeyEntry(entry)).length;
}

/**
 * The live members that enforce only each root's newest list, and know no entries for keys, if they
 * therefore accept something that is revoked.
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
  const isOverlooked = certificatesOf(mesh).some(
    (each) => isRevoked(each.peer) && !isRevokedAt(each, lookupOf(entriesOf(rootOf(each))), wall),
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
