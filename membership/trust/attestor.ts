/**
 * How a host proves who it is. A Prover on the host makes the proof; the Attestor of the same method on
 * the issuer turns it into a name and rights. The issuer then applies its own limits and rules.
 */
import type { Clock, Signer } from "../../core/seams.ts";
import {
  type Certificate,
  grantOf,
  type Origin,
  readCertificate,
  rootOf,
} from "../../core/trust/certificate.ts";
import { proveInvite, readInvite, verifyInviteProof } from "../../core/trust/invite.ts";
import type { Grant, IssuerCertificate } from "../../core/trust/issuer.ts";
import type { CertificateRequest } from "../../core/trust/request.ts";
import { sha256, toHex } from "../../core/trust/sha256.ts";
import { formatUtc } from "../../core/trust/utc.ts";
import type { NodeId, WallMillis } from "../../core/types.ts";
import type { Credentials } from "./credentials.ts";
import type { Refusal } from "./messages.ts";

export interface Attestation extends Origin {
  /** Its name may be a pattern, within which the host chooses. */
  readonly grant: Grant;
  /** Set if the origin admits one key only: until when the issuer must remember that key. */
  readonly singleUseUntil?: number | undefined;
  /** Set if the host has the name and the rights already. */
  readonly renews?: Certificate;
}

export interface Attestor {
  readonly method: string;
  /** The request is signed by `request.peer`. Calls `done` exactly once, now or later. */
  attest(request: CertificateRequest, done: (result: Attestation | Refusal) => void): void;
}

export interface Prover {
  readonly method: string;
  /** The only issuer that accepts the proof, if there is one. */
  readonly issuer?: NodeId | undefined;
  /** Which issuers may see the proof; by default, all. Any of them could replay a bearer token. */
  isFor?(issuer: IssuerCertificate): boolean;
  /** If true, every renewal uses a fresh proof, and so may change the rights. */
  readonly isRepeated?: boolean;
  prove(): Uint8Array;
}

const INVITE = "invite";
const RENEWAL = "renewal";
/** The serials of invites and certificates are half as long. */
const LIVE_ORIGIN_CHARS = 64;

/**
 * The origin of a grant that holds only as long as a platform confirms it. No issuer renews such a
 * certificate without a fresh proof, so its rights end with it.
 */
export function liveOriginOf(subject: string): string {
  return toHex(sha256(new TextEncoder().encode(subject)));
}

export function inviteProver(invite: Uint8Array, secret: Signer, self: NodeId): Prover {
  const issuer = readInvite(invite)?.issuer;
  return { method: INVITE, issuer, prove: () => proveInvite(invite, secret, self) };
}

export function inviteAttestor(credentials: Credentials, clock: Clock): Attestor {
  return {
    method: INVITE,
    attest: (request, done) => done(attestInvite(request, credentials, clock.wall())),
  };
}

function attestInvite(
  { peer, proof }: CertificateRequest,
  { verifier, roots, revocations, trustDomain, self }: Credentials,
  wall: WallMillis,
): Attestation | Refusal {
  const invalid = (reason: string): Refusal => ({ code: "invalid", reason });
  const invite = verifyInviteProof(proof, peer, verifier);
  if (invite === undefined) return invalid("the invite or its secret is not genuine");
  const { authority, serial, issuer, names, notBefore, notAfter } = invite;
  if (roots.retired.has(authority)) {
    return invalid("the invite was signed by a root that has since been replaced");
  }
  if (invite.trustDomain !== trustDomain || !roots.current.includes(authority)) {
    return { code: "declined", reason: `it does not trust ${authority}, which signed the invite` };
  }
  if (revocations.has(authority, serial, wall)) return invalid("the invite was revoked");
  if (notAfter <= wall) return invalid(`the invite expired at ${formatUtc(notAfter)}`);
  if (issuer !== undefined && issuer !== self) {
    return { code: "declined", reason: "the invite is for another issuer" };
  }
  const { zone, region, services, workloads, policies, gateways, observe } = invite;
  return {
    grant: { name: names, zone, region, services, workloads, policies, gateways, observe },
    origin: serial,
    grantedAt: notBefore,
    singleUseUntil: issuer === undefined ? undefined : notAfter,
  };
}

export function renewalProver(certificate: Uint8Array): Prover {
  return { method: RENEWAL, prove: () => certificate };
}

/** `isIssuer`: whether a key belongs to an issuer under the roots that are trusted now. */
export function renewalAttestor(
  credentials: Credentials,
  clock: Clock,
  isIssuer: (key: NodeId) => boolean,
): Attestor {
  const attest = ({ peer, proof }: CertificateRequest): Attestation | Refusal => {
    const shown = readCertificate(proof);
    const retiredAt = shown && credentials.roots.retired.get(rootOf(shown));
    // A host that was off during a rotation is vouched for by its issuer's key, not by the old root.
    const hasMissedRotation =
      retiredAt !== undefined && shown?.delegation !== undefined && isIssuer(shown.authority);
    const wall = clock.wall();
    const verdict = hasMissedRotation
      ? credentials.judgeUnder(rootOf(shown), peer, proof, wall)
      : credentials.judge(peer, proof, wall);
    if (!verdict.ok) {
      const isUnknown = verdict.code === "authority" && retiredAt === undefined;
      const isFinal = !isUnknown && verdict.code !== "not_yet_valid";
      return { code: isFinal ? "invalid" : "busy", reason: verdict.reason };
    }
    const { certificate } = verdict;
    const { origin = certificate.serial, grantedAt = certificate.notBefore } =
      certificate.delegation ?? {};
    if (certificate.delegation?.origin.length === LIVE_ORIGIN_CHARS) {
      return { code: "invalid", reason: "its rights come from a platform, and need a fresh proof" };
    }
    return { grant: grantOf(certificate), origin, grantedAt, renews: certificate };
  };
  return { method: RENEWAL, attest: (request, done) => done(attest(request)) };
}
