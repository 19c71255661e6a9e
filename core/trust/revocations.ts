/**
 * Lists of revoked certificates that have not expired yet. Agents enforce the union of all lists that
 * they have seen, because a newer one may come from an older copy of the authority's directory. Lists
 * stay short, because certificates are removed once they would have expired.
 */
import { assert } from "../assert.ts";
import type { Signer, Verifier } from "../seams.ts";
import type { NodeId } from "../types.ts";
import { ENVELOPE_KINDS, openEnvelope, sealEnvelope, verifyEnvelope } from "./envelope.ts";
import { isNodeId, isRecord, isText, isTrustDomain, isWhole } from "./fields.ts";
import { sha256, toHex } from "./sha256.ts";

/** The maximum number of certificates in a list. */
export const REVOCATIONS_MAX = 4_096;
/** The lists that an agent keeps: usually one for each root, and one more for each restored backup. */
export const LISTS_MAX = 256;
const LIST_ID_BYTES = 12;
const LIST_BYTES_MAX = 512 * 1024;
const UNIX_MS_MAX = 253_402_300_799_999;

export interface RevokedCertificate {
  /** Of a node, an issuer or an invite; or the result of nameEntry, keyEntry or originEntry. */
  readonly serial: string;
  /** Statements signed before this time remain valid. */
  readonly revokedAt: number;
  /** When the certificate would have expired. */
  readonly notAfter: number;
}

export interface RevocationList {
  readonly trustDomain: string;
  readonly authority: NodeId;
  /** Increases with each list of the authority, and is no less than the time of its signing. */
  readonly number: number;
  readonly entries: readonly RevokedCertificate[];
}

/** Stands for all certificates of a name, except those that were granted in spite of this entry. */
export function nameEntry(name: string): string {
  return `@${name}`;
}

/** Stands for all certificates of a host's key, including those that the signer of the list does not know. */
export function keyEntry(key: NodeId): string {
  return `=${key}`;
}

/** Whether it stands for a key. Such an entry accompanies those of the key's known certificates. */
export function isKeyEntry({ serial }: RevokedCertificate): boolean {
  return serial.startsWith("=");
}

/** Identifies an entry in all lists. A name or a key may be revoked more than once. */
export function idOfEntry({ serial, revokedAt }: RevokedCertificate): string {
  return `${serial} ${revokedAt}`;
}

/** The entries without repetitions, in the order of their first occurrence. */
export function distinctEntries(entries: readonly RevokedCertificate[]): RevokedCertificate[] {
  return [...new Map(entries.map((entry) => [idOfEntry(entry), entry])).values()];
}

/** The entries that have not expired by `wall`, and that the list does not have. */
export function missingFrom(
  list: Pick<RevocationList, "entries">,
  entries: readonly RevokedCertificate[],
  wall: number,
): RevokedCertificate[] {
  const listed = new Set(list.entries.map(idOfEntry));
  return entries.filter((entry) => entry.notAfter > wall && !listed.has(idOfEntry(entry)));
}

/** Stands for all that issuers have signed because of an invite, a certificate or an issuer's key. */
export function originEntry(serialOrKey: string): string {
  return `+${serialOrKey}`;
}

export function signRevocations(
  list: Omit<RevocationList, "authority">,
  authority: Signer,
): Uint8Array {
  const message = sealEnvelope(
    ENVELOPE_KINDS.revocations,
    { ...list, authority: authority.id },
    authority,
  );
  assert(readRevocations(message) !== undefined, "a valid list of revoked certificates");
  return message;
}

/** Decodes a list without verifying it. Returns undefined if the bytes are not a list. */
export function readRevocations(message: Uint8Array): RevocationList | undefined {
  if (message.length > LIST_BYTES_MAX) return undefined;
  const envelope = openEnvelope(message);
  if (envelope?.kind !== ENVELOPE_KINDS.revocations) return undefined;
  const { trustDomain, authority, number, entries } = envelope.fields;
  if (!isTrustDomain(trustDomain) || !isNodeId(authority)) return undefined;
  if (!isWhole(number, Number.MAX_SAFE_INTEGER) || !isEntries(entries)) return undefined;
  return { trustDomain, authority, number, entries };
}

/** The authorities whose lists are accepted. */
export interface RevocationTrust {
  readonly trustDomain: string;
  readonly roots: readonly NodeId[];
  /** The first root of each root's authority, if that has rotated. */
  readonly founders?: ReadonlyMap<NodeId, NodeId>;
  readonly verifier: Verifier;
}

export interface KeptList extends RevocationList {
  /** A hash of the message. */
  readonly id: string;
  readonly message: Uint8Array;
}

/** The lists that an agent has seen, except those that a later one makes redundant. */
export class Revocations {
  readonly #trust: () => RevocationTrust;
  /** By their numbers, the lowest first. */
  #lists: readonly KeptList[] = [];
  #revoked = new Map<string, { readonly signer: NodeId; readonly revokedAt: number }[]>();

  constructor(trust: () => RevocationTrust) {
    this.#trust = trust;
  }

  /**
   * Whether any root of the authority had revoked the certificate at that time. Revocations before
   * `since` do not count.
   */
  has(authority: NodeId, serial: string, at: number, since = 0): boolean {
    const found = this.#revoked.get(serial);
    if (found === undefined) return false;
    return found.some(
      ({ signer, revokedAt }) =>
        since <= revokedAt && revokedAt <= at && this.#isSameAuthority(signer, authority),
    );
  }

  trusts(authority: NodeId): boolean {
    return this.#trust().roots.includes(authority);
  }

  /** The number of the newest list; 0 without one. */
  numberOf(authority: NodeId): number {
    return this.#lists.findLast((list) => list.authority === authority)?.number ?? 0;
  }

  all(): readonly KeptList[] {
    return this.#lists;
  }

  /** The newest list of each root, which is all that earlier releases enforce. */
  newest(): readonly KeptList[] {
    return [...new Map(this.#lists.map((list) => [list.authority, list])).values()];
  }

  /** The entries in force; with `root`, only those of its authority. */
  entries(root?: NodeId): RevokedCertificate[] {
    const lists = this.#lists.filter(
      ({ authority }) => root === undefined || this.#isSameAuthority(authority, root),
    );
    return distinctEntries(lists.flatMap(({ entries }) => entries));
  }

  /**
   * Adds a list. Returns false if a list in force makes it redundant, or a string with the reason if
   * it is refused. Without `wall`, no entry counts as expired.
   */
  take(message: Uint8Array, wall = 0): boolean | string {
    const { trustDomain, verifier } = this.#trust();
    const list = readRevocations(message);
    if (list === undefined) return "it is not a list of revoked certificates";
    const { authority } = list;
    if (list.trustDomain !== trustDomain || !this.trusts(authority)) {
      return `it is signed by ${authority} of "${list.trustDomain}", which is not trusted here`;
    }
    if (this.#lists.some((known) => supersedes(known, list, wall))) return false;
    if (!verifyEnvelope(message, authority, verifier)) return "its signature is forged";
    const others = this.#lists.filter((known) => !supersedes(list, known, wall));
    if (others.length >= LISTS_MAX) {
      return `${LISTS_MAX} different lists are in force; merge them with "grapevine ca revoke --from"`;
    }
    const id = toHex(sha256(message).subarray(0, LIST_ID_BYTES));
    this.#lists = [...others, { ...list, id, message }].sort(
      (one, other) => one.number - other.number,
    );
    const rows = this.#lists.flatMap(({ authority: signer, entries }) =>
      entries.map(({ serial, revokedAt }) => ({ serial, signer, revokedAt })),
    );
    this.#revoked = Map.groupBy(rows, ({ serial }) => serial);
    return true;
  }

  #isSameAuthority(one: NodeId, other: NodeId): boolean {
    if (one === other) return true;
    const { founders } = this.#trust();
    return (founders?.get(one) ?? one) === (founders?.get(other) ?? other);
  }
}

/** An entry may be left out only if both the signer's clock and this node's say that it has expired. */
function supersedes(later: RevocationList, earlier: RevocationList, wall: number): boolean {
  if (later.authority !== earlier.authority || later.number < earlier.number) return false;
  return missingFrom(later, earlier.entries, Math.min(wall, later.number)).length === 0;
}

function isEntries(value: unknown): value is RevokedCertificate[] {
  return (
    Array.isArray(value) &&
    value.length <= REVOCATIONS_MAX &&
    value.every(
      (entry) =>
        isRecord(entry) &&
        isText(entry["serial"], 64) &&
        isWhole(entry["revokedAt"], UNIX_MS_MAX) &&
        isWhole(entry["notAfter"], UNIX_MS_MAX),
    )
  );
}
