/**
 * Deaths that other nodes report and this node does not believe yet. A single member may lie, so a
 * death needs two accusers, or one accuser plus this node's own evidence. An accuser that its
 * subject has contradicted twice is ignored about that subject for a while, unless others agree
 * with it.
 */
import type { Millis, NodeId } from "../../core/types.ts";
import { type MembershipConfig, suspicionBounds } from "./config.ts";
import { Contradictions } from "./contradictions.ts";
import type { Via } from "./ledger.ts";
import { type Members, SUSPECT } from "./members.ts";
import type { Peers } from "./peers.ts";
import { type Accusation, type Announcement, compareAccusations, compareLives } from "./records.ts";
import type { Suspicion, Suspicions } from "./suspicion.ts";

/** Distinct accusers required for a death; tolerates one liar. */
const ACCUSERS_NEEDED = 2;
/** Accusations kept and spread for each death. */
const ACCUSERS_MAX = 3;
/**
 * A doubt lasts this many times the shortest suspicion, because the subject must be notified first.
 */
const DOUBT_FACTOR = 3;
/**
 * By now a second accusation or a refutation should have arrived; otherwise this node checks
 * itself.
 */
const LOOK_AFTER_MS = 300;
/**
 * A member heard from within this many probe intervals is alive, whatever a single other node says.
 */
const HEARD_INTERVALS = 1.5;

interface Doubt {
  /** The most severe accusation against this life. */
  accusation: Accusation;
  readonly accusers: Set<NodeId>;
  readonly believeAt: Millis;
}

export interface HearsayParts {
  readonly config: MembershipConfig;
  readonly members: Members;
  readonly peers: Peers;
  readonly suspicions: Suspicions;
}

export class Hearsay {
  readonly #parts: HearsayParts;
  /** By slot, ordered by expiry. */
  readonly #doubts = new Map<number, Doubt>();
  /** When to check whether a doubted member is reachable, by slot, earliest first. */
  readonly #looks = new Map<number, Millis>();
  readonly #contradictions = new Contradictions();

  constructor(parts: HearsayParts) {
    this.#parts = parts;
  }

  get size(): number {
    return this.#doubts.size;
  }

  accusation(slot: number): Accusation | undefined {
    return this.#doubts.get(slot)?.accusation;
  }

  /**
   * An accusation counts only while the accuser is a present member; other accusers may be
   * invented.
   */
  isFromMember({ accuser }: Accusation): boolean {
    const slot = this.#parts.members.slotOf(accuser);
    return slot !== undefined && this.#parts.members.isPresent(slot);
  }

  isHeard(peer: NodeId, now: Millis): boolean {
    const { peers, config } = this.#parts;
    const heardAt = peers.get(peer)?.heardAt;
    return heardAt !== undefined && now - heardAt < config.probeIntervalMs * HEARD_INTERVALS;
  }

  /** If true, the accusation counts only together with those of other accusers. */
  isDiscredited({ accuser, subject }: Accusation, now: Millis): boolean {
    return this.#contradictions.isDiscredited(accuser, subject, now);
  }

  isDoubtful(accusation: Accusation, via: Via, now: Millis): boolean {
    const { subject, verdict, basis } = accusation;
    if (verdict === "suspect") return false;
    const { members, suspicions, config } = this.#parts;
    const slot = members.slotOf(subject);
    if (slot === undefined || members.isGone(slot)) return false;
    // Only members that are dead or have left can be forgotten, so the accuser believed the subject
    // dead. That counts like any other accusation.
    if (verdict === "forgotten") return true;
    const known = suspicions.get(slot);
    const suspicion =
      known !== undefined && compareLives(known.life, accusation) === 0 ? known : undefined;
    if (this.#countAccusers(slot, accusation, suspicion) < ACCUSERS_NEEDED) return true;
    const isRumour = via === "rumour";
    const isHeard = this.isHeard(subject, now);
    if (isRumour && basis === "refused") return isHeard;
    // A death is normally preceded by seconds of suspicion, which is spread, too. A death out of
    // the blue was decided in a partition that this node was cut off from, and its subject may be
    // healthy on this side. A record that arrived by sync may come from further away, so the
    // subject must have had a full suspicion period to refute it.
    const { minMs } = suspicionBounds(config, members.present);
    const isSurprise =
      suspicion === undefined ||
      // A suspicion that was only noted has no age: `since` then tells how long the member has lived.
      members.rank(slot) !== SUSPECT ||
      (suspicion.own === undefined && suspicion.accusers.size === 0) ||
      now - members.since(slot) < (isRumour ? config.suspicionBaseMs / 2 : minMs);
    if (isSurprise) return true;
    // A deaf member can still be heard.
    if (isRumour && basis === "deaf") return false;
    return isHeard;
  }

  /**
   * Returns false if the accusation adds nothing: no new doubt, no more severe verdict, no new
   * accuser.
   */
  add(slot: number, accusation: Accusation, now: Millis): boolean {
    const known = this.#doubts.get(slot);
    const order = known === undefined ? 1 : compareLives(accusation, known.accusation);
    if (order < 0) return false;
    const doubt = known === undefined || order > 0 ? this.#open(slot, accusation, now) : known;
    const isGraver = compareAccusations(accusation, doubt.accusation) > 0;
    if (isGraver) doubt.accusation = accusation;
    const { accusers } = doubt;
    const isNewAccuser =
      accusers.size < ACCUSERS_MAX &&
      !accusers.has(accusation.accuser) &&
      this.isFromMember(accusation);
    if (isNewAccuser) accusers.add(accusation.accuser);
    return isNewAccuser || isGraver || doubt !== known;
  }

  /** Closes the doubt, whatever the outcome. */
  settle(slot: number): Accusation | undefined {
    const doubt = this.#doubts.get(slot);
    this.#doubts.delete(slot);
    return doubt?.accusation;
  }

  nextLookAt(): Millis | undefined {
    for (const at of this.#looks.values()) return at;
    return undefined;
  }

  /** Doubted members whose reachability this node should check now. */
  takeLooks(now: Millis): readonly number[] {
    const slots: number[] = [];
    for (const [slot, at] of this.#looks) {
      if (at > now) break;
      this.#looks.delete(slot);
      if (this.#doubts.has(slot)) slots.push(slot);
    }
    return slots;
  }

  /**
   * Doubts that were not refuted in time, each with the accusation to believe: none if a single
   * accuser contradicts what this node observes.
   */
  takeDue(now: Millis): readonly { readonly slot: number; readonly belief?: Accusation }[] {
    const due: { slot: number; belief?: Accusation }[] = [];
    for (const [slot, { accusation, accusers, believeAt }] of this.#doubts) {
      if (believeAt > now) break;
      this.#doubts.delete(slot);
      const isDenied = accusers.size < ACCUSERS_NEEDED && this.isHeard(accusation.subject, now);
      due.push(isDenied ? { slot } : { slot, belief: accusation });
    }
    return due;
  }

  /**
   * The subject made a new announcement. Returns the accusers of its previous life; if the same
   * process is still running, they were wrong.
   */
  onAnnouncement(
    slot: number,
    { subject, epoch, left }: Announcement,
    replaced: Announcement | undefined,
    now: Millis,
  ): ReadonlySet<NodeId> {
    const doubt = this.#doubts.get(slot);
    const suspicion = this.#parts.suspicions.get(slot);
    const accusers = new Set([...(doubt?.accusers ?? []), ...(suspicion?.accusers ?? [])]);
    if (replaced?.epoch === epoch && !left) {
      for (const accuser of accusers) this.#contradictions.add(accuser, subject, now);
    }
    return accusers;
  }

  #open(slot: number, accusation: Accusation, now: Millis): Doubt {
    const { members, config } = this.#parts;
    const { minMs } = suspicionBounds(config, members.present);
    const believeAt = (now + minMs * DOUBT_FACTOR) as Millis;
    const doubt: Doubt = { accusation, accusers: new Set(), believeAt };
    this.#doubts.delete(slot);
    this.#doubts.set(slot, doubt);
    this.#looks.delete(slot);
    this.#looks.set(slot, (now + LOOK_AFTER_MS) as Millis);
    return doubt;
  }

  /** Number of distinct accusers of this life, including this node if it has evidence. */
  #countAccusers(slot: number, accusation: Accusation, suspicion: Suspicion | undefined): number {
    const accusers = new Set(suspicion?.accusers);
    if (this.isFromMember(accusation)) accusers.add(accusation.accuser);
    const doubt = this.#doubts.get(slot);
    if (doubt !== undefined && compareLives(doubt.accusation, accusation) === 0) {
      for (const accuser of doubt.accusers) accusers.add(accuser);
    }
    const own = suspicion?.own;
    return accusers.size + (own !== undefined && !own.isHeard ? 1 : 0);
  }
}
