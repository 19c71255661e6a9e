/**
 * An invite: the authority's permission for a new host to get a certificate from an issuer. It names a
 * key of its own, whose private half is the secret of the invite. A host proves that it has the secret
 * by signing its own key with it, so not even the issuer learns the secret.
 */
import type { Signer, Verifier } from "../seams.ts";
import type { NodeId } from "../types.ts";
import { ENVELOPE_KINDS, openEnvelope, sealEnvelope, verifyEnvelope } from "./envelope.ts";
import { isNodeId, isPlace, isSerial, isText, isTime, isTrustDomain } from "./fields.ts";
import { isListOf, isNamePattern, type Rights, readRights } from "./patterns.ts";
import { ROOTS_MAX } from "./roots.ts";

const INVITE_BYTES_MAX = 8 * 1024;
export const INVITE_ADDRESSES_MAX = 16;
const INVITE_PATTERNS_MAX = 64;
const INVITE_VERSION = 1;

export interface Invite extends Rights {
  readonly trustDomain: string;
  readonly authority: NodeId;
  readonly serial: string;
  /** The public half of the secret. */
  readonly key: NodeId;
  /** HOST:PORT of members, which know the issuers and become the host's seeds. */
  readonly addresses: readonly string[];
  readonly roots: readonly NodeId[];
  /** A name, or a pattern for the names that hosts may choose. */
  readonly names: string;
  readonly zone: string;
  readonly region: string;
  /** Unix milliseconds. */
  readonly notBefore: number;
  readonly notAfter: number;
  /** Set if it can be used once: the only issuer that accepts it. */
  readonly issuer?: NodeId | undefined;
}

/** Returns undefined if the fields are invalid or too large. */
export function signInvite(
  { issuer, ...fields }: Omit<Invite, "authority">,
  authority: Signer,
): Uint8Array | undefined {
  const all = { ...fields, version: INVITE_VERSION, authority: authority.id };
  const bytes = sealEnvelope(ENVELOPE_KINDS.invite, issuer ? { ...all, issuer } : all, authority);
  return readInvite(bytes) && bytes;
}

/** Decodes without verifying. Returns undefined if the bytes are not an invite. */
export function readInvite(bytes: Uint8Array): Invite | undefined {
  const envelope = bytes.length > INVITE_BYTES_MAX ? undefined : openEnvelope(bytes);
  if (envelope?.kind !== ENVELOPE_KINDS.invite) return undefined;
  const { version, trustDomain, authority, serial, key, addresses, roots } = envelope.fields;
  const { names, zone, region, notBefore, notAfter, issuer } = envelope.fields;
  const rights = readRights(envelope.fields, INVITE_PATTERNS_MAX);
  if (version !== INVITE_VERSION || rights === undefined) return undefined;
  if (!isTrustDomain(trustDomain) || !isNodeId(authority) || !isNodeId(key)) return undefined;
  if (!isSerial(serial) || !isTime(notBefore) || !isTime(notAfter)) return undefined;
  if (!isListOf(addresses, isAddress, INVITE_ADDRESSES_MAX)) return undefined;
  if (!isListOf(roots, isNodeId, ROOTS_MAX)) return undefined;
  if (!isNamePattern(names) || !isPlace(zone) || !isPlace(region)) return undefined;
  if (issuer !== undefined && !isNodeId(issuer)) return undefined;
  const grant = { ...rights, names, zone, region, notBefore, notAfter, issuer };
  return { trustDomain, authority, serial, key, addresses, roots, ...grant };
}

/** Shows that the host with the key `peer` has the secret. It is of no use to another key. */
export function proveInvite(invite: Uint8Array, secret: Signer, peer: NodeId): Uint8Array {
  return sealEnvelope(ENVELOPE_KINDS.inviteProof, { invite, peer }, secret);
}

/**
 * Returns the invite of a proof by `peer`, if the authority that it names has signed it. Whether that
 * authority is trusted, and the invite still valid, remains to be checked.
 */
export function verifyInviteProof(
  proof: Uint8Array,
  peer: NodeId,
  verifier: Verifier,
): Invite | undefined {
  const envelope = openEnvelope(proof);
  if (envelope?.kind !== ENVELOPE_KINDS.inviteProof) return undefined;
  const bytes = envelope.fields["invite"];
  if (!(bytes instanceof Uint8Array) || envelope.fields["peer"] !== peer) return undefined;
  const invite = readInvite(bytes);
  if (invite === undefined || !verifyEnvelope(proof, invite.key, verifier)) return undefined;
  return verifyEnvelope(bytes, invite.authority, verifier) ? invite : undefined;
}

function isAddress(value: unknown): value is string {
  return isText(value, 260);
}
