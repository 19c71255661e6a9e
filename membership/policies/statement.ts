/**
 * One version of a policy object: signed by the operator who applied it, and wrapped in a receipt
 * by the agent that accepted it. The receipt fixes the time. A key whose certificate has expired
 * can thus sign nothing that any agent accepts, but what it signed before stays in force. A
 * statement lists the versions that it replaces, which makes concurrent edits detectable.
 */
import { DOCUMENT_BYTES_MAX } from "../../core/limits.ts";
import type { PolicyKey, PolicyObject } from "../../core/policy.ts";
import type { Signer, Verifier } from "../../core/seams.ts";
import { CERTIFICATE_BYTES_MAX, readCertificate } from "../../core/trust/certificate.ts";
import {
  ENVELOPE_KINDS,
  openEnvelope,
  sealEnvelope,
  verifyEnvelope,
} from "../../core/trust/envelope.ts";
import { isBytes, isNodeId, isRecord, isWhole } from "../../core/trust/fields.ts";
import type { NodeId, WallMillis } from "../../core/types.ts";
import { messageHash, type OwnerCheck } from "../directory/document-codec.ts";

/** Replaced versions listed in a statement; older ones are recognized by their revision. */
export const ANCESTORS_MAX = 64;

const FORMAT_VERSION = 1;
const REVISION_MAX = 2 ** 48;
const UNIX_MS_MAX = 253_402_300_799_999;
/** Maximum size that the receipt adds to the signed statement. */
const RECEIPT_BYTES_MAX = CERTIFICATE_BYTES_MAX + 1024;
const GROUP = /^[a-z0-9.-]{0,253}$/;
const KIND = /^[A-Za-z][A-Za-z0-9]{0,62}$/;
const NAMESPACE = /^[a-z0-9-]{0,63}$/;
const NAME = /^[a-z0-9](?:[a-z0-9.:-]{0,251}[a-z0-9])?$/;
const HASH = /^[0-9a-f]{32}$/;

/** The part that an operator signs. */
export interface PolicyDraft extends PolicyKey {
  readonly revision: number;
  /** Hashes of the replaced versions, newest first. */
  readonly basis: readonly string[];
  readonly createdAt: WallMillis;
  readonly generation: number;
  readonly signedAt: number;
  /** Null if the object is deleted. */
  readonly object: PolicyObject | null;
}

export interface PolicyStatement extends PolicyDraft {
  /** Hash of the signed statement, without the receipt. */
  readonly hash: string;
  readonly signer: NodeId;
  readonly certificate: Uint8Array;
  readonly acceptedBy: NodeId;
  readonly acceptedAt: WallMillis;
  readonly acceptorCertificate: Uint8Array;
  /** The exact bytes that the operator signed. */
  readonly signed: Uint8Array;
  readonly message: Uint8Array;
}

/**
 * Creates the version that replaces all `versions` of an object (the one in force comes first);
 * undefined if nothing would change, unless `isSignedAnew`.
 */
export function nextVersion(
  versions: readonly SignedPolicy[],
  key: PolicyKey,
  object: PolicyObject | null,
  now: WallMillis,
  isSignedAnew = false,
): PolicyDraft | undefined {
  const [current] = versions;
  const previous = current?.object ?? null;
  const isNeeded = versions.length > 1 || (isSignedAnew && object !== null);
  if (!isNeeded && isSame(previous, object)) return undefined;
  const { group, kind, namespace, name } = key;
  const hashes = versions.map(({ hash }) => hash);
  const older = versions.flatMap(({ basis }) => basis);
  const isOther = previous === null || !isSame(withoutMetadata(previous), withoutMetadata(object));
  return {
    group,
    kind,
    namespace,
    name,
    revision: Math.max(0, ...versions.map(({ revision }) => revision)) + 1,
    basis: [...new Set([...hashes, ...older])].slice(0, ANCESTORS_MAX),
    createdAt: previous === null ? now : (current?.createdAt ?? now),
    generation: (previous === null ? 0 : (current?.generation ?? 0)) + (isOther ? 1 : 0),
    signedAt: now,
    object,
  };
}

export function signPolicy(
  draft: PolicyDraft,
  certificate: Uint8Array,
  signer: Signer,
): Uint8Array {
  const fields = { v: FORMAT_VERSION, ...draft, signer: signer.id, certificate };
  return sealEnvelope(ENVELOPE_KINDS.policy, fields, signer);
}

/** Wraps a signed statement in this agent's receipt. */
export function acceptPolicy(
  signed: Uint8Array,
  now: WallMillis,
  certificate: Uint8Array,
  agent: Signer,
): Uint8Array {
  const fields = { v: FORMAT_VERSION, signed, acceptedAt: now, agent: agent.id, certificate };
  return sealEnvelope(ENVELOPE_KINDS.receipt, fields, agent);
}

/**
 * Parses a statement and checks every field, but verifies no signatures; returns the reason if it
 * is invalid.
 */
export function readPolicy(message: Uint8Array): PolicyStatement | string {
  if (message.length > DOCUMENT_BYTES_MAX + RECEIPT_BYTES_MAX) return TOO_LARGE;
  const receipt = openEnvelope(message);
  if (receipt?.kind !== ENVELOPE_KINDS.receipt) return "not a policy";
  const { signed, acceptedAt, agent, certificate: acceptorCertificate } = receipt.fields;
  if (!isBytes(signed, DOCUMENT_BYTES_MAX)) return TOO_LARGE;
  if (!isWhole(acceptedAt, UNIX_MS_MAX) || !isNodeId(agent)) return "malformed receipt";
  if (!isBytes(acceptorCertificate, CERTIFICATE_BYTES_MAX)) return "malformed receipt";
  const statement = readSigned(signed);
  if (typeof statement === "string") return statement;
  return {
    ...statement,
    acceptedBy: agent,
    acceptedAt: acceptedAt as WallMillis,
    acceptorCertificate,
    message,
  };
}

const keptStatements = new WeakMap<Uint8Array, PolicyStatement | string>();

/** Like readPolicy, for bytes that never change. All who keep them share one statement. */
export function readKeptPolicy(message: Uint8Array): PolicyStatement | string {
  const statement = keptStatements.get(message) ?? readPolicy(message);
  keptStatements.set(message, statement);
  return statement;
}

const TOO_LARGE = `larger than ${DOCUMENT_BYTES_MAX} bytes; split the object`;

/** A statement signed by an operator, before an agent accepts it. */
export type SignedPolicy = Omit<
  PolicyStatement,
  "acceptedBy" | "acceptedAt" | "acceptorCertificate" | "message"
>;

/** Like readPolicy, for a statement without a receipt. */
export function readSigned(signed: Uint8Array): SignedPolicy | string {
  if (signed.length > DOCUMENT_BYTES_MAX) return TOO_LARGE;
  const envelope = openEnvelope(signed);
  if (envelope?.kind !== ENVELOPE_KINDS.policy) return "not a signed policy";
  const { v, group, kind, namespace, name, object } = envelope.fields;
  const { revision, basis, createdAt, generation, signedAt, signer, certificate } = envelope.fields;
  if (!isWhole(v, 255) || v < FORMAT_VERSION) return "unknown format version";
  const names = [
    [group, GROUP],
    [kind, KIND],
    [namespace, NAMESPACE],
    [name, NAME],
  ] as const;
  if (!names.every(([value, form]) => typeof value === "string" && form.test(value))) {
    return "malformed object name";
  }
  if (!isWhole(revision, REVISION_MAX) || !isWhole(generation, REVISION_MAX)) {
    return "malformed revision";
  }
  if (!isWhole(createdAt, UNIX_MS_MAX) || !isWhole(signedAt, UNIX_MS_MAX)) return "malformed time";
  if (!isHashes(basis)) return "malformed basis";
  if (!isNodeId(signer) || !isBytes(certificate, CERTIFICATE_BYTES_MAX)) return "malformed signer";
  if (object !== null && !isRecord(object)) return "the object is not a map";
  return {
    group: group as string,
    kind: kind as string,
    namespace: namespace as string,
    name: name as string,
    revision,
    basis,
    createdAt: createdAt as WallMillis,
    generation,
    signedAt,
    signer,
    certificate,
    object,
    hash: messageHash(signed),
    signed,
  };
}

/**
 * Verifies the signatures and certificates of a statement; returns the reason if they are invalid.
 */
export function validatePolicy(
  statement: PolicyStatement,
  verifier: Verifier,
  check: OwnerCheck,
): string | undefined {
  const { signed, signer, message, acceptedBy, acceptedAt, acceptorCertificate } = statement;
  if (!verifyEnvelope(signed, signer, verifier)) return "not signed by the operator it names";
  if (!verifyEnvelope(message, acceptedBy, verifier))
    return "the receipt is not signed by the agent it names";
  const problem = validateSigner(statement, check, acceptedAt);
  if (problem !== undefined || acceptedBy === signer) return problem;
  const verdict = check(acceptedBy, acceptorCertificate, acceptedAt);
  return verdict.ok ? undefined : (verdict.reason ?? "the agent's certificate is not acceptable");
}

/**
 * Checks that the signer's certificate was valid at that time and permits policies for the object.
 */
export function validateSigner(
  { signer, certificate, kind, namespace, name }: SignedPolicy,
  check: OwnerCheck,
  at: WallMillis,
): string | undefined {
  const verdict = check(signer, certificate, at);
  if (!verdict.ok) return verdict.reason ?? "the signer's certificate is not acceptable";
  // Policies for a namespace require permission for its contents.
  const scope = kind === "Namespace" ? name : namespace;
  if (verdict.mayDecide?.(scope, name) === true) return undefined;
  const { name: holder = "the signer", policies = [] } = readCertificate(certificate) ?? {};
  const permitted = policies.join(", ") || "nothing";
  return `the certificate of ${holder} permits policies for ${permitted}, not for ${scope}/${name}`;
}

function isHashes(value: unknown): value is string[] {
  return (
    Array.isArray(value) &&
    value.length <= ANCESTORS_MAX &&
    value.every((hash) => typeof hash === "string" && HASH.test(hash))
  );
}

function withoutMetadata(object: PolicyObject | null): PolicyObject | null {
  if (object === null) return null;
  const { metadata: _, ...rest } = object;
  return rest;
}

/** Deep equality of plain data, regardless of key order. */
function isSame(one: unknown, other: unknown): boolean {
  if (Array.isArray(one) && Array.isArray(other)) {
    return one.length === other.length && one.every((item, at) => isSame(item, other[at]));
  }
  if (!isRecord(one) || !isRecord(other)) return one === other;
  const keys = Object.keys(one);
  return (
    keys.length === Object.keys(other).length &&
    keys.every((key) => Object.hasOwn(other, key) && isSame(one[key], other[key]))
  );
}
