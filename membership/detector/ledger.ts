/**
 * Processes records about members: each is parsed, compared, verified once, and weighed before this
 * node believes it (see beliefs.ts). Announcements by the member itself are believed immediately if
 * its certificate is known. Accusations by others may be wrong: a death that was not preceded by a
 * suspicion, or that only one member reports, becomes a doubt (see hearsay.ts). The subject gets
 * time to refute it, and this node checks for itself whether the subject is reachable.
 */
import type { Signer, Verifier } from "../../core/seams.ts";
import type { Millis, NodeId } from "../../core/types.ts";
import { Beliefs, deathReportKey } from "./beliefs.ts";
import { sendsMax, suspicionBounds } from "./config.ts";
import { Hearsay } from "./hearsay.ts";
import { MemberEvents } from "./member-events.ts";
import { DEAD, SUSPECT } from "./members.ts";
import type { MemberEvent, MembershipOutput } from "./output.ts";
import type { OwnAnnouncement } from "./own.ts";
import type { Shared } from "./parts.ts";
import {
  type Accusation,
  type Announcement,
  compareLives,
  isAuthentic,
  type Life,
  parseRecord,
  type SignedRecord,
} from "./records.ts";
import { Refutation } from "./refutation.ts";
import { Waiting } from "./waiting.ts";

/** How a record arrived. "doubt" is an old death that another node received in a sync. */
export type Via = "rumour" | "page" | "doubt";
/** "stale" means that this node has a newer record and can correct the sender. */
export type Ingested = "news" | "known" | "stale" | "malformed" | "forged" | "full";

/**
 * Old deaths that a new member receives together with the member list are not news to the others.
 */
const JUST_LEARNED_MS = 200;

export interface LedgerParts
  extends Pick<
    Shared,
    "config" | "members" | "observers" | "suspicions" | "peers" | "awareness" | "rumours" | "doubts"
  > {
  readonly signer: Signer;
  readonly verifier: Verifier;
  readonly own: OwnAnnouncement;
  /** Whether this node has seen a valid certificate of the identity. */
  readonly isCertified: (peer: NodeId) => boolean;
  /** The time since which this node's own probes have been answered. */
  readonly healthySince: () => Millis;
  readonly hasWitness: (answers: number, now: Millis) => boolean;
  /** Tries to reach a member that others believe dead. */
  readonly seek: (slot: number, now: Millis, out: MembershipOutput) => void;
  /** Runs before the event is emitted, so that probes and connections are updated first. */
  readonly onEvent: (event: MemberEvent, now: Millis, out: MembershipOutput) => void;
}

export class Ledger {
  readonly #parts: LedgerParts;
  readonly beliefs: Beliefs;
  readonly #events: MemberEvents;
  readonly #hearsay: Hearsay;
  readonly refutation: Refutation;
  readonly #waiting: Waiting;

  constructor(parts: LedgerParts) {
    this.#parts = parts;
    this.#events = new MemberEvents({ ...parts, self: parts.signer.id });
    this.#hearsay = new Hearsay(parts);
    this.beliefs = new Beliefs({ ...parts, hearsay: this.#hearsay, events: this.#events });
    this.#waiting = new Waiting(parts);
    this.refutation = new Refutation({
      ...parts,
      events: this.#events,
      isFromMember: (accusation) => this.#hearsay.isFromMember(accusation),
      announce: (announcement, now, out) => this.beliefs.announce(announcement, now, out),
    });
  }

  /** This node's current announcement. */
  get own(): Announcement {
    return this.#parts.own.current;
  }

  /** The accusation against the peer, preceded by the announcement of the accused life. */
  caseAgainst(peer: NodeId): readonly SignedRecord[] {
    const { members } = this.#parts;
    if (!members.hasAccused && this.#hearsay.size === 0) return [];
    const slot = members.slotOf(peer);
    if (slot === undefined) return [];
    const against = members.accusation(slot) ?? this.#hearsay.accusation(slot);
    const announcement = members.announcement(slot);
    return against === undefined || announcement === undefined ? [] : [announcement, against];
  }

  isAccused(slot: number): boolean {
    const { members } = this.#parts;
    return (members.accusation(slot) ?? this.#hearsay.accusation(slot)) !== undefined;
  }

  /** True while this node is accused but waits to refute until its own network is healthy. */
  get isHeldBack(): boolean {
    return this.refutation.isHeldBack;
  }

  ingest(wire: Uint8Array, from: NodeId, via: Via, now: Millis, out: MembershipOutput): Ingested {
    const { members, signer, verifier } = this.#parts;
    const known = members.registry.find(wire);
    const record = known ?? parseRecord(wire);
    if (record === undefined) return "malformed";
    const verified = () => known !== undefined || isAuthentic(record, verifier);
    if (record.subject === signer.id) {
      return record.kind === "announcement"
        ? this.refutation.onAnnouncement(record, verified, now, out)
        : this.refutation.onAccusation(record, verified, now, out);
    }
    if (!this.#waiting.mustWait(record)) return this.#weigh(record, verified, from, via, now, out);
    if (this.#waiting.has(record)) return "known";
    if (!verified()) return "forged";
    this.#waiting.hold(record, from, via);
    return "known";
  }

  /** A certificate of this identity arrived: process the records that were waiting for it. */
  onCertified(peer: NodeId, now: Millis, out: MembershipOutput): void {
    if (this.#parts.members.slotOf(peer) === undefined) this.#resume(peer, now, out);
  }

  #resume(subject: NodeId, now: Millis, out: MembershipOutput): void {
    for (const { record, from, via } of this.#waiting.take(subject)) {
      this.#weigh(record, () => true, from, via, now, out);
    }
  }

  #weigh(
    record: SignedRecord,
    verified: () => boolean,
    from: NodeId,
    via: Via,
    now: Millis,
    out: MembershipOutput,
  ): Ingested {
    if (!this.#parts.members.isNews(record)) return this.#ingestKnown(record, from, verified, now);
    if (record.kind === "accusation") {
      return this.#weighAccusation(record, verified, from, via, now, out);
    }
    if (!verified()) return "forged";
    if (this.#waiting.holdIfFlapping(record, from, via, now)) return "known";
    const isTaken = this.beliefs.adopt(record, from, via !== "page", now, out);
    this.#resume(record.subject, now, out);
    return isTaken ? "news" : "full";
  }

  #weighAccusation(
    accusation: Accusation,
    verified: () => boolean,
    from: NodeId,
    via: Via,
    now: Millis,
    out: MembershipOutput,
  ): Ingested {
    const isSuspicion = accusation.verdict === "suspect";
    // Recent accusations must come from a present member. Only an old death may outlive its
    // accuser.
    const isFresh = isSuspicion || via === "rumour";
    if (isFresh && !this.#hearsay.isFromMember(accusation)) return "known";
    if (!verified()) return "forged";
    if (isSuspicion && this.#hearsay.isDiscredited(accusation, now)) {
      return this.#noteSuspicion(accusation, now);
    }
    if (this.#hearsay.isDoubtful(accusation, via, now)) {
      return this.#doubt(accusation, from, via, now, out);
    }
    return this.beliefs.adopt(accusation, from, via !== "page", now, out) ? "news" : "full";
  }

  /** Not shown, but it counts if other members agree. */
  #noteSuspicion(accusation: Accusation, now: Millis): Ingested {
    const { members, suspicions } = this.#parts;
    const slot = members.slotOf(accusation.subject) as number;
    suspicions.confirm(suspicions.open(slot, accusation, now), accusation.accuser);
    return "known";
  }

  /** Each accusation is forwarded unchanged, so that other nodes also receive two of them. */
  #doubt(
    accusation: Accusation,
    from: NodeId,
    via: Via,
    now: Millis,
    out: MembershipOutput,
  ): Ingested {
    const { members, doubts, rumours } = this.#parts;
    const { subject, accuser } = accusation;
    const slot = members.slotOf(subject) as number;
    if (!this.#hearsay.add(slot, accusation, now)) return "known";
    // This node checks for itself, but shows and forwards only accusations by credible accusers.
    if (this.#hearsay.isDiscredited(accusation, now) || !this.#isKnown(accuser)) return "known";
    if (!members.registry.find(accusation.bytes)) members.registry.remember(accusation);
    if (via === "rumour") rumours.add(deathReportKey(subject, accuser), accusation.bytes, from);
    else if (now - members.since(slot) > JUST_LEARNED_MS) {
      doubts.add(subject, accusation.bytes, from);
    }
    if (this.#hearsay.isHeard(subject, now)) return "news";
    const before = members.rank(slot);
    // A report of its death is no reason to send requests to it again.
    if (before === DEAD && this.beliefs.isPrivate(slot)) return "news";
    members.showAs(slot, SUSPECT, now);
    const why = `dead, reported by ${accuser}`;
    this.#events.report({ slot, before, why }, now, out);
    return "news";
  }

  /**
   * A record that does not change the table may still confirm a suspicion, or be older than ours.
   */
  #ingestKnown(record: SignedRecord, from: NodeId, verified: () => boolean, now: Millis): Ingested {
    const { members, suspicions, rumours, signer, config } = this.#parts;
    const slot = members.slotOf(record.subject) as number;
    const life = members.life(slot) as Life;
    const order = compareLives(record, life);
    if (rumours.size > 0) {
      rumours.onHeardAgain(record.key, from, sendsMax(config, members.present));
    }
    if (record.kind === "announcement") {
      const isBuried = members.accusation(slot) !== undefined && members.rank(slot) >= DEAD;
      const isForeign = record.nonce !== members.announcement(slot)?.nonce;
      return order < 0 || (order === 0 && (isBuried || isForeign)) ? "stale" : "known";
    }
    if (order < 0) return "stale";
    if (order > 0 || members.rank(slot) !== SUSPECT) return "known";
    if (record.verdict !== "suspect" || record.accuser === signer.id) return "known";
    if (!this.#hearsay.isFromMember(record)) return "known";
    const suspicion = suspicions.open(slot, life, now);
    if (suspicion.accusers.has(record.accuser)) return "known";
    if (!verified()) return "forged";
    if (!suspicions.confirm(suspicion, record.accuser)) return "known";
    if (!members.registry.find(record.bytes)) members.registry.remember(record);
    rumours.add(record.key, record.bytes, from);
    return "news";
  }

  /** Members, present or not, and certified identities: those cannot be invented. */
  #isKnown(accuser: NodeId): boolean {
    const { members, isCertified } = this.#parts;
    return members.slotOf(accuser) !== undefined || isCertified(accuser);
  }

  /** This node found the subject unreachable, so the accusation is true. */
  confirmDoubt(slot: number, now: Millis, out: MembershipOutput): void {
    const accusation = this.#hearsay.settle(slot);
    if (accusation === undefined || !this.#parts.members.isNews(accusation)) return;
    this.beliefs.adopt(accusation, undefined, true, now, out);
  }

  /** The records to send to a peer that has older ones about the member. */
  correction(wire: Uint8Array): readonly SignedRecord[] {
    const { members, own, signer } = this.#parts;
    const record = members.registry.find(wire) ?? parseRecord(wire);
    if (record === undefined) return [];
    if (record.subject === signer.id) return [own.current];
    const slot = members.slotOf(record.subject);
    return slot === undefined ? [] : members.recordsOf(slot);
  }

  /** When this node next checks whether a member reported dead is reachable. */
  nextLookAt(): Millis | undefined {
    return this.#hearsay.nextLookAt();
  }

  look(now: Millis, out: MembershipOutput): void {
    for (const slot of this.#hearsay.takeLooks(now)) this.#parts.seek(slot, now, out);
  }

  /** Processes whatever is due: doubts that were not refuted, refutations, address changes. */
  onTick(now: Millis, out: MembershipOutput): void {
    const { members } = this.#parts;
    for (const { slot, belief } of this.#hearsay.takeDue(now)) {
      if (belief === undefined)
        this.beliefs.show(slot, undefined, "this node still hears from it", now, out);
      else if (members.isNews(belief)) this.beliefs.adopt(belief, undefined, false, now, out);
    }
    this.refutation.onTick(now, out);
    this.refutation.checkRival(now, out);
    for (const member of this.#waiting.takeMoving()) this.#resume(member, now, out);
    this.#reviewSuspicions(now, out);
    members.expire(now);
  }

  /**
   * Handles suspicions that outlived their maximum duration. If one is shown, its accuser is gone
   * or no other member accepted it, so the subject may not know of it: this node dials the subject
   * and notifies it once connected. One that was only noted is dropped.
   */
  #reviewSuspicions(now: Millis, out: MembershipOutput): void {
    const { members, suspicions, config, seek } = this.#parts;
    if (!members.hasAccused && suspicions.size === 0) return;
    const { maxMs } = suspicionBounds(config, members.present);
    for (const [slot, { verdict }] of members.accused()) {
      if (verdict === "suspect" && now - members.since(slot) > maxMs) seek(slot, now, out);
    }
    suspicions.expire((now - maxMs) as Millis, (slot) => members.rank(slot) === SUSPECT);
  }
}
