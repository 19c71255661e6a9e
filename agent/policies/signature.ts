/** Who signed a version of a policy, and when. */
import { readCertificate } from "../../core/trust/certificate.ts";
import { formatUtc } from "../../core/trust/utc.ts";
import type { PolicyStatement } from "../../membership/policies/statement.ts";
import type { PolicySignature } from "../../observe/contract.ts";

/** Whether a certificate is revoked now. */
export type IsRevoked = (certificate: Uint8Array) => boolean;

export function signatureOf(statement: PolicyStatement, isRevoked: IsRevoked): PolicySignature {
  const { revision, hash, signedAt, acceptedAt, certificate, acceptorCertificate } = statement;
  return {
    revision,
    hash,
    signer: signerOf(statement),
    signedAt: formatUtc(signedAt),
    signerRevoked: isRevoked(certificate),
    acceptedBy: readCertificate(acceptorCertificate)?.name ?? statement.acceptedBy,
    acceptedAt: formatUtc(acceptedAt),
  };
}

export function signerOf({ certificate, signer }: PolicyStatement): string {
  return readCertificate(certificate)?.name ?? signer;
}
