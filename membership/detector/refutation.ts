/**
 * Handles accusations against this node and announcements by other processes under its key. An
 * accusation is refuted immediately by announcing a later life, with two exceptions. If several
 * members accuse this node again and again, its own probes must first have been answered for a
 * while (see damping.ts). And an accuser that other members ignore, because it is not a present
 * member or was already contradicted twice, is answered at most once a second: each refutation is
 * spread through the whole mesh.
 *
 * Another live process with this node's key, a rival, is not superseded, because that contest would
 * never end. This node takes its identity back once the rival has left or no longer answers.
 */

import type { CloseReason } from "../../core/seams.ts";
import type { Millis, NodeId } from "../../core/types.ts";
import type { Awareness } from "./awareness.ts";
import { Contradictions } from "./contradictions.ts";
import { Damping } from "./damping.ts";
import type { Ingested } from "./ledger.ts";
import type { MemberEvents } from "./member-events.ts";
import type { MembershipOutput } from "./output.ts";
import type { OwnAnnouncement } from "./own.ts";
import { type Accusation, type Announcement, compareLives, type Life } from "./records.ts";
import { WITNESS_ANSWERS_MIN } from "./witness.ts";

/** A refutation is delayed no longer than this, because no death may be permanent. */
const HELD_BACK_MS_MAX = 600_000;
/** Delay before refuting a death that is not among the first, to limit churn in the mesh. */
const REST_MS = 2_000;
/** Minimum interval between refutations of accusers that other members ignore. */
const IGNORED_ACCUSER_INTERVAL_MS = 1_000;
/** A rival's address is dialled at this interval, to learn whether it is still running. */
const RIVAL_CHECK_MS = 5_000;
/** A witness is probed for up to nine intervals after this node's own network has recovered. */
const ANSWERS_TO_RELEASE = 10;

interface Answer {
  /** The life to supersede. */
  readonly life: Life;
  /** How long this node's own probes must have been answered. */
  readonly healthyMs: number;
  readonly earliestAt: Millis;
  readonly latestAt: Millis;
  readonly isCredible: boolean;
  readonly isDeath: boolean;
}

export interface RefutationParts {
  readonly own: OwnAnnouncement;
  readonly awareness: Awareness;
  readonly events: MemberEvents;
  /** Whether the accuser is a present member. */
  readonly isFromMember: (accusation: Accusation) => boolean;
  /** Whether some peer has answered so many probes in a row, although others are silent. */
  readonly hasWitness: (answers: number, now: Millis) => boolean;
  /** The time since which this node's own probes have been answered. */
  readonly healthySince: () => Millis;
  /** Applies and spreads this node's own announcement. */
  readonly announce: (announcement: Announcement, now: Millis, out: MembershipOutput) => void;
}

export class Refutation {
  readonly #parts: RefutationParts;
  readonly #damping = new Damping();
  readonly #contradictions = new Contradictions();
  /** The pending refutation. */
  #answer: Answer | undefined;
  #answeredAt: Millis | undefined;
  #lastAccuser: NodeId | undefined;
  #isDuplicate = false;
  /** The newest announcement of a rival that this node has left standing. */
  #rival: Announcement | undefined;
  #rivalCheckAt = 0 as Millis;

  constructor(parts: RefutationParts) {
    this.#parts = parts;
  }

  /** True while this node is accused but waits to refute until its own network is healthy. */
  get isHeldBack(): boolean {
    return this.#answer !== undefined && this.#answer.healthyMs > 0;
  }

  /** Why the other members hold this node for gone, as far as it knows; undefined if they do not. */
  get absence(): string | undefined {
    const rival = this.#standingRival();
    if (rival?.leaving === true)
      return `a copy of this agent at ${rival.bind} is leaving in its name`;
    const answer = this.#answer;
    const isDead =
      answer?.isDeath === true && compareLives(answer.life, this.#parts.own.current) >= 0;
    return isDead ? "the other members have declared it dead" : undefined;
  }

  onAccusation(
    accusation: Accusation,
    isAuthentic: () => boolean,
    now: Millis,
    out: MembershipOutput,
  ): Ingested {
    const { own, events } = this.#parts;
    const { current } = own;
    const { subject, accuser, verdict, basis } = accusation;
    const order = compareLives(accusation, current);
    if (order < 0) return "stale";
    // No other node can know of a life that was never announced under this key.
    if (order > 0 && !own.isForeign(accusation)) return "known";
    if (current.left || accuser === subject) return "known";
    const isPresent = this.#parts.isFromMember(accusation);
    const isCredible = isPresent && !this.#contradictions.isDiscredited(accuser, subject, now);
    if (this.#isCovered(accusation, isCredible)) {
      this.#noteDeath(accusation, isAuthentic);
      return "known";
    }
    if (!isAuthentic()) return "forged";
    if (isPresent) this.#countAgainstHealth(accuser);
    // After a partition, the members on this side need this node, so it must not hold back.
    const isAtFault = isPresent && !this.#parts.hasWitness(WITNESS_ANSWERS_MIN, now);
    const healthyMs = isAtFault ? this.#damping.healthyMs(verdict, accuser, now) : 0;
    this.#contradictions.add(accuser, subject, now);
    this.#plan(accusation, healthyMs, isCredible, now);
    this.onTick(now, out);
    events.emit("refuted", subject, current, `${verdict} by ${accuser}: ${basis}`, now, out);
    return "news";
  }

  /**
   * Handles an announcement under this node's key: its own, one from its past, or one by another
   * process.
   */
  onAnnouncement(
    announcement: Announcement,
    isAuthentic: () => boolean,
    now: Millis,
    out: MembershipOutput,
  ): Ingested {
    const { own, events } = this.#parts;
    if (announcement.nonce === own.current.nonce) return "known";
    if (compareLives(announcement, own.current) < 0) return "stale";
    if (!isAuthentic()) return "forged";
    const origin = own.judgeForeign(announcement, now);
    if (announcement.left) this.#isDuplicate = false;
    if (announcement.left || (origin === "past" && !this.#isDuplicate)) {
      this.#goBeyond(announcement, now, out);
      return "news";
    }
    this.#noteRival(announcement, now);
    if (this.#isDuplicate) return "known";
    this.#isDuplicate = true;
    const why = `another process uses this identity at ${announcement.bind}`;
    events.emit("duplicate_identity", announcement.subject, announcement, why, now, out);
    return "known";
  }

  /** Dials the rival from time to time. While it runs, it refuses the dial. */
  checkRival(now: Millis, out: MembershipOutput): void {
    const rival = this.#standingRival();
    if (rival === undefined || now < this.#rivalCheckAt) return;
    this.#rivalCheckAt = (now + RIVAL_CHECK_MS) as Millis;
    if (rival.bind !== this.#parts.own.current.bind) out.dial(rival.bind, rival.subject);
    // At this node's own address a rival cannot be tested, and only its leaving does harm.
    else if (rival.leaving) this.#goBeyond(rival, now, out);
  }

  onRivalDialFailed(
    address: string,
    reason: CloseReason,
    now: Millis,
    out: MembershipOutput,
  ): void {
    const rival = this.#standingRival();
    if (rival?.bind !== address || reason.kind === "rejected") return;
    this.#isDuplicate = false;
    this.#goBeyond(rival, now, out);
  }

  #noteRival(announcement: Announcement, now: Millis): void {
    const known = this.#standingRival();
    if (known === undefined) this.#rivalCheckAt = (now + RIVAL_CHECK_MS) as Millis;
    if (known === undefined || compareLives(announcement, known) > 0) this.#rival = announcement;
  }

  #standingRival(): Announcement | undefined {
    const rival = this.#rival;
    const stands = rival !== undefined && compareLives(rival, this.#parts.own.current) >= 0;
    return stands ? rival : undefined;
  }

  /** Sends the pending refutation when it is due. */
  onTick(now: Millis, out: MembershipOutput): void {
    if (this.#answer === undefined) return;
    const { life, healthyMs, earliestAt, latestAt } = this.#answer;
    const isHealthy =
      healthyMs === 0 ||
      now - this.#parts.healthySince() >= healthyMs ||
      this.#parts.hasWitness(ANSWERS_TO_RELEASE, now);
    if (now < latestAt && (now < earliestAt || !isHealthy)) return;
    this.#answer = undefined;
    if (compareLives(life, this.#parts.own.current) >= 0) this.#goBeyond(life, now, out);
  }

  /** True if the pending refutation covers this accusation, too, and is due soon enough. */
  #isCovered(life: Life, isCredible: boolean): boolean {
    if (this.#answer === undefined || compareLives(life, this.#answer.life) > 0) return false;
    return this.#answer.isCredible || !isCredible;
  }

  /** The suspicion whose refutation is pending may have become a death. */
  #noteDeath({ verdict }: Accusation, isAuthentic: () => boolean): void {
    const answer = this.#answer;
    if (verdict === "suspect" || answer === undefined || answer.isDeath) return;
    if (isAuthentic()) this.#answer = { ...answer, isDeath: true };
  }

  /** Repeated accusations by the same member say more about the accuser than about this node. */
  #countAgainstHealth(accuser: NodeId): void {
    if (accuser !== this.#lastAccuser) this.#parts.awareness.onRefuted();
    this.#lastAccuser = accuser;
  }

  #plan(
    { verdict, ...life }: Accusation,
    healthyMs: number,
    isCredible: boolean,
    now: Millis,
  ): void {
    const waiting = this.#answer;
    let earliestAt: number = now;
    if (healthyMs > 0 && verdict !== "suspect") earliestAt = now + REST_MS;
    else if (!isCredible && this.#answeredAt !== undefined) {
      earliestAt = this.#answeredAt + IGNORED_ACCUSER_INTERVAL_MS;
    }
    this.#answer = {
      life: waiting !== undefined && compareLives(waiting.life, life) > 0 ? waiting.life : life,
      healthyMs,
      earliestAt: earliestAt as Millis,
      latestAt: waiting?.latestAt ?? ((now + HELD_BACK_MS_MAX) as Millis),
      isCredible,
      isDeath: verdict !== "suspect" || waiting?.isDeath === true,
    };
  }

  #goBeyond(life: Life, now: Millis, out: MembershipOutput): void {
    const { own, announce } = this.#parts;
    const { leaving, left } = own.current;
    this.#answer = undefined;
    this.#answeredAt = now;
    announce(own.raise(life, { leaving, left }), now, out);
  }
}
