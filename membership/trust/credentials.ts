/**
 * What a node shows to others and whom it trusts: its certificate, its certificate as an issuer, the
 * roots and the revocations. All of them change while it runs; its key and its trust domain never do.
 */
import type { Verifier } from "../../core/seams.ts";
import {
  type Certificate,
  type CertificateVerdict,
  checkCertificate,
  isNewer,
  readCertificate,
  readKeptCertificate,
} from "../../core/trust/certificate.ts";
import { checkIssuer, type IssuerCertificate } from "../../core/trust/issuer.ts";
import { Revocations } from "../../core/trust/revocations.ts";
import { Roots } from "../../core/trust/roots.ts";
import type { NodeId, WallMillis } from "../../core/types.ts";

const REFUSED_MAX = 256;

/** What a node has received since it was given its identity. */
export interface StoredCredentials {
  readonly certificate: Uint8Array | undefined;
  readonly issuer: Uint8Array | undefined;
  readonly histories: readonly Uint8Array[];
}

/** What an operator has given the node. */
export interface GivenCredentials {
  readonly anchors: readonly NodeId[];
  /** From an identity file, which the node cannot change. */
  readonly certificate: Uint8Array | undefined;
}

export class Credentials {
  readonly self: NodeId;
  readonly trustDomain: string;
  readonly verifier: Verifier;
  readonly revocations: Revocations;
  /** Undefined until the node has enrolled. */
  certificate: Uint8Array | undefined;
  issuer: Uint8Array | undefined;
  #given: GivenCredentials;
  #roots: Roots;
  readonly #refused = new Map<NodeId, Certificate>();

  constructor(
    node: Pick<Credentials, "self" | "trustDomain" | "verifier">,
    given: GivenCredentials,
    stored: StoredCredentials,
  ) {
    const { self, trustDomain, verifier } = node;
    this.self = self;
    this.trustDomain = trustDomain;
    this.verifier = verifier;
    this.#given = given;
    this.#roots = new Roots(trustDomain, given.anchors, verifier, stored.histories);
    this.revocations = new Revocations(() => {
      const { current, retired, founders } = this.#roots;
      return { trustDomain, roots: [...current, ...retired.keys()], founders, verifier };
    });
    this.certificate = stored.certificate ?? given.certificate;
    this.issuer = stored.issuer;
  }

  get roots(): Roots {
    return this.#roots;
  }

  get given(): GivenCredentials {
    return this.#given;
  }

  /** Decoded, and possibly no longer valid. */
  get own(): Certificate | undefined {
    return readKeptCertificate(this.certificate);
  }

  stored(): StoredCredentials {
    // The identity file remains the only source of its own certificate.
    const certificate = this.certificate === this.#given.certificate ? undefined : this.certificate;
    return { certificate, issuer: this.issuer, histories: this.#roots.histories() };
  }

  /** Applies a changed identity file. Its certificate wins, unless a newer one was received. */
  replaceGiven(given: GivenCredentials, wall: WallMillis): void {
    const { certificate, histories } = this.stored();
    this.#given = given;
    this.#roots = new Roots(this.trustDomain, given.anchors, this.verifier, histories);
    this.certificate = certificate;
    if (given.certificate !== undefined && this.isBetter(given.certificate, wall)) {
      this.certificate = given.certificate;
    }
    this.certificate ??= given.certificate;
  }

  /** Whether the bytes are a valid certificate of this node, and its own is older or invalid. */
  isBetter(bytes: Uint8Array, wall: WallMillis): boolean {
    const [offered, own] = [readCertificate(bytes), this.own];
    if (offered === undefined) return false;
    const isNeeded = own === undefined || isNewer(offered, own) || !this.isValid(wall);
    return isNeeded && this.judge(this.self, bytes, wall).ok;
  }

  isValid(wall: WallMillis): boolean {
    return this.certificate !== undefined && this.judge(this.self, this.certificate, wall).ok;
  }

  /** Whether the certificate admits a member now. */
  judge(peer: NodeId, bytes: Uint8Array, wall: WallMillis): CertificateVerdict {
    const verdict = checkCertificate(bytes, { ...this.#expectation(wall), peer });
    if (!verdict.ok && verdict.code === "revoked") this.#noteRefused(bytes);
    return verdict;
  }

  /** The newest genuine certificate of each key that `judge` has found revoked. */
  refused(): readonly Certificate[] {
    return [...this.#refused.values()];
  }

  /** Whether it was valid when something was signed with it, perhaps under a root of that time. */
  judgePast(peer: NodeId, bytes: Uint8Array, at: WallMillis): CertificateVerdict {
    const { current, retired } = this.#roots;
    const former = [...retired].filter(([, retiredAt]) => at < retiredAt).map(([root]) => root);
    return checkCertificate(bytes, {
      ...this.#expectation(at),
      peer,
      roots: [...current, ...former],
    });
  }

  /** Like judge, as if only this root were trusted. */
  judgeUnder(root: NodeId, peer: NodeId, bytes: Uint8Array, wall: WallMillis): CertificateVerdict {
    return checkCertificate(bytes, { ...this.#expectation(wall), peer, roots: [root] });
  }

  /** Returns the certificate if it makes `key` an issuer now, and otherwise why it does not. */
  judgeIssuer(key: NodeId, bytes: Uint8Array, wall: WallMillis): IssuerCertificate | string {
    const issuer = checkIssuer(bytes, this.#expectation(wall));
    return typeof issuer === "string" || issuer.key === key ? issuer : "it is for another key";
  }

  #noteRefused(bytes: Uint8Array): void {
    const certificate = readCertificate(bytes);
    if (certificate === undefined) return;
    const known = this.#refused.get(certificate.peer);
    if (known !== undefined && !isNewer(certificate, known)) return;
    this.#refused.set(certificate.peer, certificate);
    const [oldest] = this.#refused.keys();
    if (this.#refused.size > REFUSED_MAX) this.#refused.delete(oldest as NodeId);
  }

  #expectation(wall: WallMillis) {
    const { trustDomain, verifier, revocations } = this;
    return { trustDomain, roots: this.#roots.current, verifier, revocations, wall };
  }
}
