import type { Millis, NodeId } from "../../core/types.ts";
import { sendsMax } from "./config.ts";
import type { Ledger, Via } from "./ledger.ts";
import type { MembershipOutput, PacketVerdict } from "./output.ts";
import { encodeMemberPacket, type MemberPacket, type RecordBytes } from "./packets.ts";
import type { Shared } from "./parts.ts";
import type { Peer } from "./peers.ts";
import { PIGGYBACK_BYTES_MAX, PUSH_BYTES_MAX } from "./rumours.ts";

/** Minimum interval between notices to a member believed suspect or dead. */
const NOTICE_INTERVAL_MS = 500;
/** Corrections of outdated records per peer and second: enough to converge, too few for a storm. */
const CORRECTIONS_PER_SECOND = 32;

export interface DisseminationParts
  extends Pick<Shared, "config" | "random" | "members" | "peers" | "rumours" | "doubts"> {
  readonly ledger: Ledger;
}

export class Dissemination {
  readonly #parts: DisseminationParts;
  #pushAt: Millis | undefined;

  constructor(parts: DisseminationParts) {
    this.#parts = parts;
  }

  nextDeadline(): Millis | undefined {
    return this.#pushAt;
  }

  /** Called after each input: new rumours are sent together after a short delay. */
  onInput(now: Millis): void {
    const { rumours, doubts, config } = this.#parts;
    const hasRumours = rumours.takeFresh();
    if (!doubts.takeFresh() && !hasRumours) return;
    const at = (now + config.pushDelayMs) as Millis;
    if (this.#pushAt === undefined || this.#pushAt > at) this.#pushAt = at;
  }

  /**
   * Pushes rumours to a few random peers that lack one; the remaining peers follow at the rumour
   * interval.
   */
  onDeadline(now: Millis, out: MembershipOutput): void {
    if (this.#pushAt === undefined || this.#pushAt > now) return;
    const { rumours, doubts, config, peers, random } = this.#parts;
    const sendsMax = this.#sendsMax();
    const isLacking = ({ id }: Peer) => rumours.isNewsTo(id) || doubts.isNewsTo(id);
    for (const { id } of peers.draw(config.rumourFanout, random, isLacking)) {
      const records = rumours.take(id, PUSH_BYTES_MAX, sendsMax);
      const old = doubts.take(id, PUSH_BYTES_MAX, sendsMax);
      // Another peer may have got the last copy in this round.
      if (records.length + old.length > 0) push(id, records, old, out);
    }
    if (peers.size > 0) {
      const all = Array.from(peers.all(), ({ id }) => id);
      rumours.dropKnown(all);
      doubts.dropKnown(all);
    }
    const hasMore = rumours.size + doubts.size > 0;
    this.#pushAt = hasMore ? ((now + config.rumourIntervalMs) as Millis) : undefined;
  }

  send(
    to: NodeId,
    packet: Extract<MemberPacket, { kind: "ping" | "ack" | "ping_req" | "answer" }>,
    out: MembershipOutput,
  ): void {
    const records = this.#parts.rumours.take(to, PIGGYBACK_BYTES_MAX, this.#sendsMax());
    out.send(to, encodeMemberPacket({ ...packet, records }));
  }

  /**
   * The first packet on a connection: this node's announcement and any accusation against the peer.
   */
  introduce(peer: Peer, now: Millis, out: MembershipOutput): void {
    push(peer.id, [this.#parts.ledger.own.bytes], [], out);
    this.notifyIfAccused(peer.id, now, out);
  }

  /** Replies to the process that just sent something, which may be the one that was replaced. */
  notifyIfReplaced(id: NodeId, out: MembershipOutput): void {
    const { peers, members } = this.#parts;
    if (!peers.takeNotice(id)) return;
    const slot = members.slotOf(id);
    const announcement = slot === undefined ? undefined : members.announcement(slot);
    if (announcement !== undefined) push(id, [announcement.bytes], [], out);
  }

  /**
   * A suspect or dead member can only refute accusations that it knows of. One that has been silent
   * since the last notice still has to read that.
   */
  notifyIfAccused(id: NodeId, now: Millis, out: MembershipOutput): void {
    const { peers, ledger } = this.#parts;
    const against = ledger.caseAgainst(id);
    if (against.length === 0) return;
    const peer = peers.get(id);
    if (peer === undefined) return;
    const { notifiedAt = Number.NEGATIVE_INFINITY, heardAt } = peer;
    if (heardAt <= notifiedAt || now - notifiedAt < NOTICE_INTERVAL_MS) return;
    peer.notifiedAt = now;
    push(
      id,
      against.map((record) => record.bytes),
      [],
      out,
    );
  }

  sendToAll(record: Uint8Array, out: MembershipOutput): void {
    for (const peer of this.#parts.peers.all()) push(peer.id, [record], [], out);
  }

  /** Applies records; if this node has newer ones, it sends them back to the sender. */
  ingest(
    records: RecordBytes,
    from: NodeId,
    via: Via,
    now: Millis,
    out: MembershipOutput,
  ): PacketVerdict {
    const { ledger } = this.#parts;
    const corrections: Uint8Array[] = [];
    for (const wire of records) {
      const outcome = ledger.ingest(wire, from, via, now, out);
      if (outcome === "malformed" || outcome === "forged") return outcome;
      if (outcome !== "stale" || !this.#mayCorrect(from, now)) continue;
      for (const record of ledger.correction(wire)) corrections.push(record.bytes);
    }
    if (corrections.length > 0) push(from, corrections, [], out);
    return "ok";
  }

  #mayCorrect(to: NodeId, now: Millis): boolean {
    const peer = this.#parts.peers.get(to);
    if (peer === undefined) return false;
    if (now - peer.correctedAt >= 1_000) {
      peer.correctedAt = now;
      peer.corrections = 0;
    }
    peer.corrections += 1;
    return peer.corrections <= CORRECTIONS_PER_SECOND;
  }

  #sendsMax(): number {
    const { config, members } = this.#parts;
    return sendsMax(config, members.present);
  }
}

function push(to: NodeId, records: RecordBytes, doubts: RecordBytes, out: MembershipOutput): void {
  out.send(to, encodeMemberPacket({ kind: "push", records, doubts }));
}
