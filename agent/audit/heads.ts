/**
 * Signed heads of audit logs, and those that this agent keeps for other members. A head commits its
 * signer to every line up to it, and a copy on another host is out of an intruder's reach.
 */
import type { Signer, Verifier } from "../../core/seams.ts";
import {
  ENVELOPE_KINDS,
  openEnvelope,
  sealEnvelope,
  verifyEnvelope,
} from "../../core/trust/envelope.ts";
import { isRecord, isWhole } from "../../core/trust/fields.ts";
import type { NodeId } from "../../core/types.ts";
import type { FileFolder } from "../../transport/storage/file-folder.ts";
import type { Link } from "./entry.ts";

const FORMAT_VERSION = 1;
export const HEADS_MAX = 24;
const HEAD_BYTES_MAX = 512;
const HOUR_MS = 3_600_000;
const UNIX_MS_MAX = 253_402_300_799_999;
/** The heads of a member that has sent none for this long are deleted. */
const KEPT_MS = 90 * 24 * HOUR_MS;
const HASH = /^[0-9a-f]{64}$/;

export interface Head extends Link {
  /** When it was signed, in Unix milliseconds. */
  readonly at: number;
}

export function signHead({ seq, hash, at }: Head, signer: Signer): Uint8Array {
  const fields = { v: FORMAT_VERSION, seq, hash, at: Math.round(at) };
  return sealEnvelope(ENVELOPE_KINDS.auditHead, fields, signer);
}

/** Undefined unless it is a head that `member` has signed. */
export function readHead(message: unknown, member: NodeId, verifier: Verifier): Head | undefined {
  if (!(message instanceof Uint8Array) || message.length > HEAD_BYTES_MAX) return undefined;
  const envelope = openEnvelope(message);
  if (envelope?.kind !== ENVELOPE_KINDS.auditHead) return undefined;
  const { seq, hash, at } = envelope.fields;
  if (!isWhole(seq, Number.MAX_SAFE_INTEGER) || !isWhole(at, UNIX_MS_MAX)) return undefined;
  if (typeof hash !== "string" || !HASH.test(hash)) return undefined;
  return verifyEnvelope(message, member, verifier) ? { seq, hash, at } : undefined;
}

interface Received {
  /** By this agent's clock, which the signer cannot set. */
  readonly receivedAt: number;
  /** In base64. */
  readonly head: string;
}

export class KeptHeads {
  readonly #folder: FileFolder;

  constructor(folder: FileFolder) {
    this.#folder = folder;
  }

  /** The oldest first. */
  of(member: NodeId): readonly Uint8Array[] {
    return this.#read(member).map(({ head }) => new Uint8Array(Buffer.from(head, "base64")));
  }

  /** Resolves with whether the head is on disk. */
  add(member: NodeId, message: Uint8Array, nowMs: number): Promise<boolean> {
    const head = Buffer.from(message).toString("base64");
    const heads = this.#read(member);
    if (!heads.some((each) => each.head === head)) heads.push({ receivedAt: nowMs, head });
    if (heads.length > HEADS_MAX) heads.splice(dispensable(heads), 1);
    this.#folder.writeJson(`${member}.json`, { version: FORMAT_VERSION, heads });
    return this.#folder.flush();
  }

  expire(nowMs: number): void {
    for (const { name, writtenAt } of this.#folder.entries()) {
      if (writtenAt < nowMs - KEPT_MS) this.#folder.remove(name);
    }
  }

  #read(member: NodeId): Received[] {
    const stored = this.#folder.readJson(`${member}.json`);
    const heads = isRecord(stored) ? stored["heads"] : undefined;
    return (Array.isArray(heads) ? heads : []).filter(
      (each): each is Received =>
        isRecord(each) &&
        typeof each["head"] === "string" &&
        typeof each["receivedAt"] === "number",
    );
  }
}

/**
 * The oldest head goes once an hour at most; otherwise, the one before the newest. Whoever has
 * rewritten a log thus cannot push out the evidence by publishing many heads.
 */
function dispensable(heads: readonly Received[]): number {
  const [before, last] = heads.slice(-3).map(({ receivedAt }) => Math.floor(receivedAt / HOUR_MS));
  return before === last ? heads.length - 2 : 0;
}
