/** Recognizes an update that would replace working certificates with unusable ones. */
import { X509Certificate } from "node:crypto";
import type { PolicyObject } from "../../core/policy.ts";
import { isRecord } from "../../core/trust/fields.ts";

/** Returns why `next` must not replace `former`; undefined if it may. */
export function faultOfUpdate(former: PolicyObject, next: PolicyObject): string | undefined {
  if (former["isCertificate"] === true && next["isCertificate"] !== true) {
    return "tls.crt and tls.key are not a certificate and its key";
  }
  const isLost = former["kind"] === "ConfigMap" && hasAuthority(former) && !hasAuthority(next);
  return isLost ? "ca.crt is not a certificate" : undefined;
}

function hasAuthority({ data }: PolicyObject): boolean {
  try {
    return isRecord(data) && new X509Certificate(String(data["ca.crt"])).raw.length > 0;
  } catch {
    return false;
  }
}
