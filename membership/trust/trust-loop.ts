/**
 * Drives everything that keeps the certificates of a running mesh current: the distribution of roots and
 * certificates, this node's renewals, its work as an issuer, and the answers to hosts that are not
 * members. The daemon and the simulator both use it.
 */
import type { CloseReason, ControlListener, ControlTransport, Timer } from "../../core/seams.ts";
import { readKeptCertificate } from "../../core/trust/certificate.ts";
import type { Millis, NodeId } from "../../core/types.ts";
import type { TrustNotice } from "../directory/document.ts";
import { Applicant, type ApplicantOptions } from "./applicant.ts";
import { type Attestor, inviteAttestor, type Prover, renewalAttestor } from "./attestor.ts";
import { type Exchange, isLive } from "./contract.ts";
import type { Credentials } from "./credentials.ts";
import { Custody, type CustodyOptions } from "./custody.ts";
import { issuersOf, type KnownIssuer } from "./fleet.ts";
import type { Forgers } from "./forgers.ts";
import { Issuer, type IssuerOptions } from "./issuer.ts";
import { type Answer, encodeMessage, LISTED_ISSUERS_MAX, readQuestion } from "./messages.ts";
import { Renewer } from "./renewer.ts";
import { readStatements, Spread } from "./spread.ts";
import { interceptControl, type Pause, sendTrustPacket } from "./transport.ts";

const TICK_MS = 1_000;
/** After a refused handshake, its address is asked for news; no other is for this long. */
const CATCH_UP_PAUSE_MS = 2_000;
const CAUGHT_UP_ADDRESSES = 4;
const SWEEP_MS = 5_000;
const ASKED_MEMBERS = 3;

export interface TrustLoopOptions
  extends CustodyOptions,
    Omit<ApplicantOptions, "exchange">,
    Omit<IssuerOptions, "exchange" | "attestors"> {
  readonly exchange: Exchange;
  readonly transport: ControlTransport;
  readonly forgers: Forgers;
  readonly pause: Pause;
  /** Besides those for invites and renewals. */
  readonly attestors?: readonly Attestor[];
  readonly prover: Prover | undefined;
  readonly seeds: () => readonly string[];
  readonly onRenewalFailed: (reason: string) => void;
  readonly onMuted: (peer: NodeId, name: string) => void;
}

/** What a node tells the mesh in its document. */
export function noticeOf({ roots, issuer }: Credentials): TrustNotice {
  return {
    roots: roots.current,
    mergesRevocations: true,
    ...(issuer === undefined ? {} : { issuer }),
  };
}

export class TrustLoop {
  readonly custody: Custody;
  readonly renewer: Renewer;
  readonly #options: TrustLoopOptions;
  readonly #issuer: Issuer;
  readonly #attestors: Attestor[];
  readonly #spread: Spread;
  readonly #applicant: Applicant;
  /** When the certificates of absent members end, whose documents may be gone by then. */
  #ends = new Map<NodeId, number>();
  #issuers: readonly KnownIssuer[] | undefined;
  #catchUps = { until: 0, addresses: new Set<string>() };
  #sweepAt = 0;
  #timer: Timer | undefined;

  constructor(options: TrustLoopOptions) {
    const { credentials, clock, random, mesh, transport } = options;
    this.#options = options;
    this.custody = new Custody(options);
    this.#applicant = new Applicant(options);
    const isIssuer = (key: NodeId) => this.issuers().some((each) => each.certificate.key === key);
    const own = [inviteAttestor(credentials, clock), renewalAttestor(credentials, clock, isIssuer)];
    this.#attestors = [...own, ...(options.attestors ?? [])];
    this.#issuer = new Issuer({ ...options, attestors: this.#attestors });
    this.#spread = new Spread({
      random,
      send: (peer, packet) => sendTrustPacket(transport, peer, packet),
      understands: (peer) => mesh.documentOf(peer)?.trust !== undefined,
      statements: () => this.custody.statements(),
    });
    this.renewer = new Renewer({
      ...options,
      issuers: () => this.issuers(),
      addresses: () => this.#someAddresses(),
      take: (statements) => this.take(statements),
      adopt: (certificate) => this.#adopt(certificate),
      onFailed: options.onRenewalFailed,
    });
  }

  /** Returns the listener for the transport, which passes the rest on to the control loop. */
  intercept(loop: ControlListener): ControlListener {
    const { pause, forgers, clock, onMuted } = this.#options;
    const listener = {
      onPeerUp: (peer: NodeId) => this.#spread.onPeerUp(peer),
      onPeerDown: (peer: NodeId) => this.#spread.onPeerDown(peer),
      onPacket: (peer: NodeId, packet: Uint8Array) => void this.take(readStatements(packet), peer),
      onRejected: (address: string, reason: CloseReason) => this.#catchUp(address, reason),
      onMuted,
    };
    return interceptControl(loop, pause, listener, forgers, clock);
  }

  addAttestor(attestor: Attestor): void {
    this.#attestors.push(attestor);
  }

  start(): void {
    const { clock } = this.#options;
    this.#timer = clock.at((clock.now() + TICK_MS) as Millis, () => {
      this.start();
      this.#tick();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** As of the last second. */
  issuers(): readonly KnownIssuer[] {
    const { mesh, credentials, clock } = this.#options;
    this.#issuers ??= issuersOf(mesh, credentials, clock.wall());
    return this.#issuers;
  }

  /** Takes histories and certificates, and forwards the new ones. Returns a verdict for each. */
  take(statements: readonly Uint8Array[], from?: NodeId): (boolean | string)[] {
    const verdicts = statements.map((statement) => this.custody.take(statement));
    const fresh = statements.filter((_, at) => verdicts[at] === true);
    if (fresh.length === 0) return verdicts;
    this.#spread.forward(fresh, from);
    this.custody.review();
    this.#issuers = undefined;
    return verdicts;
  }

  /** Answers a host that need not be a member. */
  answer(bytes: Uint8Array, done: (answer: Uint8Array) => void): void {
    const reply = (answer: Answer) => done(encodeMessage(answer));
    const question = readQuestion(bytes);
    if (question === undefined) reply({ kind: "error", reason: "the question is malformed" });
    else if (question.mesh !== this.#options.meshName) {
      const reason = `it belongs to another trust domain or cluster than "${question.mesh}"`;
      reply({ kind: "error", reason });
    } else if (question.kind === "hello") reply(this.#hello(question.peer));
    else this.#issuer.answer(question.sealed, reply, question.kind === "trial");
  }

  #hello(peer: NodeId): Answer {
    const { roots, self } = this.#options.credentials;
    const held = this.custody.held.of(peer).map(({ bytes }) => bytes);
    // The host may have lost the certificate that it last used, with a disk that was full or restored.
    const { certificate: used, trust } = this.#options.mesh.documentOf(peer) ?? {};
    const last = [used, trust?.issuer].filter((bytes) => bytes !== undefined);
    const issuers = this.issuers()
      .filter((issuer) => issuer.isLive)
      .slice(0, LISTED_ISSUERS_MAX)
      .map(({ bytes, certificate, address }) => ({
        certificate: bytes,
        address: certificate.key === self ? "" : address,
      }));
    return { kind: "hello", statements: [...roots.histories(), ...held, ...last], issuers };
  }

  #tick(): void {
    const { clock, credentials } = this.#options;
    const now = clock.now();
    this.#issuers = undefined;
    this.custody.review();
    this.custody.tidy();
    this.renewer.check();
    this.#spread.onTick(now);
    if (credentials.issuer === undefined || now < this.#sweepAt) return;
    this.#sweepAt = now + SWEEP_MS;
    this.#forgetExpired();
  }

  /** The refusal may be due to a rotation that this node has missed. */
  #catchUp(address: string, { refusal }: CloseReason): void {
    const { clock, mesh } = this.#options;
    if (clock.now() >= this.#catchUps.until) {
      this.#catchUps = { until: clock.now() + CATCH_UP_PAUSE_MS, addresses: new Set() };
    }
    const { addresses } = this.#catchUps;
    if (addresses.has(address) || addresses.size >= CAUGHT_UP_ADDRESSES) return;
    addresses.add(address);
    let hasNews = false;
    const take = (statements: readonly Uint8Array[]) => {
      hasNews = this.take(statements).includes(true);
    };
    this.#applicant.greet([address], take, ({ issuers }) => {
      if (hasNews) mesh.redial(address);
      // Only an issuer can tell a node that everybody refuses whether its invite still admits it.
      else if (refusal !== undefined && issuers.length > 0 && this.#spread.peers === 0) {
        this.renewer.force();
      }
      this.renewer.check();
    });
  }

  #adopt(certificate: Uint8Array): string | undefined {
    const objection = this.custody.adopt(certificate);
    if (objection !== undefined || this.#spread.peers > 0) return objection;
    for (const address of this.#catchUps.addresses) this.#options.mesh.redial(address);
    return undefined;
  }

  #someAddresses(): string[] {
    const { mesh, random, seeds } = this.#options;
    const others = [...mesh.members().values()].filter(({ self, bind }) => !self && bind !== "");
    const drawn = Array.from({ length: Math.min(ASKED_MEMBERS, others.length) }, () => {
      return others.splice(random.below(others.length), 1)[0]?.bind ?? "";
    });
    return [...drawn, ...seeds(), ...this.#catchUps.addresses];
  }

  /** Hosts of an autoscaling group vanish without a word, and cannot return once they have expired. */
  #forgetExpired(): void {
    const { mesh, clock } = this.#options;
    const ends = new Map<NodeId, number>();
    for (const member of mesh.members().values()) {
      if (isLive(member)) continue;
      const certificate = readKeptCertificate(mesh.documentOf(member.id)?.certificate);
      if (certificate !== undefined && certificate.delegation === undefined) continue;
      const end = certificate?.notAfter ?? this.#ends.get(member.id);
      if (end !== undefined) ends.set(member.id, end);
    }
    this.#ends = ends;
    for (const [member, end] of ends) if (end <= clock.wall()) mesh.forget(member);
  }
}
