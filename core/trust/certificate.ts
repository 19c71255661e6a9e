/**
 * The node certificate, in which the trust domain's authority certifies a node's identity, location
 * and the services that it may offer. It is part of the Noise handshake on both planes and of every
 * owner document. Its validity only depends on its bytes, the roots and the wall clock, so that all
 * nodes reach the same verdict. Unknown fields are preserved, because the signed bytes are
 * forwarded unchanged. A certificate that an issuer has signed contains the issuer's own.
 */
import { assert } from "../assert.ts";
import { isLabel } from "../names.ts";
import type { Signer, Verifier } from "../seams.ts";
import type { NodeId, WallMillis } from "../types.ts";
import { matchesWildcard } from "../wildcard.ts";
import { ENVELOPE_KINDS, openEnvelope, sealEnvelope, verifyEnvelope } from "./envelope.ts";
import { isBytes, isNodeId, isPlace, isSerial, isTime, isTrustDomain, isWhole } from "./fields.ts";
import {
  findExcess,
  type Grant,
  ISSUER_BYTES_MAX,
  type IssuerCertificate,
  readIssuer,
} from "./issuer.ts";
import { isListOf, isServicePattern, type Right, type Rights } from "./patterns.ts";
import { keyEntry, nameEntry, originEntry, type Revocations } from "./revocations.ts";
import { formatUtc } from "./utc.ts";

/** The certificate is sent in the Noise handshake, before which a peer may send 32 KiB. */
export const CERTIFICATE_BYTES_MAX = 20 * 1024;
/** The maximum number of patterns for each right: a host may run a hundred workloads. */
export const CERTIFICATE_PATTERNS_MAX = 256;
/** What an authority signs itself stays within the limits of earlier releases. */
export const ROOT_SIGNED_BYTES_MAX = 8 * 1024;
export const CERTIFICATE_SERVICES_MAX = 64;
/** The former issuers that a certificate remembers. */
export const VIA_MAX = 16;
/**
 * How far a node's clock may be behind the authority's, because certificates are often used within
 * a minute after they are issued. There is no tolerance for the expiry, at which connections are
 * closed.
 */
export const CLOCK_TOLERANCE_MS = 5 * 60_000;

const CERTIFICATE_VERSION = 1;

export interface Certificate {
  readonly version: number;
  readonly trustDomain: string;
  /** The Ed25519 key that has signed it, written as a NodeId: a root's, or an issuer's. */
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
  /**
   * The time of the latest revocation of the name that the authority knew when it signed, or 0. A
   * restored copy does not know the later ones, and so cannot readmit the name. Absent if an issuer
   * has signed it, or an earlier release, whose certificates no revocation of a name affects.
   */
  readonly overrides?: number | undefined;
  /** Set if an issuer has signed it. */
  readonly delegation?: Delegation | undefined;
}

/** The authority does not know the serials of an issuer, so it revokes by what renewals preserve. */
export interface Origin {
  /** The serial of the invite, or of the authority's certificate, from which the rights stem. */
  readonly origin: string;
  /** When that was signed. A revocation of the name applies to earlier grants only. */
  readonly grantedAt: number;
}

export interface Delegation extends Origin {
  readonly issuer: IssuerCertificate;
  /**
   * The other issuers that have signed its predecessors. Otherwise, a stolen issuer could have its
   * certificates renewed by an honest one, and so outlive its revocation.
   */
  readonly via: readonly NodeId[];
}

export function rightsOf(certificate: Pick<Certificate, Right>): Rights {
  const { services, policies, gateways, observe, workloads = services } = certificate;
  return { services, policies, gateways, observe, workloads };
}

export function grantOf(certificate: Certificate): Grant {
  const { name, zone, region } = certificate;
  return { name, zone, region, ...rightsOf(certificate) };
}

/** The root on which the certificate depends. */
export function rootOf({ authority, delegation }: Certificate): NodeId {
  return delegation?.issuer.authority ?? authority;
}

/** Whether `one` replaces `other`: a later grant does, or a later renewal of the same grant. */
export function isNewer(one: Dated, other: Dated): boolean {
  const grantedAt = ({ delegation, notBefore }: Dated) => delegation?.grantedAt ?? notBefore;
  return (grantedAt(one) - grantedAt(other) || one.notBefore - other.notBefore) > 0;
}

export type Dated = Pick<Certificate, "notBefore" | "delegation">;

/**
 * Whether the certificate, its key, its issuer, its name or its origin was revoked at that time. Issuers
 * carry a grant from one authority to another, so the lists of all trusted `roots` apply to what they sign.
 */
export function isRevokedAt(
  certificate: Certificate,
  revocations: Pick<Revocations, "has">,
  wall: number,
  roots: readonly NodeId[] = [],
): boolean {
  const { authority, serial, peer, name, overrides, delegation } = certificate;
  if (delegation === undefined) {
    return (
      revocations.has(authority, serial, wall) ||
      revocations.has(authority, keyEntry(peer), wall) ||
      (overrides !== undefined && revocations.has(authority, nameEntry(name), wall, overrides + 1))
    );
  }
  const origins = [delegation.origin, delegation.issuer.key, ...delegation.via];
  const isRevokedBy = (root: NodeId) =>
    revocations.has(root, delegation.issuer.serial, wall) ||
    origins.some((origin) => revocations.has(root, originEntry(origin), wall)) ||
    revocations.has(root, keyEntry(peer), wall, delegation.grantedAt) ||
    revocations.has(root, nameEntry(name), wall, delegation.grantedAt);
  return isRevokedBy(rootOf(certificate)) || roots.some(isRevokedBy);
}

export type CertificateRefusal =
  | "malformed"
  | "trust_domain"
  | "authority"
  | "signature"
  | "limits"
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
export type CertificateFields = Omit<
  Certificate,
  "version" | "authority" | "delegation" | RareRights
> &
  Partial<Pick<Certificate, RareRights>>;

/** Signs a certificate as the authority. Throws for fields that readCertificate would refuse. */
export function issueCertificate(fields: CertificateFields, authority: Signer): Uint8Array {
  const certificate = { version: CERTIFICATE_VERSION, authority: authority.id, ...fields };
  const bytes = sealEnvelope(ENVELOPE_KINDS.certificate, certificate, authority);
  assert(readCertificate(bytes) !== undefined, `valid certificate fields for ${fields.name}`);
  return bytes;
}

/** Signs a certificate as the issuer whose certificate is `issuer`. The result may be too large. */
export function issueDelegated(
  fields: CertificateFields & Origin & Partial<Pick<Delegation, "via">>,
  issuer: Uint8Array,
  signer: Signer,
): Uint8Array {
  const certificate = { version: CERTIFICATE_VERSION, authority: signer.id, ...fields, issuer };
  return sealEnvelope(ENVELOPE_KINDS.certificate, certificate, signer);
}

/**
 * Decodes a certificate without verifying it. Returns undefined if the bytes are not a certificate.
 */
export function readCertificate(bytes: Uint8Array): Certificate | undefined {
  if (bytes.length > CERTIFICATE_BYTES_MAX) return undefined;
  const envelope = openEnvelope(bytes);
  if (envelope === undefined || envelope.kind !== ENVELOPE_KINDS.certificate) return undefined;
  const isDelegated = envelope.fields["issuer"] !== undefined;
  const delegation = isDelegated ? readDelegation(envelope.fields) : undefined;
  if (isDelegated ? delegation === undefined : bytes.length > ROOT_SIGNED_BYTES_MAX)
    return undefined;
  const patternsMax = isDelegated ? CERTIFICATE_PATTERNS_MAX : CERTIFICATE_SERVICES_MAX;
  const isPatterns = (value: unknown): value is string[] =>
    isListOf(value, isServicePattern, patternsMax);
  const { version, trustDomain, authority, peer, name, zone, region } = envelope.fields;
  const { services, policies = [], gateways = [], observe = [], workloads } = envelope.fields;
  const { notBefore, notAfter, serial, overrides } = envelope.fields;
  if (!isWhole(version, 255) || version < CERTIFICATE_VERSION) return undefined;
  if (!isTrustDomain(trustDomain) || !isNodeId(authority) || !isNodeId(peer)) return undefined;
  if (typeof name !== "string" || !isLabel(name)) return undefined;
  if (!isPlace(zone) || !isPlace(region)) return undefined;
  if (!isTime(notBefore) || !isTime(notAfter) || !isSerial(serial)) return undefined;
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
    ...(isTime(overrides) && { overrides }),
    delegation,
  };
}

function readDelegation(fields: Readonly<Record<string, unknown>>): Delegation | undefined {
  const { issuer: bytes, origin, grantedAt, via = [] } = fields;
  const issuer = isBytes(bytes, ISSUER_BYTES_MAX) ? readIssuer(bytes) : undefined;
  if (issuer === undefined || !isSerial(origin) || !isTime(grantedAt)) return undefined;
  return isListOf(via, isNodeId, VIA_MAX) ? { issuer, origin, grantedAt, via } : undefined;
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
  const root = rootOf(certificate);
  if (!expect.roots.includes(root)) {
    return refuse(
      "authority",
      `the certificate of "${name}" was issued by authority ${root}, which is not among ` +
        `this node's roots`,
    );
  }
  if (!verifyEnvelope(bytes, authority, expect.verifier)) {
    return refuse(
      "signature",
      `the signature on the certificate of "${name}" is not its authority's`,
    );
  }
  const overreach = checkDelegation(bytes, certificate, expect.verifier);
  if (overreach !== undefined) return overreach;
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
        `with "grapevine ca issue", or start its host with a new invite`,
    );
  }
  const { revocations, wall, roots } = expect;
  if (revocations !== undefined && isRevokedAt(certificate, revocations, wall, roots)) {
    return refuse("revoked", `the certificate of "${name}" was revoked`);
  }
  return { ok: true, certificate };
}

/** Returns a refusal unless the root permits the issuer, if there is one, to sign this certificate. */
function checkDelegation(
  bytes: Uint8Array,
  certificate: Certificate,
  verifier: Verifier,
): CertificateVerdict | undefined {
  const { trustDomain, authority, name, notBefore, notAfter, delegation } = certificate;
  if (delegation === undefined) return undefined;
  const { issuer } = delegation;
  const issuerBytes = openEnvelope(bytes)?.fields["issuer"] as Uint8Array;
  const isSameIssuer = issuer.key === authority && issuer.trustDomain === trustDomain;
  if (!isSameIssuer || !verifyEnvelope(issuerBytes, issuer.authority, verifier)) {
    return refuse("signature", `the issuer of the certificate of "${name}" is not certified`);
  }
  const isTooLong = notAfter > issuer.notAfter || notAfter - notBefore > issuer.ttlMsMax;
  // A grant from the future would escape revocations, and outrank the authority's certificates.
  const isMisdated =
    notBefore < issuer.notBefore || delegation.grantedAt > notBefore + CLOCK_TOLERANCE_MS;
  const excess = isTooLong || isMisdated ? "these dates" : findExcess(issuer, grantOf(certificate));
  if (excess === undefined) return undefined;
  return refuse("limits", `the issuer ${issuer.name} may not certify "${name}" with ${excess}`);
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

function refuse(code: CertificateRefusal, reason: string): CertificateVerdict {
  return { ok: false, code, reason };
}
