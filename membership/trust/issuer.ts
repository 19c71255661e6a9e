/**
 * Decides requests for certificates on an issuer. An attestor says who the host is; the issuer adds the
 * rules that hold for every method: its own limits, one key for a single-use proof, and no name that a
 * live member has.
 */
import { isLabel } from "../../core/names.ts";
import { TokenBucket } from "../../core/rate/token-bucket.ts";
import type { Clock, Random, Signer } from "../../core/seams.ts";
import {
  type Certificate,
  issueDelegated,
  readKeptCertificate,
  rootOf,
  VIA_MAX,
} from "../../core/trust/certificate.ts";
import { findExcess, type IssuerCertificate } from "../../core/trust/issuer.ts";
import { type CertificateRequest, verifyRequest } from "../../core/trust/request.ts";
import { sha256, toHex } from "../../core/trust/sha256.ts";
import { formatUtc } from "../../core/trust/utc.ts";
import type { NodeId, WallMillis } from "../../core/types.ts";
import { matchesWildcard } from "../../core/wildcard.ts";
import type { Attestation, Attestor } from "./attestor.ts";
import { type Exchange, isLive, type KnownMesh, type Save } from "./contract.ts";
import type { Credentials } from "./credentials.ts";
import { nameOutdated } from "./fleet.ts";
import { type Answer, type Refusal, signRefusal } from "./messages.ts";

/** A request costs four signature checks, and an enrolment a write to disk. */
const REQUESTS = { perMs: 50 / 1_000, burst: 100 };
/** How long a name is kept for a host that has enrolled and is not a member yet. */
const RESERVATION_MS = 10 * 60_000;
const ENROLMENTS_MAX = 4_096;
const SERIAL_BYTES = 16;
const SUFFIX_CHARS = 8;

/** What an issuer must remember of an enrolment, also after a restart. */
export interface Enrolment {
  readonly peer: NodeId;
  readonly name: string;
  readonly origin: string;
  /** Unix milliseconds. */
  readonly at: number;
  readonly keptUntil: number;
}

export interface IssuerOptions {
  readonly credentials: Credentials;
  readonly mesh: KnownMesh;
  readonly clock: Clock;
  readonly random: Random;
  readonly signer: Signer;
  readonly exchange: Pick<Exchange, "open">;
  readonly attestors: readonly Attestor[];
  readonly enrolments: readonly Enrolment[];
  readonly save: Save<readonly Enrolment[]>;
  readonly onSigned: (certificate: Certificate, method: string) => void;
  readonly onRefused: (request: CertificateRequest, refusal: Refusal) => void;
}

export class Issuer {
  readonly #options: IssuerOptions;
  readonly #bucket: TokenBucket;
  #enrolments: readonly Enrolment[];

  constructor(options: IssuerOptions) {
    this.#options = options;
    this.#enrolments = options.enrolments;
    this.#bucket = new TokenBucket(REQUESTS, options.clock.now());
  }

  /** A trial uses up no invite and reserves no name. */
  answer(sealed: Uint8Array, done: (answer: Answer) => void, isTrial = false): void {
    const { attestors, signer, onRefused } = this.#options;
    const request = this.#open(sealed);
    if (typeof request === "string") {
      done({ kind: "error", reason: request });
      return;
    }
    const decide = (attested: Attestation | Refusal) => {
      const result = "code" in attested ? attested : this.#sign(request, attested, isTrial);
      if (result instanceof Uint8Array) return done({ kind: "certificate", bytes: result });
      if (!isTrial) onRefused(request, result);
      done(signRefusal(result, sealed, signer));
    };
    const attestor = attestors.find(({ method }) => method === request.method);
    if (attestor !== undefined) attestor.attest(request, decide);
    else decide({ code: "declined", reason: `it accepts no proof by "${request.method}"` });
  }

  #open(sealed: Uint8Array): CertificateRequest | string {
    const { credentials, clock, exchange } = this.#options;
    if (credentials.issuer === undefined) return "it is not an issuer";
    if (!this.#bucket.take(1, REQUESTS, clock.now())) return "it gets too many requests";
    const plain = exchange.open(sealed);
    const request = plain && verifyRequest(plain, credentials.verifier);
    return request ?? "the request is malformed, or for another issuer";
  }

  #sign(
    request: CertificateRequest,
    attested: Attestation,
    isTrial: boolean,
  ): Uint8Array | Refusal {
    const { credentials, clock, signer, onSigned } = this.#options;
    const wall = Math.floor(clock.wall()) as WallMillis;
    const permit = credentials.issuer ?? new Uint8Array();
    const limits = credentials.judgeIssuer(signer.id, permit, wall);
    if (typeof limits === "string") return { code: "busy", reason: limits };
    const name = this.#findObstacle(attested) ?? this.#nameFor(request, attested, wall);
    if (typeof name !== "string") return name;
    const excess = findExcess(limits, { ...attested.grant, name });
    if (excess !== undefined) return { code: "declined", reason: `it may not certify ${excess}` };
    const fields = this.#fieldsOf(request.peer, name, attested, limits, wall);
    const { renews } = attested;
    const isSameKind = renews?.delegation !== undefined && rootOf(renews) === limits.authority;
    if (isSameKind && fields.notAfter === limits.notAfter && limits.notAfter <= renews.notAfter) {
      const end = formatUtc(limits.notAfter);
      return {
        code: "declined",
        reason: `its own certificate ends at ${end}, and must be renewed`,
      };
    }
    const bytes = issueDelegated(fields, permit, signer);
    // This also finds a revoked name or origin.
    const verdict = credentials.judge(request.peer, bytes, wall);
    if (!verdict.ok && verdict.code === "malformed") {
      return { code: "declined", reason: "the rights do not fit into a certificate" };
    }
    if (!verdict.ok) {
      return { code: verdict.code === "revoked" ? "invalid" : "busy", reason: verdict.reason };
    }
    // Hosts wait for a name that is taken, which would be in vain for one that is also revoked.
    if (renews === undefined && this.#isTaken(name, request.peer, wall)) {
      return { code: "taken", reason: `a live member is named ${name}` };
    }
    if (isTrial) return { code: "trial", reason: `it would certify ${name}` };
    const problem = renews ? undefined : this.#remember(request.peer, name, attested, wall);
    if (problem !== undefined) return { code: "busy", reason: problem };
    onSigned(verdict.certificate, request.method);
    return bytes;
  }

  /** A host that has a certificate of an issuer is no worse off with the next one. */
  #findObstacle({ renews }: Attestation): Refusal | undefined {
    const { mesh } = this.#options;
    if (renews?.delegation !== undefined) return undefined;
    if (!mesh.isInformed()) return { code: "busy", reason: "it is starting" };
    const outdated = nameOutdated(mesh);
    if (outdated === "") return undefined;
    const reason = `these members run a release that would refuse the certificate: ${outdated}; upgrade them`;
    return { code: "busy", reason };
  }

  #nameFor(request: CertificateRequest, attested: Attestation, wall: WallMillis): string | Refusal {
    const { grant, origin, singleUseUntil, renews } = attested;
    if (renews !== undefined) return renews.name;
    const used = singleUseUntil && this.#findUse(origin);
    if (used && used.peer !== request.peer) {
      const reason = `the invite was already used, by ${used.name} at ${formatUtc(used.at)}`;
      return { code: "invalid", reason };
    }
    const pattern = used ? used.name : grant.name;
    const wished = request.isNameRequired
      ? [request.name]
      : [request.name, fill(pattern, request.peer)];
    const permitted = wished.filter((name) => isLabel(name) && matchesWildcard(pattern, name));
    const [first] = permitted;
    if (first === undefined) {
      return {
        code: "invalid",
        reason: `the name must match ${pattern}, and ${request.name} does not`,
      };
    }
    return permitted.find((name) => !this.#isTaken(name, request.peer, wall)) ?? first;
  }

  /** The members' certificates tell what a lost or restored file of enrolments does not. */
  #findUse(origin: string): Pick<Enrolment, "peer" | "name" | "at"> | undefined {
    const recorded = this.#enrolments.find((each) => each.origin === origin);
    if (recorded !== undefined) return recorded;
    const { mesh } = this.#options;
    for (const member of mesh.members().keys()) {
      const certificate = readKeptCertificate(mesh.documentOf(member)?.certificate);
      if (certificate?.delegation?.origin !== origin) continue;
      return { peer: member, name: certificate.name, at: certificate.notBefore };
    }
    return undefined;
  }

  #isTaken(name: string, peer: NodeId, wall: WallMillis): boolean {
    const members = this.#options.mesh.members();
    for (const member of members.values()) {
      if (member.name === name && member.id !== peer && isLive(member)) return true;
    }
    return this.#enrolments.some((each) => {
      if (each.name !== name || each.peer === peer) return false;
      const holder = members.get(each.peer);
      return wall < each.at + RESERVATION_MS && (holder === undefined || isLive(holder));
    });
  }

  #fieldsOf(
    peer: NodeId,
    name: string,
    { grant, origin, grantedAt, renews }: Attestation,
    limits: IssuerCertificate,
    wall: WallMillis,
  ) {
    const notBefore = Math.max(wall, limits.notBefore);
    const notAfter = Math.min(notBefore + limits.ttlMsMax, limits.notAfter);
    const former = renews?.delegation;
    const signers = former === undefined ? [] : [...former.via, former.issuer.key];
    // The last signer must stay, whatever it has written into the list.
    const distinct = signers.filter((key, at) => signers.lastIndexOf(key) === at);
    const via = distinct.filter((key) => key !== limits.key).slice(-VIA_MAX);
    const serial = toHex(this.#options.random.bytes(SERIAL_BYTES));
    const { trustDomain } = limits;
    return {
      ...grant,
      trustDomain,
      peer,
      name,
      notBefore,
      notAfter,
      serial,
      origin,
      grantedAt,
      via,
    };
  }

  /** Returns why the enrolment is not on disk. The host must then get no certificate. */
  #remember(peer: NodeId, name: string, attested: Attestation, at: WallMillis): string | undefined {
    const { origin, singleUseUntil = 0 } = attested;
    const keptUntil = Math.max(at, singleUseUntil) + RESERVATION_MS;
    const kept = this.#enrolments.filter(
      (each) => each.keptUntil > at && !(each.peer === peer && each.origin === origin),
    );
    if (kept.length >= ENROLMENTS_MAX) return "too many hosts have enrolled recently";
    const enrolments = [...kept, { peer, name, origin, at, keptUntil }];
    const problem = this.#options.save(enrolments);
    if (problem === undefined) this.#enrolments = enrolments;
    return problem;
  }
}

/** A name that matches the pattern, and that is derived from the key so that no other host has it. */
function fill(pattern: string, peer: NodeId): string {
  const suffix = toHex(sha256(new TextEncoder().encode(peer))).slice(0, SUFFIX_CHARS);
  return pattern.replaceAll("*", suffix);
}
