/**
 * What this node believes about each member. When a belief changes, suspicions and doubts that it
 * settles are closed, the record is spread, and an event is emitted. Verdicts reached while this
 * node is isolated stay local and are never spread.
 */
import type { Signer } from "../../core/seams.ts";
import type { Millis, NodeId } from "../../core/types.ts";
import type { Hearsay } from "./hearsay.ts";
import { type MemberEvents, whyOf } from "./member-events.ts";
import { ABSENT, type DEAD, type Rank, SUSPECT } from "./members.ts";
import type { MembershipOutput } from "./output.ts";
import type { Shared } from "./parts.ts";
import {
  type Accusation,
  type Announcement,
  type Basis,
  rumourKey,
  type SignedRecord,
  signAccusation,
  type Verdict,
} from "./records.ts";

/**
 * In larger clusters, announcements of new members are sent fewer times: many join at once, and
 * syncs spread them, too.
 */
const FULL_SPREAD_MEMBERS_MAX = 64;

export interface BeliefParts extends Pick<Shared, "members" | "suspicions" | "peers" | "rumours"> {
  readonly signer: Signer;
  readonly hearsay: Hearsay;
  readonly events: MemberEvents;
}

export class Beliefs {
  readonly #parts: BeliefParts;
  /** Members shown in a worse state than recorded, because this node was isolated. */
  readonly #private = new Set<number>();

  constructor(parts: BeliefParts) {
    this.#parts = parts;
  }

  /** Applies and spreads this node's own announcement. */
  announce(announcement: Announcement, now: Millis, out: MembershipOutput): void {
    this.adopt(announcement, undefined, true, now, out);
  }

  /** Signs and spreads an accusation against a member's current life. */
  accuse(slot: number, verdict: Verdict, basis: Basis, now: Millis, out: MembershipOutput): void {
    const { members, signer, rumours } = this.#parts;
    const life = members.life(slot);
    if (life === undefined) return;
    const subject = members.registry.idOf(slot);
    const { epoch, incarnation } = life;
    const accusation = signAccusation(signer, { subject, epoch, incarnation, verdict, basis });
    if (members.isNews(accusation)) this.adopt(accusation, undefined, true, now, out);
    else rumours.add(accusation.key, accusation.bytes, undefined);
  }

  /** Returns false if the table is full. */
  adopt(
    record: SignedRecord,
    from: NodeId | undefined,
    isRelayed: boolean,
    now: Millis,
    out: MembershipOutput,
  ): boolean {
    const { members, suspicions, rumours, signer } = this.#parts;
    const known = members.slotOf(record.subject);
    const before = known === undefined ? ABSENT : members.rank(known);
    const change = members.apply(record, now);
    if (change === undefined) return false;
    const { slot, replaced } = change;
    if (!members.registry.find(record.bytes)) members.registry.remember(record);
    this.#private.delete(slot);
    if (record.kind === "announcement") this.#onAnnouncement(slot, record, replaced, now);
    if (change.after !== SUSPECT) this.#endSuspicion(slot, record.subject);
    else if (record.kind === "accusation") {
      const suspicion = suspicions.open(slot, record, now);
      if (record.accuser !== signer.id) suspicions.confirm(suspicion, record.accuser);
    }
    const { subject } = record;
    rumours.drop(rumourKey("announcement", subject));
    rumours.drop(rumourKey("verdict", subject));
    if (isRelayed) this.#spread(record, before, from);
    const confirmed = this.#reviseDoubt(slot, now);
    this.#parts.events.report({ slot, before, why: whyOf(record), record, replaced }, now, out);
    if (confirmed !== undefined) this.adopt(confirmed, undefined, true, now, out);
    return true;
  }

  get hasPrivateVerdicts(): boolean {
    return this.#private.size > 0;
  }

  isPrivate(slot: number): boolean {
    return this.#private.has(slot);
  }

  /** Shows a verdict reached while this node was isolated, without spreading it. */
  showPrivately(
    slot: number,
    rank: typeof SUSPECT | typeof DEAD,
    now: Millis,
    out: MembershipOutput,
  ): void {
    this.#private.add(slot);
    this.show(slot, rank, "this node is isolated", now, out);
  }

  /** The member answered: show what the records say again. */
  clearPrivate(slot: number, now: Millis, out: MembershipOutput): void {
    if (this.#private.delete(slot)) this.#withdraw(slot, "heard from again", now, out);
  }

  /**
   * Members that are still silent may really be gone; new probes will tell. A verdict that another
   * member shares stands until that doubt is settled.
   */
  clearAllPrivate(now: Millis, out: MembershipOutput): void {
    const { hearsay } = this.#parts;
    const slots = [...this.#private].filter((slot) => hearsay.accusation(slot) === undefined);
    for (const slot of slots) this.#private.delete(slot);
    for (const slot of slots) this.#withdraw(slot, "this node is no longer isolated", now, out);
  }

  #withdraw(slot: number, why: string, now: Millis, out: MembershipOutput): void {
    this.#parts.suspicions.withdraw(slot);
    this.show(slot, undefined, why, now, out);
  }

  /** Shows a worse state than the records say or, if `rank` is undefined, the recorded state. */
  show(
    slot: number,
    rank: Rank | undefined,
    why: string,
    now: Millis,
    out: MembershipOutput,
  ): void {
    const { members } = this.#parts;
    const before = members.rank(slot);
    members.showAs(slot, rank, now);
    this.#parts.events.report({ slot, before, why }, now, out);
  }

  #onAnnouncement(
    slot: number,
    announcement: Announcement,
    replaced: Announcement | undefined,
    now: Millis,
  ): void {
    const { peers, rumours } = this.#parts;
    const { subject, nonce } = announcement;
    if (replaced !== undefined && replaced.nonce !== nonce) peers.onReplaced(subject, now);
    for (const accuser of this.#parts.hearsay.onAnnouncement(slot, announcement, replaced, now)) {
      rumours.drop(deathReportKey(subject, accuser));
    }
  }

  /** Stops spreading accusations against the previous life. */
  #endSuspicion(slot: number, subject: NodeId): void {
    const { suspicions, rumours, signer } = this.#parts;
    const suspicion = suspicions.get(slot);
    if (suspicion === undefined) return;
    for (const accuser of [...suspicion.accusers, signer.id]) {
      rumours.drop(rumourKey("suspicion", subject, accuser));
    }
    suspicions.close(slot);
  }

  /**
   * The sender does not need the record back, unless it is about the sender itself: another process
   * may be using the same identity and must receive it.
   */
  #spread(record: SignedRecord, before: Rank, from: NodeId | undefined): void {
    const { rumours, members } = this.#parts;
    const isOneOfMany = before === ABSENT && members.present > FULL_SPREAD_MEMBERS_MAX;
    const sender = from === record.subject ? undefined : from;
    rumours.add(record.key, record.bytes, sender, isOneOfMany ? 2 : 1);
  }

  /**
   * A later life settles a doubt, and so does a death. If the doubt was about more than a death (an
   * operator's request to forget the member), that accusation takes effect now. In all other cases
   * the doubt stands.
   */
  #reviseDoubt(slot: number, now: Millis): Accusation | undefined {
    const { members } = this.#parts;
    const accusation = this.#parts.hearsay.accusation(slot);
    if (accusation === undefined) return undefined;
    const isNews = members.isNews(accusation);
    if (isNews && !members.isGone(slot)) members.showAs(slot, SUSPECT, now);
    else this.#parts.hearsay.settle(slot);
    return isNews && members.isGone(slot) ? accusation : undefined;
  }
}

/** Accusations of one death by different members do not replace each other. */
export function deathReportKey(subject: NodeId, accuser: NodeId): string {
  return rumourKey("verdict", subject, accuser);
}
