/** Recognizes an update that would replace working certificates with unusable ones. */
import { X509Certificate } from "node:crypto";
import type { PolicyObject } from "../../core/policy.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { formatUtc } from "../../core/trust/utc.ts";
import { isValidAt, type Period, periodOf, readChain } from "./chain.ts";

const PEM_BEGINNING = /(?=-----BEGIN CERTIFICATE-----)/;

/** Returns why `next` must not replace `former`; undefined if it may. */
export function validateUpdate(
  former: PolicyObject,
  next: PolicyObject,
  nowMs: number,
): string | undefined {
  const validate = VALIDATORS.get(former["kind"]);
  return validate !== undefined && validate(former, nowMs) === undefined
    ? validate(next, nowMs)
    : undefined;
}

const VALIDATORS = new Map<unknown, typeof validateSecret>([
  ["Secret", validateSecret],
  ["ConfigMap", validateAuthorities],
]);

/** Secrets that earlier releases have sealed do not say how long they are valid. */
function validateSecret(
  { isCertificate, validity }: PolicyObject,
  nowMs: number,
): string | undefined {
  if (isCertificate !== true) return "tls.crt and tls.key are not a certificate and its key";
  const problems = readChain(validity).map((entry, at) => {
    const place = at === 0 ? "tls.crt" : `certificate ${at + 1} of tls.crt`;
    return entry.isSpare ? undefined : validateValidity(place, entry, nowMs);
  });
  return problems.find((problem) => problem !== undefined);
}

/** A bundle works as long as all of it can be read, and one of its authorities is valid. */
function validateAuthorities({ data }: PolicyObject, nowMs: number): string | undefined {
  const parts = String(isRecord(data) ? data["ca.crt"] : "").split(PEM_BEGINNING);
  try {
    const certificates =
      parts.length > 1 ? parts.filter((part) => part.startsWith("-----")) : parts;
    const problems = certificates.map((pem) =>
      validateValidity("ca.crt", periodOf(new X509Certificate(pem)), nowMs),
    );
    return problems.includes(undefined) ? undefined : problems[0];
  } catch {
    return "ca.crt is not a certificate";
  }
}

function validateValidity(place: string, period: Period, nowMs: number): string | undefined {
  if (isValidAt(period, nowMs)) return undefined;
  return period.to <= nowMs
    ? `${place} expired at ${formatUtc(period.to)}`
    : `${place} is not valid before ${formatUtc(period.from)}`;
}
