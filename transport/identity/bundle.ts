/**
 * The identity file of a node: a JSON document with its private key, certificate and trusted roots,
 * written by `grapevine ca issue` and read by `grapevine agent --identity`.
 */
import { readCertificate } from "../../core/trust/certificate.ts";
import { isNodeId, isTrustDomain } from "../../core/trust/fields.ts";
import { ROOTS_MAX } from "../../core/trust/roots.ts";
import type { NodeId } from "../../core/types.ts";
import {
  base64Field,
  FILE_VERSION,
  invalid,
  parseIdentityFile,
  readSecretFile,
  toBase64,
} from "./files.ts";
import { KeySigner, SEED_BYTES } from "./signing.ts";

const REMEDY = 'issue a new one with "grapevine ca issue"';

export interface Bundle {
  readonly trustDomain: string;
  /** Ed25519 seed, 32 bytes. Secret. */
  readonly seed: Uint8Array;
  readonly certificate: Uint8Array;
  readonly roots: readonly NodeId[];
}

export interface LoadedBundle extends Bundle {
  readonly signer: KeySigner;
  readonly warnings: readonly string[];
}

export function formatBundle(bundle: Bundle): string {
  const { trustDomain, roots, certificate, seed } = bundle;
  const document = {
    grapevine: "identity",
    version: FILE_VERSION,
    name: readCertificate(certificate)?.name ?? "",
    trustDomain,
    roots,
    certificate: toBase64(certificate),
    privateKey: toBase64(seed),
  };
  return `${JSON.stringify(document, null, 2)}\n`;
}

/**
 * Reads a bundle and checks that its parts match, but not whether the certificate is currently
 * valid. Throws `identity_missing` or `identity_invalid`.
 */
export function readBundle(path: string): LoadedBundle {
  const { bytes, warning } = readSecretFile(path, REMEDY);
  const document = parseIdentityFile(path, bytes, "identity", REMEDY);
  const { trustDomain, roots } = document;
  const certificate = base64Field(document["certificate"]);
  const seed = base64Field(document["privateKey"]);
  if (seed?.length !== SEED_BYTES) throw invalid(path, "its private key is malformed", REMEDY);
  const read = certificate === undefined ? undefined : readCertificate(certificate);
  if (certificate === undefined || read === undefined) {
    throw invalid(path, "its certificate is malformed", REMEDY);
  }
  if (!isTrustDomain(trustDomain)) throw invalid(path, "its trust domain is malformed", REMEDY);
  if (!Array.isArray(roots) || roots.length === 0 || roots.length > ROOTS_MAX) {
    throw invalid(path, "it has no roots, or too many", REMEDY);
  }
  if (!roots.every(isNodeId)) throw invalid(path, "one of its roots is malformed", REMEDY);
  const signer = new KeySigner(seed);
  if (read.peer !== signer.id) {
    throw invalid(path, `its certificate of "${read.name}" is for another key`, REMEDY);
  }
  if (read.trustDomain !== trustDomain) {
    const why = `its certificate is for trust domain "${read.trustDomain}", the file for "${trustDomain}"`;
    throw invalid(path, why, REMEDY);
  }
  const warnings = warning === undefined ? [] : [warning];
  return { trustDomain, seed, certificate, roots, signer, warnings };
}
