/** The certificate authorities that policies refer to. */
import type { PolicyDocument } from "../../core/policy.ts";
import type { AuthorityRef } from "./backend-tls.ts";
import type { PolicyIndex } from "./policy-index.ts";
import { groupOf } from "./references.ts";

const PEM = /-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]+-----END CERTIFICATE-----/;

export function isConfigMapRef(ref: {
  readonly group?: unknown;
  readonly kind?: unknown;
}): boolean {
  return groupOf(ref) === "" && (ref.kind ?? "ConfigMap") === "ConfigMap";
}

/** Returns undefined if it does not exist, or if the reference is to another kind. */
export function configMapOf(
  ref: AuthorityRef,
  namespace: string,
  index: PolicyIndex,
): PolicyDocument | undefined {
  return isConfigMapRef(ref) ? index.find("ConfigMap", namespace, ref.name) : undefined;
}

/** Returns the PEM in a ConfigMap's ca.crt, or undefined if there is none. */
export function authorityIn(
  configMap: Pick<PolicyDocument, "object"> | undefined,
): string | undefined {
  const data = configMap?.object["data"] as Readonly<Record<string, string>> | undefined;
  const certificate = data?.["ca.crt"];
  return certificate !== undefined && PEM.test(certificate) ? certificate : undefined;
}
