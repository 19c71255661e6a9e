/**
 * The node certificate, in which the trust domain's authority certifies a node's identity, location
 * and the services that it may offer. It is part of the Noise handshake on both planes and of every
 * owner document. Its validity only depends on its bytes, the roots and the wall clock, so that all
 * nodes reach the same verdict. Unknown fields are preserved, because the signed bytes are
 * forwarded unchanged.
 */
import { assert } from "../assert.ts";
import { isLabel } from "../names.ts";
import type { Signer, Verifier } from "../seams.ts";
import type { NodeId, WallMillis } from "../types.ts";
import { matchesWildcard } from "../wildcard.ts";
import { ENVELOPE_KINDS, openEnvelope, sealEnvelope, verifyEnvelope } from "./envelope.ts";
import { isNodeId, isPlace, isText, isTrustDomain, isWhole } from "./fields.ts";
import type { Revocations } from "./revocations.ts";
import { formatUtc } from "./utc.ts";

/** The certificate is sent in the Noise handshake, whose messages have at most 64 KiB in total. */
export const CERTIFICATE_BYTES_MAX = 8 * 1024;
/** The maximum number of patterns in a certificate. */
export const CERTIFICATE_SERVICES_MAX = 64;
/**
 * How far a node's clock may be behind the authority's, because certificates are often used within
 * a minute after they are issued. There is no tolerance for the expiry, at which connections are
 * closed.
 */
export const CLOCK_TOLERANCE_MS = 5 * 60_000;

const CERTIFICATE_VERSION = 1;
const UNIX_MS_MAX = 253_402_300_799_999;
const SERIAL = /^[0-9a-f]{1,64}$/;
const PATTERN_PART = /^[a-z0-9*-]{1,63}$/;

export interface Certificate {
  readonly version: number;
  readonly trustDomain: string;
  /** The authority's Ed25519 key, written as a NodeId. */
  readonly authority: NodeId;
  /** The certified node. */
  readonly peer: NodeId;
  /** The node's name: a DNS label. */
  readonly name: string;
  /** "" lets the node choose. */
  readonly zone: string;
  readonly region: string;
  /**
   * Services that the node may offer: "namespace/name", where "*" matches any characters within a
   * part.
   */
  readonly services: readonly string[];
  /** Objects for which the node may sign policies, in the same form. */
  readonly policies: readonly string[];
  /** Gateways that the node may serve, and whose Secrets it may read. */
  readonly gateways: readonly string[];
  /** Workloads that the node may identify as when it calls others; by default, `services`. */
  readonly workloads?: readonly string[] | undefined;
  /** Services for which other nodes let this node inspect individual requests. */
  readonly observe: readonly string[];
  /** Unix milliseconds. */
  readonly notBefore: number;
  readonly notAfter: number;
  /** Lower-case hex, unique per authority; revocation names it. */
  readonly serial: string;
}

export const RIGHTS = ["services", "policies", "gateways", "observe", "workloads"] as const;
export type Right = (typeof RIGHTS)[number];
/** The patterns of each right. */
export type Rights = Readonly<Record<Right, readonly string[]>>;

export function rightsOf(certificate: Pick<Certificate, Right>): Rights {
  const { services, policies, gateways, observe, workloads = services } = certificate;
  return { services, policies, gateways, observe, workloads };
}

export type CertificateRefusal =
  | "malformed"
  | "trust_domain"
  | "authority"
  | "signature"
  | "peer"
  | "not_yet_valid"
  | "expired"
  | "revoked";

export type CertificateVerdict =
  | { readonly ok: true; readonly certificate: Certificate }
  | { readonly ok: false; readonly code: CertificateRefusal; readonly reason: string };

export interface CertificateExpectation {
  /** The identity proved in the handshake, or claimed by the document. */
  readonly peer: NodeId;
  readonly trustDomain: string;
  /** The trusted authorities. */
  readonly roots: readonly NodeId[];
  readonly verifier: Verifier;
  readonly revocations?: Pick<Revocations, "has">;
  readonly wall: WallMillis;
}

type RareRights = "policies" | "gateways" | "observe";

/** The claims to certify. Permissions that are omitted are not granted. */
export type CertificateFields = Omit<Certificate, "version" | "authority" | RareRights> &
  Partial<Pick<Certificate, RareRights>>;

/** Signs a certificate as the authority. Throws for fields that readCertificate would refuse. */
export function issueCertificate(fields: CertificateFields, authority: Signer): Uint8Array {
  const certificate = { version: CERTIFICATE_VERSION, authority: authority.id, ...fields };
  const bytes = sealEnvelope(ENVELOPE_KINDS.certificate, certificate, authority);
  assert(readCertificate(bytes) !== undefined, `valid certificate fields for ${fields.name}`);
  return bytes;
}

/**
 * Decodes a certificate without verifying it. Returns undefined if the bytes are not a certificate.
 */
export function readCertificate(bytes: Uint8Array): Certificate | undefined {
  if (bytes.length > CERTIFICATE_BYTES_MAX) return undefined;
  const envelope = openEnvelope(bytes);
  if (envelope === undefined || envelope.kind !== ENVELOPE_KINDS.certificate) return undefined;
  const { version, trustDomain, authority, peer, name, zone, region } = envelope.fields;
  const { services, policies = [], gateways = [], observe = [], workloads } = envelope.fields;
  const { notBefore, notAfter, serial } = envelope.fields;
  if (!isWhole(version, 255) || version < CERTIFICATE_VERSION) return undefined;
  if (!isTrustDomain(trustDomain) || !isNodeId(authority) || !isNodeId(peer)) return undefined;
  if (typeof name !== "string" || !isLabel(name)) return undefined;
  if (!isPlace(zone) || !isPlace(region)) return undefined;
  if (!isWhole(notBefore, UNIX_MS_MAX) || !isWhole(notAfter, UNIX_MS_MAX)) return undefined;
  if (!isText(serial, 64) || !SERIAL.test(serial)) return undefined;
  if (!isPatterns(services) || !isPatterns(policies)) return undefined;
  if (!isPatterns(gateways) || !isPatterns(observe)) return undefined;
  if (workloads !== undefined && !isPatterns(workloads)) return undefined;
  return {
    version,
    trustDomain,
    authority,
    peer,
    name,
    zone,
    region,
    services,
    policies,
    gateways,
    workloads,
    observe,
    notBefore,
    notAfter,
    serial,
  };
}

const read = new WeakMap<Uint8Array, Certificate>();

/** Like readCertificate, but cached: decoding takes 10 µs, and a mesh may have ten thousand nodes. */
export function readKeptCertificate(bytes: Uint8Array | undefined): Certificate | undefined {
  if (bytes === undefined) return undefined;
  const known = read.get(bytes) ?? readCertificate(bytes);
  if (known !== undefined) read.set(bytes, known);
  return known;
}

/** Returns the first reason why a certificate is not valid for this peer now, if there is one. */
export function checkCertificate(
  bytes: Uint8Array,
  expect: CertificateExpectation,
): CertificateVerdict {
  const certificate = readCertificate(bytes);
  if (certificate === undefined) return refuse("malformed", "the bytes are not a node certificate");
  const { trustDomain, authority, peer, name, notBefore, notAfter } = certificate;
  if (trustDomain !== expect.trustDomain) {
    return refuse(
      "trust_domain",
      `the certificate of "${name}" belongs to trust domain "${trustDomain}", this node to ` +
        `"${expect.trustDomain}"`,
    );
  }
  if (!expect.roots.includes(authority)) {
    return refuse(
      "authority",
      `the certificate of "${name}" was issued by authority ${authority}, which is not among ` +
        `this node's roots`,
    );
  }
  if (!verifyEnvelope(bytes, authority, expect.verifier)) {
    return refuse(
      "signature",
      `the signature on the certificate of "${name}" is not its authority's`,
    );
  }
  if (peer !== expect.peer) {
    return refuse(
      "peer",
      `the certificate of "${name}" was issued to ${peer}, not to ${expect.peer}`,
    );
  }
  if (notBefore - CLOCK_TOLERANCE_MS > expect.wall) {
    return refuse(
      "not_yet_valid",
      `the certificate of "${name}" is not yet valid: it starts ${formatUtc(notBefore)}, the ` +
        `clock here says ${formatUtc(expect.wall)}`,
    );
  }
  if (notAfter <= expect.wall) {
    return refuse(
      "expired",
      `the certificate of "${name}" expired at ${formatUtc(notAfter)}; issue a new one ` +
        `with "grapevine ca issue"`,
    );
  }
  if (expect.revocations?.has(authority, certificate.serial, expect.wall) === true) {
    return refuse("revoked", `the certificate of "${name}" was revoked`);
  }
  return { ok: true, certificate };
}

/** Whether the certificate permits its node to offer namespace/name. */
export function mayOffer(
  certificate: Pick<Certificate, "services">,
  namespace: string,
  name: string,
): boolean {
  return permits(certificate.services, namespace, name);
}

/** Whether the certificate permits its node to call others as the workload namespace/name. */
export function maySpeakFor(
  { workloads, services }: Pick<Certificate, "services" | "workloads">,
  namespace: string,
  name: string,
): boolean {
  return permits(workloads ?? services, namespace, name);
}

/** Whether any of the patterns matches namespace/name. */
export function permits(patterns: readonly string[], namespace: string, name: string): boolean {
  return patterns.some((pattern) => {
    const slash = pattern.indexOf("/");
    return (
      matchesWildcard(pattern.slice(0, slash), namespace) &&
      matchesWildcard(pattern.slice(slash + 1), name)
    );
  });
}

function isPatterns(value: unknown): value is string[] {
  return (
    Array.isArray(value) &&
    value.length <= CERTIFICATE_SERVICES_MAX &&
    value.every(isServicePattern)
  );
}

/** "NS/NAME", each part of a-z, 0-9, "-" and "*". */
export function isServicePattern(value: unknown): value is string {
  if (typeof value !== "string") return false;
  const parts = value.split("/");
  return parts.length === 2 && parts.every((part) => PATTERN_PART.test(part));
}

function refuse(code: CertificateRefusal, reason: string): CertificateVerdict {
  return { ok: false, code, reason };
}
