/**
 * The files that travel between hosts and the authority: a request, and certificates with the roots that
 * they need. Neither is secret. Names in them are for people; only what is signed counts.
 */
import { existsSync } from "node:fs";
import { assert } from "../../core/assert.ts";
import { wouldOverwrite } from "../../core/errors.ts";
import { readCertificate } from "../../core/trust/certificate.ts";
import { isNodeId, isRecord, isTrustDomain } from "../../core/trust/fields.ts";
import { readIssuer } from "../../core/trust/issuer.ts";
import { isListOf } from "../../core/trust/patterns.ts";
import { type CertificateRequest, verifyRequest } from "../../core/trust/request.ts";
import { ROOTS_MAX, readHistory } from "../../core/trust/roots.ts";
import type { NodeId } from "../../core/types.ts";
import {
  base64Field,
  base64List,
  invalid,
  kindOf,
  readDocument,
  readSecretFile,
  toBase64,
  writeDocument,
} from "./files.ts";
import { KeyVerifier } from "./signing.ts";

const REQUEST_REMEDY = 'create one on the host with "grapevine identity request"';
const REMEDY = 'give a file of "grapevine ca sign", "ca renew", "ca rotate" or "identity export"';

export interface CertificateFile {
  readonly trustDomain: string;
  readonly roots: readonly NodeId[];
  /** Of the authorities that have rotated their root. */
  readonly histories: readonly Uint8Array[];
  /** Of nodes and of issuers. */
  readonly certificates: readonly Uint8Array[];
  /** In an export: the signed lists of revoked certificates that are in force. */
  readonly revocations?: readonly Uint8Array[];
}

/** Throws `conflict` if the path has a file of another kind, such as an identity with its key. */
export function refuseOverwriting(path: string, kind: "request" | "certificates"): void {
  if (!existsSync(path) || kindOf(readSecretFile(path, "choose another --output").bytes) === kind)
    return;
  throw wouldOverwrite(path);
}

/** Returns what the signed request says. */
export function writeRequestFile(path: string, bytes: Uint8Array): CertificateRequest {
  const request = verifyRequest(bytes, new KeyVerifier());
  assert(request !== undefined, "a host signs a valid request");
  writeDocument(path, "request", {
    name: request.name,
    id: request.peer,
    request: toBase64(bytes),
  });
  return request;
}

/** Throws `identity_missing` or `identity_invalid`. */
export function readRequestFile(path: string): CertificateRequest {
  const document = readDocument(path, "request", REQUEST_REMEDY);
  const bytes = base64Field(document["request"]);
  const request = bytes && verifyRequest(bytes, new KeyVerifier());
  if (
    request !== undefined &&
    request.name === document["name"] &&
    request.peer === document["id"]
  ) {
    return request;
  }
  throw invalid(path, "it was changed after the host signed it", REQUEST_REMEDY);
}

export function writeCertificateFile(path: string, file: CertificateFile): void {
  const { trustDomain, roots } = file;
  const certificates = file.certificates.map((bytes) => {
    const node = readCertificate(bytes);
    const kind = node === undefined ? "issuer" : "node";
    return { name: (node ?? readIssuer(bytes))?.name, kind, certificate: toBase64(bytes) };
  });
  const histories = file.histories.map(toBase64);
  const revocations = file.revocations?.map(toBase64) ?? [];
  const fields = { trustDomain, roots, histories, certificates };
  writeDocument(path, "certificates", {
    ...fields,
    ...(revocations.length > 0 && { revocations }),
  });
}

/** Verifies no signature. Throws `identity_missing` or `identity_invalid`. */
export function readCertificateFile(path: string): CertificateFile {
  const document = readDocument(path, "certificates", REMEDY);
  const { trustDomain, roots, certificates: rows } = document;
  const histories = base64List(document["histories"]);
  if (!isTrustDomain(trustDomain) || !isListOf(roots, isNodeId, ROOTS_MAX)) {
    throw invalid(path, "its trust domain or its roots are malformed", REMEDY);
  }
  if (histories?.every((bytes) => readHistory(bytes) !== undefined) !== true) {
    throw invalid(path, "its list of roots is malformed", REMEDY);
  }
  if (!Array.isArray(rows)) throw invalid(path, "it has no list of certificates", REMEDY);
  const certificates = rows.map((row: unknown, at) => {
    const bytes = isRecord(row) ? base64Field(row["certificate"]) : undefined;
    if (bytes !== undefined && (readCertificate(bytes) ?? readIssuer(bytes))) return bytes;
    throw invalid(path, `its certificate number ${at + 1} is malformed`, REMEDY);
  });
  const revocations = base64List(document["revocations"] ?? []);
  if (revocations === undefined) throw invalid(path, "its revocations are malformed", REMEDY);
  return { trustDomain, roots, histories, certificates, revocations };
}
