/**
 * Revokes certificates of an offline authority. Its directory holds the newest signed list, which is
 * then given to any agent of the mesh. The list is not secret.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { GrapevineError } from "../../core/errors.ts";
import {
  REVOCATIONS_MAX,
  type RevocationList,
  type RevokedCertificate,
  readRevocations,
  signRevocations,
} from "../../core/trust/revocations.ts";
import { openAuthority } from "./authority.ts";
import {
  base64Field,
  FILE_VERSION,
  invalid,
  message,
  parseIdentityFile,
  readSecretFile,
  toBase64,
  writeSecretFile,
} from "./files.ts";
import { type IssuedCertificate, readIssued, recordSigning } from "./ledger.ts";

const LIST_FILE = "revocations.json";
const REMEDY = 'create one with "grapevine ca revoke"';

export interface RevokeRequest {
  /** The authority's directory. */
  readonly dir: string;
  readonly passphrase: string | undefined;
  /** All certificates of the node that are still valid, or a single one. */
  readonly target: { readonly name: string } | { readonly serial: string };
}

/** Adds to the authority's list. Throws `not_found`, and the errors of openAuthority. */
export function revokeCertificates({ dir, passphrase, target }: RevokeRequest): {
  /** The signed list. */
  readonly path: string;
  readonly revoked: readonly IssuedCertificate[];
} {
  const { trustDomain, signer } = openAuthority(dir, passphrase);
  const path = join(dir, LIST_FILE);
  const previous = readAuthorityRevocations(dir);
  const now = Date.now();
  const kept = (previous?.entries ?? []).filter(({ notAfter }) => notAfter > now);
  const known = new Set(kept.map(({ serial }) => serial));
  const [field, value] = Object.entries(target)[0] as ["name" | "serial", string];
  const revoked = readIssued(dir).filter(
    (issued) => issued[field] === value && issued.notAfter > now && !known.has(issued.serial),
  );
  if (revoked.length === 0) {
    throw new GrapevineError(
      "not_found",
      `${dir} has issued no certificate with the ${field} "${value}" that is still valid and not ` +
        "revoked",
    );
  }
  const entries: readonly RevokedCertificate[] = [
    ...kept,
    ...revoked.map(({ serial, notAfter }) => ({ serial, revokedAt: now, notAfter })),
  ];
  if (entries.length > REVOCATIONS_MAX) {
    throw new GrapevineError(
      "invalid_argument",
      `the list would have ${entries.length} certificates, more than ${REVOCATIONS_MAX}; replace ` +
        "the authority instead",
    );
  }
  // Also greater if the file of the last list was lost.
  const number = Math.max(now, (previous?.number ?? 0) + 1);
  const list = signRevocations({ trustDomain, number, entries }, signer);
  const document = { grapevine: "revocations", version: FILE_VERSION, list: toBase64(list) };
  recordSigning(dir, previous, { number, entries });
  try {
    writeSecretFile(path, `${JSON.stringify(document, null, 2)}\n`);
  } catch (cause) {
    throw new GrapevineError("data_dir_invalid", `cannot write ${path}: ${message(cause)}`, {
      cause,
    });
  }
  return { path, revoked };
}

/** The newest list of the authority in `dir`; undefined if it has revoked nothing. */
export function readAuthorityRevocations(dir: string): RevocationList | undefined {
  const path = join(dir, LIST_FILE);
  return existsSync(path) ? readRevocations(readRevocationFile(path)) : undefined;
}

/** The signed list in a file of revokeCertificates. Throws `identity_missing` or `identity_invalid`. */
export function readRevocationFile(path: string): Uint8Array {
  const { bytes } = readSecretFile(path, REMEDY);
  const list = base64Field(parseIdentityFile(path, bytes, "revocations", REMEDY)["list"]);
  if (list !== undefined && readRevocations(list) !== undefined) return list;
  throw invalid(path, "its list is malformed", REMEDY);
}
