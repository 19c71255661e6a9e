/**
 * One agent process in a run of enrolment and rotation. Like the daemon, it first obtains a certificate if
 * it has none, and then runs the production node with the production TrustLoop.
 */
import { hash32 } from "../../core/hash.ts";
import { FIRST_SYNC_MS_MAX } from "../../core/limits.ts";
import { SeededRandom } from "../../core/random.ts";
import type { ControlTransport, Verifier } from "../../core/seams.ts";
import { type Certificate, mayOffer, readKeptCertificate } from "../../core/trust/certificate.ts";
import type { Millis, NodeId } from "../../core/types.ts";
import type { LocalInstance } from "../../core/view.ts";
import { MEMBERSHIP_PRESETS } from "../../membership/detector/config.ts";
import { topicOf } from "../../membership/directory/directory.ts";
import { RevocationExchange } from "../../membership/revocations/exchange.ts";
import { knownMeshOf, type Save } from "../../membership/trust/contract.ts";
import { Credentials } from "../../membership/trust/credentials.ts";
import { Forgers } from "../../membership/trust/forgers.ts";
import type { Refusal } from "../../membership/trust/messages.ts";
import { adoptOwn, obtainCertificate } from "../../membership/trust/obtain.ts";
import { noticeOf, TrustLoop } from "../../membership/trust/trust-loop.ts";
import type { NodeListener } from "../../node/contract.ts";
import { MeshNode } from "../../node/mesh-node.ts";
import type { Lane } from "../engine/lane.ts";
import { LocalClock } from "../engine/local-clock.ts";
import type { Broadcast } from "../node/broadcast.ts";
import { SimControl } from "../node/control.ts";
import { TRUST_DOMAIN } from "./authority.ts";
import type { Machine } from "./machine.ts";
import type { CheckedNetwork } from "./network.ts";

const RETRY_MS = 2_000;
const UPKEEP_MS = 1_000;
/** How often the checkers are shown the certificates of all open connections. */
const RECHECK_ROUNDS = 20;

/** What processes share, and what they report. */
export interface Site {
  readonly network: CheckedNetwork;
  readonly broadcast: Broadcast;
  readonly verifier: Verifier;
  readonly seeds: readonly string[];
  machineOf(id: NodeId): Machine | undefined;
  onSigned(issuer: Member, certificate: Certificate, method: string): void;
  onChanged(member: Member, what: "certificate" | "issuer" | "roots"): void;
  /** `member` has accepted the certificate of a peer, on a connection or in a document. */
  onAccepted(member: Member, certificate: Certificate): void;
  /** `member` has refused the certificate of a peer as revoked. */
  onRefusedAsRevoked(member: Member, peer: NodeId): void;
}

export class Process {
  readonly machine: Machine;
  readonly site: Site;
  readonly lane: Lane;
  readonly clock: LocalClock;
  readonly random: SeededRandom;
  readonly credentials: Credentials;
  /** Undefined until it has a certificate. */
  member: Member | undefined;
  /** The one with which it became a member. */
  firstCertificate: Certificate | undefined;
  /** Set if it has given up, as the daemon would exit. */
  refusal: Refusal | undefined;

  constructor(machine: Machine, site: Site, lane: Lane) {
    const { world } = site.network;
    const { disk, signer } = machine;
    this.machine = machine;
    this.site = site;
    this.lane = lane;
    this.random = new SeededRandom(hash32(`${machine.label} ${machine.starts}`, world.seed));
    this.clock = new LocalClock(world, lane, machine.clock, 1_000);
    const node = { self: signer.id, trustDomain: TRUST_DOMAIN, verifier: site.verifier };
    this.credentials = new Credentials(
      node,
      { anchors: disk.anchors, certificate: undefined },
      disk.credentials,
    );
    adoptOwn(this.credentials, disk.held, this.clock.wall());
    world.plan(world.now, lane, "application", () => this.#obtain());
  }

  /** What both the enrolment and the running node need. */
  get seams() {
    const { credentials, clock, machine, site, lane } = this;
    const { signer, prover } = machine;
    const exchange = site.network.exchangeOf(signer.id, lane);
    return { credentials, clock, signer, prover, exchange, meshName: TRUST_DOMAIN };
  }

  #obtain(): void {
    const { credentials, clock, machine, site } = this;
    if (machine.isLawless === true || credentials.isValid(clock.wall())) {
      this.firstCertificate = credentials.own;
      this.member = new Member(this);
      this.member.start();
      return;
    }
    const addresses = [...site.seeds, ...[...machine.disk.peers.values()].map(({ bind }) => bind)];
    const wish = { ...machine.wish, name: credentials.own?.name ?? machine.wish.name };
    obtainCertificate({ ...this.seams, addresses, wish }, (refusal) => {
      if (refusal === undefined && !machine.disk.isFull) {
        machine.disk.credentials = credentials.stored();
        this.#obtain();
      } else if (refusal?.code === "invalid" || refusal?.code === "declined")
        this.refusal = refusal;
      else clock.at((clock.now() + RETRY_MS) as Millis, () => this.#obtain());
    });
  }
}

/** A process that has a certificate. */
export class Member {
  readonly agent: Process;
  readonly node: MeshNode<LocalInstance>;
  readonly loop: TrustLoop;
  readonly #control: SimControl;
  /** The certificate that was last accepted from each connected peer. */
  readonly #shown = new Map<NodeId, Uint8Array>();
  isInformed = false;

  constructor(agent: Process) {
    const { machine, site, lane, clock, credentials } = agent;
    this.agent = agent;
    for (const list of machine.disk.revocations) credentials.revocations.take(list);
    const control = new SimControl({
      id: machine.signer.id,
      lane,
      address: machine.address,
      network: site.network,
      clock,
      broadcast: site.broadcast,
      topics: [topicOf("")],
      onLinked: (peer, on) => {
        const certificate = site.machineOf(peer)?.agent?.credentials.certificate;
        if (on && certificate !== undefined) this.#shown.set(peer, certificate);
        else this.#shown.delete(peer);
      },
    });
    this.#control = control;
    this.node = this.#createNode({
      start: (listener) => control.start(this.loop.intercept(listener)),
      dial: (address, expect) => control.dial(address, expect),
      isConnected: (peer) => control.isConnected(peer),
      send: (peer, packet) => control.send(peer, packet),
      hangUp: (peer) => control.hangUp(peer),
      publish: (topic, message) => control.publish(topic, message),
    });
    this.loop = this.#createLoop();
  }

  start(): void {
    const { machine, site, lane, credentials } = this.agent;
    const stored = { policies: [], documents: [], peers: [...machine.disk.peers.values()] };
    this.node.control.setTrust(noticeOf(credentials));
    const seeds = site.seeds.filter((seed) => seed !== machine.address);
    this.node.boot(stored, seeds, FIRST_SYNC_MS_MAX, () => {
      this.isInformed = true;
      site.network.answerAt(machine, lane, (question, done) => this.loop.answer(question, done));
      this.loop.start();
    });
    this.#keepUp();
  }

  /** Why this member refuses the other in a handshake; undefined if it does not. */
  refusalOf({ agent: { credentials } }: Member): string | undefined {
    return this.#judge(credentials.self, credentials.certificate ?? new Uint8Array());
  }

  #judge(peer: NodeId, certificate: Uint8Array): string | undefined {
    const { credentials, clock, site } = this.agent;
    const verdict = credentials.judge(peer, certificate, clock.wall());
    if (verdict.ok && peer !== credentials.self) site.onAccepted(this, verdict.certificate);
    if (!verdict.ok && verdict.code === "revoked") site.onRefusedAsRevoked(this, peer);
    return verdict.ok ? undefined : verdict.reason;
  }

  /** Like the real transport, it closes a connection when the peer's certificate expires. */
  #keepUp(round = 0): void {
    const { clock } = this.agent;
    const hasExpired = (bytes: Uint8Array) =>
      (readKeptCertificate(bytes)?.notAfter ?? 0) <= clock.wall();
    if (round % RECHECK_ROUNDS === 0 || [...this.#shown.values()].some(hasExpired)) this.#recheck();
    clock.at((clock.now() + UPKEEP_MS) as Millis, () => this.#keepUp(round + 1));
  }

  #recheck(): void {
    for (const [peer, certificate] of this.#shown) {
      if (this.#judge(peer, certificate) !== undefined) this.#control.hangUp(peer);
    }
  }

  #onChange(what: "certificate" | "issuer" | "roots"): void {
    const { credentials, site } = this.agent;
    const { self, certificate = new Uint8Array() } = credentials;
    site.onChanged(this, what);
    for (const peer of what === "certificate" ? this.#shown.keys() : []) {
      const other = site.machineOf(peer)?.agent?.member;
      if (other === undefined || other.refusalOf(this) !== undefined) continue;
      if (other.#shown.has(self)) other.#shown.set(self, certificate);
    }
    this.node.control.setTrust(noticeOf(credentials));
    this.node.renewCertificate(certificate);
    this.#recheck();
  }

  #createLoop(): TrustLoop {
    const { machine, site, random, seams } = this.agent;
    const { disk } = machine;
    const saving =
      <Field extends "credentials" | "held" | "enrolments">(
        field: Field,
      ): Save<(typeof disk)[Field]> =>
      (value) => {
        if (disk.isFull) return "the disk is full";
        disk[field] = value;
        return undefined;
      };
    const nothing = () => undefined;
    return new TrustLoop({
      ...seams,
      mesh: knownMeshOf(this.node, () => this.isInformed),
      random: random.fork("trust"),
      transport: this.#control,
      forgers: new Forgers(() => 0),
      seeds: () => site.seeds,
      held: disk.held,
      enrolments: disk.enrolments,
      saveHeld: saving("held"),
      saveCredentials: saving("credentials"),
      save: saving("enrolments"),
      objectTo: nothing,
      onChange: (what) => this.#onChange(what),
      onSigned: (certificate, method) => site.onSigned(this, certificate, method),
      onRefused: nothing,
      onRenewalFailed: nothing,
      onMuted: nothing,
      pause: nothing,
    });
  }

  #createNode(control: ControlTransport): MeshNode<LocalInstance> {
    const { machine, site, clock, random, credentials } = this.agent;
    const { signer, address } = machine;
    return new MeshNode(
      {
        clock,
        random,
        signer,
        verifier: site.verifier,
        control,
        // No request is sent in these runs.
        links: { start: () => {}, dial: () => {} },
        revocations: new RevocationExchange(credentials.revocations),
        flushSoon: (callback) => site.network.world.atTurnEnd(callback),
        findInstance: () => undefined,
        serve: () => () => {
          throw new Error("a run of enrolment has no requests");
        },
      },
      {
        self: signer.id,
        epoch: Math.floor(clock.wall()),
        nonce: random.below(0x7fff_ffff),
        certificate: credentials.certificate ?? new Uint8Array(),
        name: machine.wish.name,
        zone: "",
        region: "",
        labels: {},
        version: "0.1.0",
        bind: address,
        link: "",
        membership: MEMBERSHIP_PRESETS.lan,
        checkCertificate: (peer, bytes) => {
          const verdict = credentials.judge(peer, bytes, clock.wall());
          if (!verdict.ok) return { ok: false, reason: verdict.reason, mayOffer: () => false };
          if (peer !== signer.id) site.onAccepted(this, verdict.certificate);
          return {
            ok: true,
            mayOffer: (namespace, name) => mayOffer(verdict.certificate, namespace, name),
          };
        },
        egress: () => "deny",
      },
      this.#listener(),
    );
  }

  #listener(): NodeListener {
    const { machine, site, credentials } = this.agent;
    const { disk } = machine;
    const nothing = () => {};
    return {
      onMemberEvent: ({ kind, peer }) => {
        const bind = site.machineOf(peer)?.address;
        if (kind === "forgotten") disk.peers.delete(peer);
        else if (kind === "joined" && bind !== undefined && bind !== machine.address)
          disk.peers.set(peer, { id: peer, bind });
      },
      onRevocations: () => {
        if (!disk.isFull)
          disk.revocations = credentials.revocations.all().map(({ message }) => message);
        this.#recheck();
      },
      onLinkEvent: nothing,
      onDocument: nothing,
      onRefused: nothing,
      onDirectoryReport: nothing,
      onDialed: nothing,
      onRecord: nothing,
    };
  }
}
