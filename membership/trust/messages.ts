/**
 * The exchange that needs no certificate: one question and one answer on the control port. The channel is
 * not trusted. Whatever matters in an answer is signed, and a request is sealed for its issuer.
 *
 *   hello     which roots, issuers and certificates are there for this key?
 *   request   a signed request for a certificate, with a proof
 *   trial     the same, but the issuer only says what it would do. Earlier releases call it malformed.
 */
import { decode, encode } from "../../core/codec.ts";
import type { Signer, Verifier } from "../../core/seams.ts";
import {
  ENVELOPE_KINDS,
  openEnvelope,
  sealEnvelope,
  verifyEnvelope,
} from "../../core/trust/envelope.ts";
import { isNodeId, isRecord, isText } from "../../core/trust/fields.ts";
import { isListOf } from "../../core/trust/patterns.ts";
import { sha256, toHex } from "../../core/trust/sha256.ts";
import type { NodeId } from "../../core/types.ts";

export const LISTED_ISSUERS_MAX = 16;
const STATEMENTS_MAX = 32;
const REASON_CHARS_MAX = 1_024;

/** `mesh` is the trust domain, with the cluster if one is named. */
export type Question =
  | { readonly kind: "hello"; readonly mesh: string; readonly peer: NodeId }
  | { readonly kind: "request" | "trial"; readonly mesh: string; readonly sealed: Uint8Array };

export interface ListedIssuer {
  readonly certificate: Uint8Array;
  /** HOST:PORT; "" for the agent that answers. */
  readonly address: string;
}

export type Answer =
  | {
      readonly kind: "hello";
      /** Histories of roots, then certificates. */
      readonly statements: readonly Uint8Array[];
      readonly issuers: readonly ListedIssuer[];
    }
  | { readonly kind: "certificate"; readonly bytes: Uint8Array }
  | { readonly kind: "refusal"; readonly bytes: Uint8Array }
  /** Not signed, so it never makes a host give up. */
  | { readonly kind: "error"; readonly reason: string };

const REFUSAL_CODES = ["invalid", "declined", "taken", "busy", "trial"] as const;

/**
 * "invalid": no issuer will accept the proof. "declined": this issuer will not, but another may.
 * "taken": a member has the name for now. "busy": try again, or another issuer.
 * "trial": nothing is wrong, but the request was only a trial.
 */
export interface Refusal {
  readonly code: (typeof REFUSAL_CODES)[number];
  readonly reason: string;
}

export function encodeMessage(message: Question | Answer): Uint8Array {
  return new Uint8Array(encode(message));
}

export function readQuestion(bytes: Uint8Array): Question | undefined {
  const fields = decode(bytes);
  if (!isRecord(fields)) return undefined;
  const { kind, mesh, peer, sealed } = fields;
  if (!isText(mesh, 320)) return undefined;
  if (kind === "hello" && isNodeId(peer)) return { kind, mesh, peer };
  return (kind === "request" || kind === "trial") && isBinary(sealed)
    ? { kind, mesh, sealed }
    : undefined;
}

export function readAnswer(message: Uint8Array): Answer {
  const fields = decode(message);
  const { kind, statements, issuers, bytes, reason } = isRecord(fields) ? fields : ({} as never);
  if (kind === "hello" && isListOf(statements, isBinary, STATEMENTS_MAX)) {
    if (isListOf(issuers, isListed, LISTED_ISSUERS_MAX)) return { kind, statements, issuers };
  }
  if ((kind === "certificate" || kind === "refusal") && isBinary(bytes)) return { kind, bytes };
  const isError = kind === "error" && isText(reason, REASON_CHARS_MAX);
  return { kind: "error", reason: isError ? reason : "its answer is malformed" };
}

/** The signature covers the request, so that a refusal cannot be replayed to another. */
export function signRefusal(refusal: Refusal, sealed: Uint8Array, issuer: Signer): Answer {
  const reason = refusal.reason.slice(0, REASON_CHARS_MAX);
  const fields = { code: refusal.code, reason, request: toHex(sha256(sealed)) };
  return { kind: "refusal", bytes: sealEnvelope(ENVELOPE_KINDS.refusal, fields, issuer) };
}

export function verifyRefusal(
  bytes: Uint8Array,
  sealed: Uint8Array,
  issuer: NodeId,
  verifier: Verifier,
): Refusal | undefined {
  const envelope = openEnvelope(bytes);
  if (envelope?.kind !== ENVELOPE_KINDS.refusal) return undefined;
  const { code, reason, request } = envelope.fields;
  if (request !== toHex(sha256(sealed)) || !isText(reason, REASON_CHARS_MAX)) return undefined;
  if (!verifyEnvelope(bytes, issuer, verifier)) return undefined;
  return { code: REFUSAL_CODES.find((known) => known === code) ?? "busy", reason };
}

export function isBinary(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array;
}

function isListed(value: unknown): value is ListedIssuer {
  return isRecord(value) && isBinary(value["certificate"]) && isText(value["address"], 260);
}
