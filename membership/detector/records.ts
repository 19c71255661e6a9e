/**
 * Signed records: announcements by members about themselves, and accusations by members about each
 * other. A record is verified once and forwarded as the exact bytes that its author wrote, so that
 * fields of later versions survive. All nodes order two records about a member in the same way.
 * Only the subject signs announcements, so only the subject can raise its epoch and incarnation.
 *
 * Wire format: a 64-byte Ed25519 signature over DOMAIN and body, followed by the body (a
 * MessagePack array):
 *   announcement  [1, subject, epoch, incarnation, flags, nonce, bind, …]
 *   accusation    [2, subject, epoch, incarnation, verdict, accuser, basis, …]
 */
import { decode, encode } from "../../core/codec.ts";
import { internalize } from "../../core/collections/internalize.ts";
import type { Signer, Verifier } from "../../core/seams.ts";
import type { NodeId } from "../../core/types.ts";

export const SIGNATURE_BYTES = 64;
/** Longer records are malformed: two identities, an address and a few numbers need far less. */
export const RECORD_BYTES_MAX = 1_024;
const ID_LENGTH_MAX = 128;
/** A DNS name of 253 characters, a colon and a port. */
const BIND_LENGTH_MAX = 260;
/** Far beyond any clock in milliseconds, and far enough below 2^53 to increment safely. */
const EPOCH_MAX = 2 ** 52;
export const INCARNATION_MAX = 2 ** 31;

const DOMAIN = new TextEncoder().encode("grapevine member record 1\0");
const ANNOUNCEMENT = 1;
const ACCUSATION = 2;
const FLAG_LEAVING = 1;
const FLAG_LEFT = 2;

export type Verdict = "suspect" | "dead" | "forgotten";
/** Why an accusation was made; "refused" and "deaf" are certain enough for a single accuser. */
export type Basis = "silence" | "window" | "deaf" | "refused" | "agreed" | "operator";

const VERDICTS: readonly Verdict[] = ["suspect", "dead", "forgotten"];
const BASES: readonly Basis[] = ["silence", "window", "deaf", "refused", "agreed", "operator"];

/** Identifies the period in a member's life that a record refers to. */
export interface Life {
  readonly epoch: number;
  readonly incarnation: number;
}

export interface Announcement extends Life {
  readonly kind: "announcement";
  /** Identifies the rumour that this record replaces; see rumourKey. */
  readonly key: string;
  readonly subject: NodeId;
  readonly leaving: boolean;
  readonly left: boolean;
  /** Random per process start: distinguishes two processes with the same identity. */
  readonly nonce: number;
  readonly bind: string;
  readonly bytes: Uint8Array;
}

export interface Accusation extends Life {
  readonly kind: "accusation";
  readonly key: string;
  readonly subject: NodeId;
  readonly verdict: Verdict;
  readonly accuser: NodeId;
  readonly basis: Basis;
  readonly bytes: Uint8Array;
}

export type SignedRecord = Announcement | Accusation;

/**
 * Rumours with the same key replace each other: announcements of a member, and verdicts about it.
 * Suspicions by different accusers do not, because they confirm each other.
 */
export function rumourKey(
  kind: "announcement" | "verdict" | "suspicion",
  subject: NodeId,
  accuser = "",
): string {
  return `${kind} ${subject} ${accuser}`;
}

function accusationKey(verdict: Verdict, subject: NodeId, accuser: NodeId): string {
  return verdict === "suspect"
    ? rumourKey("suspicion", subject, accuser)
    : rumourKey("verdict", subject);
}

export function compareLives(left: Life, right: Life): number {
  return left.epoch - right.epoch || left.incarnation - right.incarnation;
}

/**
 * Within one life, "left" beats "alive". Between two processes that share an identity, the nonce
 * and then the bytes decide, so that all nodes keep the same one.
 */
export function compareAnnouncements(left: Announcement, right: Announcement): number {
  return (
    compareLives(left, right) ||
    Number(left.left) - Number(right.left) ||
    Number(left.leaving) - Number(right.leaving) ||
    left.nonce - right.nonce ||
    compareBytes(left.bytes, right.bytes)
  );
}

/** Two accusations with the same verdict are equal, whoever the accuser is. */
export function compareAccusations(left: Accusation, right: Accusation): number {
  return (
    compareLives(left, right) || VERDICTS.indexOf(left.verdict) - VERDICTS.indexOf(right.verdict)
  );
}

export function compareBytes(left: Uint8Array, right: Uint8Array): number {
  const shared = Math.min(left.length, right.length);
  for (let at = 0; at < shared; at += 1) {
    const difference = (left[at] as number) - (right[at] as number);
    if (difference !== 0) return difference;
  }
  return left.length - right.length;
}

export function signAnnouncement(
  signer: Signer,
  content: Omit<Announcement, "kind" | "key" | "subject" | "bytes">,
): Announcement {
  const flags = (content.leaving ? FLAG_LEAVING : 0) | (content.left ? FLAG_LEFT : 0);
  const { epoch, incarnation, nonce, bind } = content;
  const bytes = seal(signer, [ANNOUNCEMENT, signer.id, epoch, incarnation, flags, nonce, bind]);
  const key = rumourKey("announcement", signer.id);
  return { kind: "announcement", key, subject: signer.id, ...content, bytes };
}

export function signAccusation(
  signer: Signer,
  content: Omit<Accusation, "kind" | "key" | "accuser" | "bytes">,
): Accusation {
  const { subject, epoch, incarnation, verdict, basis } = content;
  const verdictCode = VERDICTS.indexOf(verdict);
  const basisCode = BASES.indexOf(basis);
  const body = [ACCUSATION, subject, epoch, incarnation, verdictCode, signer.id, basisCode];
  const key = accusationKey(verdict, subject, signer.id);
  const bytes = seal(signer, body);
  return { kind: "accusation", key, accuser: signer.id, ...content, bytes };
}

/** Parses a record without verifying its signature; undefined if malformed. Copies the bytes. */
export function parseRecord(wire: Uint8Array): SignedRecord | undefined {
  if (wire.length <= SIGNATURE_BYTES || wire.length > RECORD_BYTES_MAX) return undefined;
  const body = decode(wire.subarray(SIGNATURE_BYTES));
  if (!Array.isArray(body) || body.length < 7) return undefined;
  const [kind, subject, epoch, incarnation, fifth, sixth, seventh] = body as unknown[];
  if (!isNodeId(subject)) return undefined;
  if (!isCount(epoch, EPOCH_MAX) || !isCount(incarnation, INCARNATION_MAX)) return undefined;
  const life = { subject: internalize(subject), epoch, incarnation };
  if (kind === ANNOUNCEMENT) {
    if (!isCount(fifth, 255) || !isCount(sixth, Number.MAX_SAFE_INTEGER)) return undefined;
    if (typeof seventh !== "string" || seventh.length > BIND_LENGTH_MAX) return undefined;
    return {
      kind: "announcement",
      key: rumourKey("announcement", subject),
      ...life,
      leaving: (fifth & FLAG_LEAVING) !== 0,
      left: (fifth & FLAG_LEFT) !== 0,
      nonce: sixth,
      bind: seventh,
      bytes: new Uint8Array(wire),
    };
  }
  if (kind !== ACCUSATION || !isNodeId(sixth)) return undefined;
  const verdict = typeof fifth === "number" ? VERDICTS[fifth] : undefined;
  if (verdict === undefined) return undefined;
  const basis = (typeof seventh === "number" ? BASES[seventh] : undefined) ?? "silence";
  return {
    kind: "accusation",
    key: accusationKey(verdict, subject, sixth),
    ...life,
    verdict,
    accuser: internalize(sixth),
    basis,
    bytes: new Uint8Array(wire),
  };
}

export function isAuthentic(record: SignedRecord, verifier: Verifier): boolean {
  const author = record.kind === "announcement" ? record.subject : record.accuser;
  const signature = record.bytes.subarray(0, SIGNATURE_BYTES);
  return verifier.verify(author, withDomain(record.bytes.subarray(SIGNATURE_BYTES)), signature);
}

function seal(signer: Signer, fields: unknown[]): Uint8Array {
  const body = encode(fields);
  const wire = new Uint8Array(SIGNATURE_BYTES + body.length);
  wire.set(signer.sign(withDomain(body)));
  wire.set(body, SIGNATURE_BYTES);
  return wire;
}

function withDomain(body: Uint8Array): Uint8Array {
  const message = new Uint8Array(DOMAIN.length + body.length);
  message.set(DOMAIN);
  message.set(body, DOMAIN.length);
  return message;
}

function isNodeId(value: unknown): value is NodeId {
  return typeof value === "string" && value.length > 0 && value.length <= ID_LENGTH_MAX;
}

function isCount(value: unknown, max: number): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0 && (value as number) <= max;
}
