/** The dates of the certificates in a chain or a bundle, and which of them clients depend on. */
import { X509Certificate } from "node:crypto";
import { rootCertificates } from "node:tls";
import { CLOCK_TOLERANCE_MS } from "../../core/trust/certificate.ts";
import { isRecord } from "../../core/trust/fields.ts";

const PEM = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;

/** From when until when a certificate is valid, in Unix milliseconds. */
export interface Period {
  readonly from: number;
  readonly to: number;
}

export interface ChainEntry extends Period {
  /** Clients can verify the chain without it, although some try it and fail. */
  readonly isSpare: boolean;
}

export function isValidAt({ from, to }: Period, nowMs: number): boolean {
  return from - CLOCK_TOLERANCE_MS <= nowMs && nowMs < to;
}

export function periodOf({ validFromDate, validToDate }: X509Certificate): Period {
  return { from: validFromDate.getTime(), to: validToDate.getTime() };
}

/** Throws if one is damaged. */
export function readCertificates(pem: string): X509Certificate[] {
  return (pem.match(PEM) ?? []).map((each) => new X509Certificate(each));
}

/**
 * The field `validity` of a sealed Secret: the leaf's two dates, which earlier releases read, and
 * then an entry for each further certificate.
 */
export function describeChain(pem: string): readonly (number | ChainEntry)[] {
  const leaf = new X509Certificate(pem);
  const others = readCertificates(pem).slice(1);
  const needed = intermediatesOf(leaf, others);
  const { from, to } = periodOf(leaf);
  return [from, to, ...others.map((each) => ({ ...periodOf(each), isSpare: !needed.has(each) }))];
}

/** Reads what `describeChain` wrote, the leaf first. Empty for a Secret without dates. */
export function readChain(validity: unknown): readonly ChainEntry[] {
  const [from, to, ...others]: readonly unknown[] = Array.isArray(validity) ? validity : [];
  return [{ from, to }, ...others].flatMap((entry) => {
    const { from, to, isSpare } = isRecord(entry) ? (entry as Record<string, unknown>) : {};
    if (typeof from !== "number" || typeof to !== "number") return [];
    return { from, to, isSpare: isSpare === true };
  });
}

/** The path from the leaf to the first root. Clients have their own copy of that, however it is signed here. */
function intermediatesOf(leaf: X509Certificate, others: readonly X509Certificate[]) {
  const path = new Set<X509Certificate>();
  let last = leaf;
  for (;;) {
    const issuers = others.filter((each) => last.checkIssued(each) && !path.has(each));
    const [longest] = issuers.sort((one, other) => periodOf(other).to - periodOf(one).to);
    if (longest === undefined || issuers.some(isRoot)) return path;
    path.add(longest);
    last = longest;
  }
}

let publicRoots: ReadonlySet<string> | undefined;

function isRoot({ subject, issuer }: X509Certificate): boolean {
  if (subject === issuer) return true;
  publicRoots ??= new Set(rootCertificates.map((pem) => new X509Certificate(pem).subject));
  return publicRoots.has(subject);
}
