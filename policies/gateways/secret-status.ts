/** Whether Gateways can use a Secret. */
import type { PolicyDocument } from "../../core/policy.ts";
import { conditionOf, dated, type Problem } from "../documents/condition.ts";

/** `excluded`: gateway agents that may read the Secret, but for which it is not encrypted. */
export function secretStatus(secret: PolicyDocument, excluded: readonly string[]) {
  return { conditions: [dated(conditionOf("Accepted", validateSecret(secret, excluded)), secret)] };
}

function validateSecret(
  { object }: PolicyDocument,
  excluded: readonly string[],
): Problem | undefined {
  if (object["type"] === "kubernetes.io/tls" && object["isCertificate"] !== true) {
    const message =
      "tls.crt and tls.key are not a certificate and its key; Gateways cannot use them";
    return { reason: "InvalidCertificate", message };
  }
  if (excluded.length === 0) return undefined;
  const message = `${excluded.join(", ")} cannot read it; apply it again`;
  return { reason: "NotReadable", message };
}
