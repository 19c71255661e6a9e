/**
 * The failure detector and member table of one node: K-observer SWIM with Lifeguard (see
 * docs/internals/membership.md). This facade routes inputs to the components that decide: `ledger` what to
 * believe, `probe` who answers, `verdicts` whom to accuse, `connections` whom to dial,
 * `member-sync` how tables are compared.
 *
 * Every death is recoverable without an operator: dead members and seeds are retried forever, and
 * every contact notifies a member that is believed dead.
 */
import type { CloseReason } from "../../core/seams.ts";
import type { MemberState, Millis, NodeId } from "../../core/types.ts";
import type { Ingested } from "./ledger.ts";
import type { MemberRow, MemberSnapshot } from "./member-rows.ts";
import type { Members } from "./members.ts";
import type { MembershipOptions } from "./options.ts";
import type { MembershipOutput, PacketVerdict } from "./output.ts";
import { decodeMemberPacket, decodePlain, type MemberPacket } from "./packets.ts";
import { createParts, createSharedParts, type Parts } from "./parts.ts";
import type { Detour } from "./probe.ts";
import type { Announcement } from "./records.ts";

export type { MemberRow } from "./member-rows.ts";
export type { MembershipOptions } from "./options.ts";
export type { MemberEvent, MembershipOutput, PacketVerdict } from "./output.ts";

/** Connections beyond this are refused; the transport's own limit is lower. */
const PEERS_MAX = 2_048;
/**
 * A deadline met this late, or an event-loop delay this long, means that this process was stalled.
 */
const STALL_MS = 300;
const TICK_MS = 1_000;
/** How often a connected peer is asked again for an announcement that is still missing. */
const RESYNC_MS = 1_000;

export class Membership {
  readonly #options: MembershipOptions;
  readonly #shared = createSharedParts();
  #parts: Parts | undefined;
  #overlayVersion = 0;
  #tickAt = 0 as Millis;
  #stalledAt: Millis | undefined;
  #hasLeft = false;

  constructor(options: MembershipOptions) {
    this.#options = options;
  }

  start(now: Millis, out: MembershipOutput): void {
    this.#parts = createParts(this.#options, this.#shared, now);
    this.#tickAt = (now + TICK_MS) as Millis;
    this.#parts.beliefs.announce(this.#parts.own.current, now, out);
  }

  /** Read-only. */
  get table(): Members {
    return this.#running().members;
  }

  /** This node's own announcement. */
  get ownAnnouncement(): Announcement {
    return this.#running().own.current;
  }

  /**
   * Starts with a copy of another node's table, which includes this node's announcement, instead of
   * an empty one. Simulations use it to start with a mesh that formed long ago. Nothing is
   * spread.
   */
  takeOver(table: Members, now: Millis): void {
    const { members, observers, connections } = this.#running();
    members.takeOver(table, now);
    observers.onReplaced();
    connections.onReplaced(now);
    this.#settle(now);
  }

  /** Seeds are retried forever, quickly while this node is connected to too few members. */
  addSeeds(addresses: readonly string[], now: Millis, out: MembershipOutput): void {
    this.#running().connections.addSeeds(addresses, now);
    this.#running().connections.onDeadline(now, out);
    this.#settle(now);
  }

  removeSeeds(addresses: readonly string[]): void {
    this.#running().connections.removeSeeds(addresses);
  }

  /** Announces that other nodes now reach this one at `bind`. */
  moveTo(bind: string, now: Millis, out: MembershipOutput): void {
    const { own, beliefs, dissemination, connections } = this.#running();
    if (own.current.bind === bind || this.#hasLeft) return;
    beliefs.announce(own.moveTo(bind), now, out);
    dissemination.sendToAll(own.current.bytes, out);
    connections.onMoved(now);
    this.#settle(now);
  }

  /** Why the other members hold this node for gone; undefined if it knows of no reason. */
  get absence(): string | undefined {
    return this.#parts?.ledger.refutation.absence;
  }

  /** Learns a peer's address from disk or from a directory document. The newest address wins. */
  learnAddress(peer: NodeId, bind: string, now: Millis, _out: MembershipOutput): void {
    this.#running().connections.learnAddress(peer, bind, now);
    this.#settle(now);
  }

  /** A document of this identity arrived, so its certificate is valid. */
  onCertified(peer: NodeId, now: Millis, out: MembershipOutput): void {
    this.#running().ledger.onCertified(peer, now, out);
    this.#settle(now);
  }

  onConnected(id: NodeId, address: string | undefined, now: Millis, out: MembershipOutput): void {
    const { connections, prober, verdicts, sync, members, dissemination, ledger } = this.#running();
    connections.onConnected(id, address, now);
    const isTooMany =
      this.#shared.peers.size >= PEERS_MAX && this.#shared.peers.get(id) === undefined;
    if (id === this.#options.self || this.#hasLeft || isTooMany) {
      out.hangUp(id);
      return;
    }
    const { peer, isNew } = this.#shared.peers.add(id, address, now);
    verdicts.onEvidenceOfLife(id, false, now, out);
    ledger.onCertified(id, now, out);
    const slot = members.slotOf(id);
    if (slot !== undefined && isNew) prober.reset(slot);
    dissemination.introduce(peer, now, out);
    // The dialling side starts the sync. If both sides think that the other one dialled, the next
    // periodic sync makes up for it.
    if (address !== undefined) sync.onDialled(id, now, out);
    prober.onConnected(id, out);
    this.#settle(now);
  }

  onDisconnected(id: NodeId, reason: CloseReason, now: Millis, out: MembershipOutput): void {
    const { connections, verdicts, members } = this.#running();
    if (!this.#shared.peers.remove(id) || this.#hasLeft) return;
    const slot = members.slotOf(id);
    if (slot !== undefined && members.isPresent(slot) && reason.kind !== "closed") {
      verdicts.onReset(id, now);
      connections.dial(slot, now, out);
    } else if (slot !== undefined) connections.onClosed(slot, now);
    this.#settle(now);
  }

  onDialFailed(
    address: string,
    expected: NodeId | undefined,
    reason: CloseReason,
    now: Millis,
    out: MembershipOutput,
  ): void {
    if (this.#hasLeft) return;
    const { connections, verdicts, ledger } = this.#running();
    if (expected === this.#options.self) {
      ledger.refutation.onRivalDialFailed(address, reason, now, out);
      this.#settle(now);
      return;
    }
    const slot = connections.onDialFailed(address, expected, reason, now);
    if (slot !== undefined && reason.kind === "refused") {
      ledger.confirmDoubt(slot, now, out);
      verdicts.onRefused(slot, now, out);
    }
    this.#settle(now);
  }

  /** Any authenticated bytes from a peer, on either plane, count as a sign of life. */
  onHeard(peer: NodeId, now: Millis): void {
    this.#shared.peers.onHeard(peer, now);
  }

  /**
   * The fast path for most packets: a ping or ack without records (starting at `at`) from a member
   * that nobody accuses. It changes neither deadlines nor anything visible. Returns false, without
   * any effect, if the packet does not qualify.
   */
  onCalmPacket(
    from: NodeId,
    bytes: Uint8Array,
    at: number,
    now: Millis,
    out: MembershipOutput,
  ): boolean {
    const packet = decodePlain(bytes, at);
    if (packet === undefined || this.#hasLeft || this.#isQuestioned(from)) return false;
    this.#shared.peers.onHeard(from, now);
    const { prober } = this.#running();
    if (packet.kind === "ping") prober.onPing(from, packet.seq, out);
    else prober.onAck(from, packet.seq, now, out);
    return true;
  }

  /** True if a sign of life from the peer may change a belief, or must be answered with a notice. */
  #isQuestioned(peer: NodeId): boolean {
    const { members, beliefs, verdicts, ledger } = this.#running();
    const { suspicions, peers } = this.#shared;
    if (verdicts.isReset(peer) || peers.isContested(peer)) return true;
    const slot = members.slotOf(peer);
    if (slot === undefined) return false;
    return beliefs.isPrivate(slot) || suspicions.get(slot) !== undefined || ledger.isAccused(slot);
  }

  onPacket(from: NodeId, bytes: Uint8Array, now: Millis, out: MembershipOutput): PacketVerdict {
    if (this.#hasLeft) return "ignored";
    const packet = decodeMemberPacket(bytes);
    if (packet === undefined) return "malformed";
    if (packet.kind === "unknown") return "ignored";
    this.#shared.peers.onHeard(from, now);
    const { verdicts, dissemination } = this.#running();
    verdicts.onEvidenceOfLife(from, false, now, out);
    const verdict = this.#dispatch(from, packet, now, out);
    dissemination.notifyIfReplaced(from, out);
    dissemination.notifyIfAccused(from, now, out);
    this.#settle(now);
    return verdict;
  }

  /**
   * Reports how late the event loop ran. It lowers local health; a long delay counts as a stall.
   */
  onLoopDelay(delayMs: number, now: Millis, _out: MembershipOutput): void {
    if (this.#hasLeft) return;
    if (delayMs > STALL_MS) this.#onStall(delayMs, now);
    else this.#shared.awareness.onLoopDelay(delayMs);
    this.#settle(now);
  }

  /** Announces to all members that this node is about to leave and should get no new work. */
  setLeaving(now: Millis, out: MembershipOutput): void {
    const { own, beliefs, dissemination } = this.#running();
    if (own.current.leaving || this.#hasLeft) return;
    beliefs.announce(own.raise(own.current, { leaving: true, left: false }), now, out);
    dissemination.sendToAll(own.current.bytes, out);
    this.#settle(now);
  }

  /** Announces to all connected members that this node has left, then stops for good. */
  leave(now: Millis, out: MembershipOutput): void {
    if (this.#hasLeft) return;
    const { own, beliefs, dissemination } = this.#running();
    beliefs.announce(own.raise(own.current, { leaving: true, left: true }), now, out);
    dissemination.sendToAll(own.current.bytes, out);
    this.#hasLeft = true;
    this.#shared.rumours.clear();
    this.#shared.doubts.clear();
  }

  /**
   * Records an operator's decision that a dead or left member will not come back, and spreads it.
   */
  forget(peer: NodeId, now: Millis, out: MembershipOutput): boolean {
    const { members, beliefs } = this.#running();
    const slot = members.slotOf(peer);
    const state = slot === undefined ? undefined : members.state(slot);
    if (slot === undefined || (state !== "dead" && state !== "left")) return false;
    beliefs.accuse(slot, "forgotten", "operator", now, out);
    this.#settle(now);
    return true;
  }

  onDeadline(now: Millis, out: MembershipOutput): void {
    const due = this.nextDeadline();
    if (due === undefined || due > now) return;
    if (now - due > STALL_MS) this.#onStall(now - due, now);
    const { prober, verdicts, connections, sync, dissemination, ledger } = this.#running();
    prober.onDeadline(now, out);
    verdicts.onDeadline(now, out);
    ledger.look(now, out);
    connections.onDeadline(now, out);
    sync.onDeadline(now, out);
    if (this.#tickAt <= now) this.#tick(now, out);
    this.#settle(now);
    dissemination.onDeadline(now, out);
  }

  nextDeadline(): Millis | undefined {
    if (this.#parts === undefined || this.#hasLeft) return undefined;
    const { prober, verdicts, connections, sync, dissemination, ledger } = this.#parts;
    let next = Math.min(
      prober.nextDeadline(),
      connections.nextDeadline(),
      sync.nextDeadline(),
      this.#tickAt,
    );
    for (const at of [verdicts.nextDeadline(), dissemination.nextDeadline(), ledger.nextLookAt()]) {
      if (at !== undefined && at < next) next = at;
    }
    return next as Millis;
  }

  /**
   * All members that are not forgotten, including this node. Returns the same object until a row
   * changes.
   */
  snapshot(): MemberSnapshot {
    return this.#running().rows.snapshot();
  }

  /** A single row, without building the whole snapshot. */
  row(peer: NodeId): MemberRow | undefined {
    return this.#running().rows.row(peer);
  }

  /**
   * Number of rows removed without an event; when it changes, listeners that track single rows must
   * read the snapshot again.
   */
  get dropped(): number {
    return this.#parts?.members.dropped ?? 0;
  }

  state(peer: NodeId): MemberState | undefined {
    const { members } = this.#running();
    const slot = members.slotOf(peer);
    return slot === undefined ? undefined : members.state(slot);
  }

  /**
   * Members that only other nodes can reach, although this node should: the network between the two
   * is broken.
   */
  detours(now: Millis): readonly Detour[] {
    return this.#running().prober.detours(now);
  }

  /** The smoothed round trips of this node's probes. */
  roundTrips(): readonly { readonly id: NodeId; readonly ms: number }[] {
    return [...this.#shared.peers.all()].flatMap(({ id, rttMs: ms }) =>
      ms === undefined ? [] : { id, ms },
    );
  }

  /** Figures for metrics and `status`. */
  health(): {
    /** Present members: alive or suspect, including this node. */
    readonly members: number;
    /** Local health, from 0 (healthy) to 8 (worst). */
    readonly awareness: number;
    readonly peers: number;
    readonly rumours: number;
    readonly suspicions: number;
    readonly subjects: number;
  } {
    return {
      members: this.#running().members.present,
      awareness: this.#shared.awareness.score,
      peers: this.#shared.peers.size,
      rumours: this.#shared.rumours.size + this.#shared.doubts.size,
      suspicions: this.#shared.suspicions.own().size,
      subjects: this.#running().observers.subjects().length,
    };
  }

  #running(): Parts {
    if (this.#parts === undefined) throw new Error("assertion failed: Membership is started first");
    return this.#parts;
  }

  #dispatch(
    from: NodeId,
    packet: Exclude<MemberPacket, { kind: "unknown" }>,
    now: Millis,
    out: MembershipOutput,
  ): PacketVerdict {
    const { prober, sync, dissemination } = this.#running();
    if (packet.kind === "page") return verdictOf(sync.onPage(from, packet, now, out));
    if (packet.kind === "pull") {
      sync.onPull(from, packet.wanted, out);
      return "ok";
    }
    const verdict = dissemination.ingest(packet.records, from, "rumour", now, out);
    if (verdict !== "ok") return verdict;
    switch (packet.kind) {
      case "ping":
        prober.onPing(from, packet.seq, out);
        return "ok";
      case "ack":
        prober.onAck(from, packet.seq, now, out);
        return "ok";
      case "ping_req":
        prober.onPingReq(from, packet.seq, packet.target, now, out);
        return "ok";
      case "answer":
        prober.onAnswer(from, packet.seq, packet.answered, now, out);
        return "ok";
      case "push":
        return dissemination.ingest(packet.doubts, from, "doubt", now, out);
      case "sync":
        sync.onSync(from, packet.buckets, out);
        return "ok";
    }
  }

  #tick(now: Millis, out: MembershipOutput): void {
    this.#tickAt = (now + TICK_MS) as Millis;
    const { ledger, members, sync, dissemination } = this.#running();
    ledger.onTick(now, out);
    for (const peer of this.#shared.peers.all()) {
      const slot = members.slotOf(peer.id);
      const isUnknown = slot === undefined || members.announcement(slot) === undefined;
      const isRecent = peer.syncedAt !== undefined && now - peer.syncedAt < RESYNC_MS;
      if (isUnknown && !isRecent) {
        dissemination.introduce(peer, now, out);
        sync.start(peer.id, now, out);
      } else {
        dissemination.notifyIfAccused(peer.id, now, out);
      }
    }
  }

  /**
   * After each input: applies overlay changes to the probes and schedules a push of new rumours.
   */
  #settle(now: Millis): void {
    const { observers, prober, dissemination } = this.#running();
    if (observers.version !== this.#overlayVersion) {
      this.#overlayVersion = observers.version;
      prober.setSubjects(observers.subjects(), now);
    }
    dissemination.onInput(now);
  }

  #onStall(stallMs: number, now: Millis): void {
    const { prober, verdicts } = this.#running();
    const isCounted = this.#stalledAt !== undefined && now - this.#stalledAt < TICK_MS;
    if (!isCounted) this.#shared.awareness.onLoopDelay(stallMs);
    this.#stalledAt = now;
    prober.onStall(now);
    verdicts.onStall(stallMs, now);
  }
}

function verdictOf(outcome: Ingested): PacketVerdict {
  return outcome === "malformed" || outcome === "forged" ? outcome : "ok";
}
