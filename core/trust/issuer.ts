/**
 * The certificate of an issuer: an agent that the authority permits to certify nodes, within limits.
 * Every agent checks these limits, so a compromised issuer cannot exceed them. An issuer cannot certify
 * further issuers.
 */
import { isLabel } from "../names.ts";
import type { Signer } from "../seams.ts";
import type { NodeId } from "../types.ts";
import type { CertificateExpectation } from "./certificate.ts";
import { ENVELOPE_KINDS, openEnvelope, sealEnvelope, verifyEnvelope } from "./envelope.ts";
import { isNodeId, isSerial, isTime, isTrustDomain, isWhole } from "./fields.ts";
import {
  covers,
  isListOf,
  isNamePattern,
  isPlacePattern,
  RIGHTS,
  type Rights,
  readRights,
} from "./patterns.ts";
import { originEntry } from "./revocations.ts";
import { formatUtc } from "./utc.ts";

/** It travels with every certificate that the issuer signs. */
export const ISSUER_BYTES_MAX = 4 * 1024;
const ISSUER_PATTERNS_MAX = 64;
const ISSUER_VERSION = 1;

/** The most that an issuer may certify. */
export interface IssuerLimits extends Rights {
  readonly names: readonly string[];
  /** A certificate may always name no region. */
  readonly regions: readonly string[];
  readonly ttlMsMax: number;
}

export interface IssuerCertificate extends IssuerLimits {
  readonly trustDomain: string;
  readonly authority: NodeId;
  /** The id and the name of the issuer's agent. */
  readonly key: NodeId;
  readonly name: string;
  readonly serial: string;
  /** Unix milliseconds. */
  readonly notBefore: number;
  readonly notAfter: number;
}

/** Who a host is and what it may do. */
export interface Grant extends Rights {
  readonly name: string;
  /** "" lets the node choose. */
  readonly zone: string;
  readonly region: string;
}

/** Returns undefined if the fields are invalid or too large. */
export function signIssuer(
  fields: Omit<IssuerCertificate, "authority">,
  authority: Signer,
): Uint8Array | undefined {
  const all = { ...fields, version: ISSUER_VERSION, authority: authority.id };
  const bytes = sealEnvelope(ENVELOPE_KINDS.issuer, all, authority);
  return readIssuer(bytes) && bytes;
}

/** Decodes without verifying. Returns undefined if the bytes are not an issuer's certificate. */
export function readIssuer(bytes: Uint8Array): IssuerCertificate | undefined {
  const envelope = bytes.length > ISSUER_BYTES_MAX ? undefined : openEnvelope(bytes);
  if (envelope?.kind !== ENVELOPE_KINDS.issuer) return undefined;
  const { version, trustDomain, authority, key, name, serial } = envelope.fields;
  const { names, regions, ttlMsMax, notBefore, notAfter } = envelope.fields;
  const rights = readRights(envelope.fields, ISSUER_PATTERNS_MAX);
  // A later version may add a limit, which this one would fail to enforce.
  if (version !== ISSUER_VERSION || rights === undefined) return undefined;
  if (!isTrustDomain(trustDomain) || !isNodeId(authority) || !isNodeId(key)) return undefined;
  if (typeof name !== "string" || !isLabel(name) || !isSerial(serial)) return undefined;
  if (!isListOf(names, isNamePattern, ISSUER_PATTERNS_MAX)) return undefined;
  if (!isListOf(regions, isPlacePattern, ISSUER_PATTERNS_MAX)) return undefined;
  if (!isWhole(ttlMsMax, Number.MAX_SAFE_INTEGER)) return undefined;
  if (!isTime(notBefore) || !isTime(notAfter)) return undefined;
  const limits = { ...rights, names, regions, ttlMsMax };
  return { trustDomain, authority, key, name, serial, notBefore, notAfter, ...limits };
}

/** Returns why the bytes are not the valid certificate of an issuer, or that certificate. */
export function checkIssuer(
  bytes: Uint8Array,
  expect: Omit<CertificateExpectation, "peer">,
): IssuerCertificate | string {
  const issuer = readIssuer(bytes);
  if (issuer === undefined) return "the bytes are not the certificate of an issuer";
  const { trustDomain, authority, name, serial, key, notAfter } = issuer;
  const { revocations, wall } = expect;
  const subject = `the certificate of the issuer ${name}`;
  if (trustDomain !== expect.trustDomain || !expect.roots.includes(authority)) {
    return `${subject} was signed by ${authority} of "${trustDomain}", which is not trusted here`;
  }
  if (notAfter <= wall) return `${subject} expired at ${formatUtc(notAfter)}`;
  if ([serial, originEntry(key)].some((entry) => revocations?.has(authority, entry, wall))) {
    return `${subject} was revoked`;
  }
  return verifyEnvelope(bytes, authority, expect.verifier) ? issuer : `${subject} is forged`;
}

/** Describes the first part of the grant that is beyond the limits. Its name may be a pattern. */
export function findExcess(limits: IssuerLimits, grant: Grant): string | undefined {
  const beyond = (what: string, permitted: readonly string[]) =>
    `${what} (only ${permitted.join(", ") || "none"})`;
  const { name, region } = grant;
  if (!covers(limits.names, name)) return beyond(`the name ${name}`, limits.names);
  if (region !== "" && !covers(limits.regions, region)) {
    return beyond(`the region ${region}`, limits.regions);
  }
  for (const right of RIGHTS) {
    const excess = grant[right].find((pattern) => !covers(limits[right], pattern));
    if (excess !== undefined) return beyond(`${excess} in ${right}`, limits[right]);
  }
  return undefined;
}
