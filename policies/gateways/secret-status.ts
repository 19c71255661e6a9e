/** Whether Gateways can use a Secret. */
import type { PolicyDocument } from "../../core/policy.ts";
import { formatUtc } from "../../core/trust/utc.ts";
import { type Condition, dated } from "../documents/condition.ts";
import type { Problem } from "./listeners.ts";

const ACCEPTED = { reason: "Accepted", message: "" };

/** `excluded`: gateway agents that may read the Secret, but for which it is not encrypted. */
export function secretStatus(secret: PolicyDocument, excluded: readonly string[]) {
  const { reason, message } = validateSecret(secret, excluded) ?? ACCEPTED;
  const status = reason === ACCEPTED.reason ? "True" : "False";
  return { conditions: [dated({ type: "Accepted", status, reason, message }, secret)] };
}

export function expiredCertificate({ kind, object }: PolicyDocument, wallMs: number): Condition[] {
  const { validity } = object;
  const end: unknown = kind === "Secret" && Array.isArray(validity) ? validity[1] : undefined;
  if (typeof end !== "number" || end > wallMs) return [];
  const message = `tls.crt expired at ${formatUtc(end)}`;
  return [{ type: "Effective", status: "False", reason: "CertificateExpired", message }];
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
