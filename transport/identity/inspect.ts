/** Reads identity files for display. Private keys never leave this module. */

import { statSync } from "node:fs";
import { join } from "node:path";
import { GrapevineError } from "../../core/errors.ts";
import { decodeFileText } from "../../core/file-text.ts";
import { type Certificate, readCertificate } from "../../core/trust/certificate.ts";
import type { Invite } from "../../core/trust/invite.ts";
import { type IssuerCertificate, readIssuer } from "../../core/trust/issuer.ts";
import { AUTHORITY_FILE } from "./authority.ts";
import { readBundle } from "./bundle.ts";
import { readCertificateFile } from "./certificate-file.ts";
import { invalid, kindOf, parseIdentityFile, readSecretFile } from "./files.ts";
import { withoutNoise } from "./invite-form.ts";
import { loadInvite } from "./invite-text.ts";
import { isSealed } from "./sealed-key.ts";

const REMEDY = "specify an identity, certificates, an invite, or the directory of an authority";

export type Inspection =
  | {
      readonly kind: "identity";
      readonly id: string;
      readonly trustDomain: string;
      readonly roots: readonly string[];
      readonly certificate: Certificate;
      readonly warnings: readonly string[];
    }
  | { readonly kind: "certificate"; readonly certificate: Certificate }
  | { readonly kind: "invite"; readonly invite: Invite }
  | {
      readonly kind: "certificates";
      readonly roots: readonly string[];
      readonly certificates: readonly (Certificate | IssuerCertificate)[];
    }
  | {
      readonly kind: "authority";
      readonly id: string;
      readonly trustDomain: string;
      readonly createdAt: string;
      readonly encrypted: boolean;
      readonly warnings: readonly string[];
    };

/** Reads an identity, certificates, an invite, or an authority's file or directory. */
export function inspectFile(path: string): Inspection {
  const file = isFolder(path) ? join(path, AUTHORITY_FILE) : path;
  const { bytes, warning } = readSecretFile(file, REMEDY);
  const bare = readCertificate(bytes);
  if (bare !== undefined) return { kind: "certificate", certificate: bare };
  if (kindOf(bytes) === "certificates") {
    const { roots, certificates } = readCertificateFile(file);
    const read = certificates.flatMap((each) => readCertificate(each) ?? readIssuer(each) ?? []);
    return { kind: "certificates", roots, certificates: read };
  }
  if (withoutNoise(decodeFileText(bytes)).startsWith("grapevine-invite-")) {
    return { kind: "invite", invite: loadInvite(file).invite };
  }
  if (kindOf(bytes) === "identity") {
    const { signer, trustDomain, roots, certificate, warnings } = readBundle(file);
    const read = readCertificate(certificate);
    if (read === undefined) throw invalid(file, "its certificate is malformed", REMEDY);
    return { kind: "identity", id: signer.id, trustDomain, roots, certificate: read, warnings };
  }
  const kind = kindOf(bytes);
  if (typeof kind === "string" && kind !== "authority") {
    throw invalid(file, `its field "grapevine" is ${JSON.stringify(kind.slice(0, 32))}`, REMEDY);
  }
  const document = parseIdentityFile(file, bytes, "authority", REMEDY);
  return {
    kind: "authority",
    id: String(document["id"]),
    trustDomain: String(document["trustDomain"]),
    createdAt: String(document["createdAt"]),
    encrypted: isSealed(document["key"]),
    warnings: warning === undefined ? [] : [warning],
  };
}

function isFolder(path: string): boolean {
  try {
    return statSync(path).isDirectory();
  } catch (cause) {
    throw new GrapevineError("identity_missing", `${path} does not exist; ${REMEDY}`, { cause });
  }
}
