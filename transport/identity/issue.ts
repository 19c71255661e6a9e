/** Issues and renews the identities of nodes, as an offline authority. */

import { encode } from "../../core/codec.ts";
import { GrapevineError } from "../../core/errors.ts";
import { isLabel } from "../../core/names.ts";
import {
  CERTIFICATE_SERVICES_MAX,
  type Certificate,
  issueCertificate,
  ROOT_SIGNED_BYTES_MAX,
  readCertificate,
  rightsOf,
} from "../../core/trust/certificate.ts";
import { isPlace } from "../../core/trust/fields.ts";
import { isServicePattern, RIGHTS, type Right, type Rights } from "../../core/trust/patterns.ts";
import { nameEntry } from "../../core/trust/revocations.ts";
import type { NodeId } from "../../core/types.ts";
import { type Authority, type AuthorityAccess, newSerial, openAuthority } from "./authority.ts";
import { type Bundle, formatBundle, readBundle } from "./bundle.ts";
import { toBase64 } from "./files.ts";
import { recordIssue } from "./ledger.ts";
import { checkRenewal } from "./renewal.ts";
import { readRevoked } from "./revoke.ts";
import { readAuthorityRoots } from "./rotation.ts";
import { KeySigner, newSeed } from "./signing.ts";

const CERTIFICATE_TTL_MS = 90 * 86_400_000;
export const OPERATOR_TTL_MS_MAX = 7 * 86_400_000;
/** Prevents a typo from creating a certificate that is valid forever. */
const CERTIFICATE_TTL_MS_MAX = 10 * 366 * 86_400_000;
/** The other fields and the signature take up to 800 bytes. */
const RIGHTS_BYTES_MAX = ROOT_SIGNED_BYTES_MAX - 800;

export interface IssueRequest extends AuthorityAccess {
  /** An identity file to renew; if undefined, a new key is created. */
  readonly renew?: string | undefined;
  /** The directory of the authority that issued the identity to renew; by default, `dir`. */
  readonly from?: string | undefined;
  /** The node's name, a DNS label. A renewal keeps the existing name. */
  readonly name?: string | undefined;
  /** Default "": the node chooses. A renewal keeps zone, region and services by default. */
  readonly zone?: string | undefined;
  readonly region?: string | undefined;
  /** "NAMESPACE/NAME" patterns with "*". Default: none; a renewal keeps all rights. */
  readonly services?: readonly string[] | undefined;
  readonly policies?: readonly string[] | undefined;
  readonly gateways?: readonly string[] | undefined;
  readonly observe?: readonly string[] | undefined;
  /** Default: those of `services`. */
  readonly workloads?: readonly string[] | undefined;
  /** Default 90 days; 7 with policies, and never more: such identities are for people. */
  readonly ttlMs?: number | undefined;
}

export interface Issued {
  /** The content of the identity file. Secret: it contains the private key. */
  readonly bundle: string;
  readonly name: string;
  readonly id: NodeId;
  readonly serial: string;
  /** Unix milliseconds. */
  readonly notAfter: number;
  readonly rights: Rights;
  /** The authorities whose certificates the node accepts. */
  readonly roots: readonly NodeId[];
  readonly warnings: readonly string[];
}

/**
 * Certifies a new key or the key of an identity to renew. Throws `invalid_argument` and the errors
 * of openAuthority, readBundle and checkRenewal.
 */
export function issueIdentity(request: IssueRequest): Issued {
  const { dir } = request;
  const previous = request.renew === undefined ? undefined : readBundle(request.renew);
  const subject = subjectOf(request, previous);
  const { ttlMs = defaultTtlMs(subject) } = request;
  checkRequest(subject, ttlMs);
  const authority = openAuthority(dir, request.passphrase);
  const { trustDomain, warning } = authority;
  if (previous !== undefined && previous.trustDomain !== trustDomain) {
    throw new GrapevineError(
      "invalid_argument",
      `${request.renew} belongs to trust domain "${previous.trustDomain}", the authority in ${dir} ` +
        `to "${trustDomain}"`,
    );
  }
  const rights = rightsOf(subject);
  if (request.renew !== undefined && previous !== undefined) {
    const isKept = (right: Right) => request[right] === undefined;
    checkRenewal(request.renew, previous.certificate, request.from ?? dir, RIGHTS.filter(isKept));
  }
  const seed = previous?.seed ?? newSeed();
  const { id } = new KeySigner(seed);
  const { certificate, serial, notAfter } = certify(dir, authority, subject, id, ttlMs);
  const { name } = subject;
  const [own, former] = [readAuthorityRoots(dir), readAuthorityRoots(request.from ?? dir)];
  // A renewal keeps existing roots: other nodes may have certificates from another authority.
  const kept = (previous?.roots ?? []).filter((root) => !own.retired.includes(root));
  const roots = [...new Set([...kept, ...own.roots])];
  const bundle = formatBundle({ trustDomain, seed, certificate, roots });
  const known = [own, former].flatMap((each) => [...each.roots, ...each.retired]);
  const warnings = [warning ?? [], renewalWarnings(request, previous, known, ttlMs)].flat();
  return { bundle, name, id, serial, notAfter, rights, roots, warnings };
}

export function defaultTtlMs({ policies }: Pick<Subject, "policies">): number {
  return policies.length > 0 ? OPERATOR_TTL_MS_MAX : CERTIFICATE_TTL_MS;
}

/** Signs a certificate for the key, and records it. The subject has passed checkRequest. */
export function certify(
  dir: string,
  { trustDomain, signer }: Authority,
  subject: Subject,
  peer: NodeId,
  ttlMs: number,
) {
  if (!readAuthorityRoots(dir).roots.includes(signer.id)) {
    throw new GrapevineError(
      "data_dir_invalid",
      `the key in ${dir} is not among the roots in its roots.json; restore both from the same backup`,
    );
  }
  const notBefore = Date.now();
  const entry = {
    serial: newSerial(),
    name: subject.name,
    peer,
    notBefore,
    notAfter: notBefore + Math.floor(ttlMs),
  };
  const revocations = readRevoked(dir).filter(({ serial }) => serial === nameEntry(subject.name));
  const overrides = Math.max(0, ...revocations.map(({ revokedAt }) => revokedAt));
  const certificate = issueCertificate({ ...subject, trustDomain, ...entry, overrides }, signer);
  recordIssue(dir, { ...entry, rights: rightsOf(subject), certificate: toBase64(certificate) });
  return { ...entry, certificate, overrides };
}

/** What a renewal takes on trust, or grants beyond the former certificate. */
function renewalWarnings(
  request: IssueRequest,
  previous: Bundle | undefined,
  knownRoots: readonly NodeId[],
  ttlMs: number,
): readonly string[] {
  const former = previous && readCertificate(previous.certificate);
  if (previous === undefined || former === undefined) return [];
  const warnings = previous.roots
    .filter((root) => !knownRoots.includes(root))
    .map(
      (root) =>
        `the identity also trusts ${root}; if that is not an authority of yours, remove it from "roots"`,
    );
  if (request.ttlMs === undefined && ttlMs > former.notAfter - former.notBefore) {
    warnings.push(
      "the identity was issued for a shorter time than the default; keep that with --ttl",
    );
  }
  return warnings;
}

/** The fields of a certificate that describe its node. */
export type Subject = Pick<Certificate, "name" | "zone" | "region" | Right>;

function subjectOf(request: IssueRequest, previous: Bundle | undefined): Subject {
  const known = previous === undefined ? undefined : readCertificate(previous.certificate);
  if (known !== undefined && request.name !== undefined && request.name !== known.name) {
    throw new GrapevineError(
      "invalid_argument",
      `${request.renew} is the identity of "${known.name}", and a renewal keeps the name; issue ` +
        `a new identity for "${request.name}"`,
    );
  }
  const workloads = request.workloads ?? known?.workloads;
  return {
    name: request.name ?? known?.name ?? "",
    zone: request.zone ?? known?.zone ?? "",
    region: request.region ?? known?.region ?? "",
    services: request.services ?? known?.services ?? [],
    policies: request.policies ?? known?.policies ?? [],
    gateways: request.gateways ?? known?.gateways ?? [],
    observe: request.observe ?? known?.observe ?? [],
    ...(workloads === undefined ? {} : { workloads }),
  };
}

/** Throws `invalid_argument`. */
export function checkRequest({ name, zone, region, ...rights }: Subject, ttlMs: number): void {
  const wrong = (what: string) => new GrapevineError("invalid_argument", what);
  if (!isLabel(name)) {
    throw wrong(`name "${name}" is not a DNS label: 1 to 63 of a-z, 0-9 and "-"`);
  }
  for (const [what, place] of Object.entries({ zone, region })) {
    if (!isPlace(place)) {
      throw wrong(`invalid ${what} "${place}": use up to 63 letters, digits, ".", "_" and "-"`);
    }
  }
  for (const [what, patterns = []] of Object.entries(rights)) {
    if (patterns.length > CERTIFICATE_SERVICES_MAX) {
      const limit = `the limit of ${CERTIFICATE_SERVICES_MAX}`;
      throw wrong(`${patterns.length} patterns for ${what} exceed ${limit}`);
    }
    const odd = patterns.find((pattern) => !isServicePattern(pattern));
    if (odd === undefined) continue;
    throw wrong(`"${odd}" in ${what} is not NAMESPACE/NAME (with "*" for any characters)`);
  }
  if (encode(rights).length > RIGHTS_BYTES_MAX) {
    throw wrong("the patterns do not fit into a certificate; use fewer, with *");
  }
  if (rights.policies.length > 0 && ttlMs > OPERATOR_TTL_MS_MAX) {
    throw wrong("an identity that may sign policies can be valid for 7 days at most");
  }
  if (!(ttlMs >= 1_000 && ttlMs <= CERTIFICATE_TTL_MS_MAX)) {
    throw wrong("the validity period must be between 1 second and 10 years");
  }
}
