/** Chooses the certificates that a Gateway offers for a host. */
import { X509Certificate } from "node:crypto";
import type { TlsSecret } from "../policies/secrets.ts";

const parsed = new WeakMap<TlsSecret, X509Certificate>();

/**
 * For each type of key, the certificate that names the host most precisely; the handshake takes one
 * that the client supports. If none names the host, the first one and those that cover its names.
 */
export function certificatesFor(host: string, secrets: readonly TlsSecret[]): readonly TlsSecret[] {
  const [first] = secrets;
  if (first === undefined || secrets.length === 1) return secrets;
  const precision = (secret: TlsSecret) => {
    const named = host === "" ? undefined : read(secret).checkHost(host);
    return named === undefined ? 0 : named.startsWith("*") ? 1 : 2;
  };
  const naming = secrets.filter((secret) => precision(secret) > 0);
  const fitting =
    naming.length > 0
      ? naming.sort((one, other) => precision(other) - precision(one))
      : [
          ...secrets.filter((secret) => namesOf(secret) === namesOf(first)),
          ...secrets.filter((secret) => covers(secret, first)),
        ];
  const byType = Map.groupBy(fitting, (secret) => read(secret).publicKey.asymmetricKeyType);
  return [...byType.values()].map(([best]) => best as TlsSecret);
}

/** A client that supports both must not get a certificate that fails where the other would do. */
function covers(secret: TlsSecret, other: TlsSecret): boolean {
  const own = namesOf(secret).split(",");
  return namesOf(other)
    .split(",")
    .every((name) => own.includes(name) || own.includes(name.replace(/^DNS:[^.]+/, "DNS:*")));
}

function namesOf(secret: TlsSecret): string {
  const { subjectAltName, subject } = read(secret);
  return subjectAltName?.split(", ").sort().join() ?? subject;
}

function read(secret: TlsSecret): X509Certificate {
  const certificate = parsed.get(secret) ?? new X509Certificate(secret.cert);
  parsed.set(secret, certificate);
  return certificate;
}
