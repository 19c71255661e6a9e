/**
 * Lists of revoked certificates that have not expired yet. Each authority signs one list. A newer
 * list completely replaces the previous one, so agents can forward lists in any order. Lists stay
 * short, because certificates are removed once they would have expired.
 */
import { assert } from "../assert.ts";
import type { Signer, Verifier } from "../seams.ts";
import type { NodeId } from "../types.ts";
import { ENVELOPE_KINDS, openEnvelope, sealEnvelope, verifyEnvelope } from "./envelope.ts";
import { isNodeId, isRecord, isText, isTrustDomain, isWhole } from "./fields.ts";

/** The maximum number of certificates in a list. */
export const REVOCATIONS_MAX = 4_096;
const LIST_BYTES_MAX = 512 * 1024;
const UNIX_MS_MAX = 253_402_300_799_999;

export interface RevokedCertificate {
  /** Of a node, an issuer or an invite; or the result of nameEntry or originEntry. */
  readonly serial: string;
  /** Statements signed before this time remain valid. */
  readonly revokedAt: number;
  /** When the certificate would have expired. */
  readonly notAfter: number;
}

export interface RevocationList {
  readonly trustDomain: string;
  readonly authority: NodeId;
  /** Increases with each list of the authority. */
  readonly number: number;
  readonly entries: readonly RevokedCertificate[];
}

/** Stands for all certificates that issuers have signed for a name. */
export function nameEntry(name: string): string {
  return `@${name}`;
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
  readonly verifier: Verifier;
}

/** The newest list of each authority that an agent has seen. */
export class Revocations {
  readonly #trust: () => RevocationTrust;
  readonly #lists = new Map<NodeId, RevocationList & { readonly message: Uint8Array }>();
  readonly #revoked = new Map<string, number[]>();

  constructor(trust: () => RevocationTrust) {
    this.#trust = trust;
  }

  /** Whether the certificate was revoked at that time. Revocations before `since` do not count. */
  has(authority: NodeId, serial: string, at: number, since = 0): boolean {
    const times = this.#revoked.get(keyOf(authority, serial));
    return times?.some((revokedAt) => since <= revokedAt && revokedAt <= at) === true;
  }

  trusts(authority: NodeId): boolean {
    return this.#trust().roots.includes(authority);
  }

  /** The number of the newest list; 0 without one. */
  numberOf(authority: NodeId): number {
    return this.#lists.get(authority)?.number ?? 0;
  }

  all(): Iterable<RevocationList & { readonly message: Uint8Array }> {
    return this.#lists.values();
  }

  /**
   * Replaces an older list. Returns false if this one is not newer, or a string with the reason if
   * it is invalid.
   */
  take(message: Uint8Array): boolean | string {
    const { trustDomain, verifier } = this.#trust();
    const list = readRevocations(message);
    if (list === undefined) return "it is not a list of revoked certificates";
    const { authority } = list;
    if (list.trustDomain !== trustDomain || !this.trusts(authority)) {
      return `it is signed by ${authority} of "${list.trustDomain}", which is not trusted here`;
    }
    if (list.number <= this.numberOf(authority)) return false;
    if (!verifyEnvelope(message, authority, verifier)) return "its signature is forged";
    for (const { serial } of this.#lists.get(authority)?.entries ?? []) {
      this.#revoked.delete(keyOf(authority, serial));
    }
    for (const { serial, revokedAt } of list.entries) {
      const key = keyOf(authority, serial);
      this.#revoked.set(key, [...(this.#revoked.get(key) ?? []), revokedAt]);
    }
    this.#lists.set(authority, { ...list, message });
    return true;
  }
}

function keyOf(authority: NodeId, serial: string): string {
  return `${authority}/${serial}`;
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
