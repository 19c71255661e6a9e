/**
 * A host's request for a certificate, signed with the key to certify. It states no rights: those come
 * from whoever signs the certificate.
 */
import { isLabel } from "../names.ts";
import type { Signer, Verifier } from "../seams.ts";
import type { NodeId } from "../types.ts";
import { ENVELOPE_KINDS, openEnvelope, sealEnvelope, verifyEnvelope } from "./envelope.ts";
import { isBytes, isNodeId, isText } from "./fields.ts";

const REQUEST_VERSION = 1;
const PROOF_BYTES_MAX = 24 * 1024;

export interface CertificateRequest {
  readonly peer: NodeId;
  /** The name that the host would like. */
  readonly name: string;
  /** True if the host fails rather than take another name. */
  readonly isNameRequired: boolean;
  /** The attestor that understands the proof; "" in a request to the authority. */
  readonly method: string;
  readonly proof: Uint8Array;
}

export function signRequest(request: Omit<CertificateRequest, "peer">, host: Signer): Uint8Array {
  const fields = { ...request, version: REQUEST_VERSION, peer: host.id };
  return sealEnvelope(ENVELOPE_KINDS.request, fields, host);
}

/** A request that an operator takes to the authority. */
export function signOfflineRequest(name: string, host: Signer): Uint8Array {
  return signRequest({ name, isNameRequired: true, method: "", proof: new Uint8Array() }, host);
}

/** Returns undefined unless the bytes are a request that the key in it has signed. */
export function verifyRequest(
  bytes: Uint8Array,
  verifier: Verifier,
): CertificateRequest | undefined {
  const envelope = openEnvelope(bytes);
  if (envelope?.kind !== ENVELOPE_KINDS.request) return undefined;
  const { version, peer, name, isNameRequired, method, proof } = envelope.fields;
  if (version !== REQUEST_VERSION || !isNodeId(peer)) return undefined;
  if (typeof name !== "string" || !isLabel(name)) return undefined;
  if (!isText(method, 63) || !isBytes(proof, PROOF_BYTES_MAX)) return undefined;
  if (!verifyEnvelope(bytes, peer, verifier)) return undefined;
  return { peer, name, isNameRequired: isNameRequired === true, method, proof };
}
