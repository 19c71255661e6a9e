/** An identity file read without an agent's configuration and state. */
import { GrapevineError } from "../../../core/errors.ts";
import { checkCertificate } from "../../../core/trust/certificate.ts";
import type { WallMillis } from "../../../core/types.ts";
import { readBundle } from "../../../transport/identity/bundle.ts";
import {
  identityOf,
  type LoadedIdentity,
  refuseDevelopmentRoot,
} from "../../../transport/identity/node-identity.ts";
import { KeyVerifier } from "../../../transport/identity/signing.ts";

/**
 * Loads an identity file. Throws `identity_missing`, `identity_invalid` (also if it trusts the
 * development authority), or `certificate_rejected` if its certificate has expired or is not signed
 * by its roots.
 */
export function loadIdentity(path: string): LoadedIdentity {
  const bundle = readBundle(path);
  const { signer, certificate, trustDomain, roots } = bundle;
  refuseDevelopmentRoot(path, roots);
  const verdict = checkCertificate(certificate, {
    peer: signer.id,
    trustDomain,
    roots,
    verifier: new KeyVerifier(),
    wall: Date.now() as WallMillis,
  });
  if (!verdict.ok) throw new GrapevineError("certificate_rejected", `${path}: ${verdict.reason}`);
  return { identity: identityOf(bundle), warnings: bundle.warnings };
}
