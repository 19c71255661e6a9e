/**
 * Decides when this node accuses another and when a suspicion becomes a verdict. It accuses on the
 * evidence of its own probes, but never right after a stall of its own process and never while its
 * local health is bad.
 *
 * A member is declared dead when min(2, reachable observers) have agreed for long enough, or by a
 * single accuser after the maximum timeout. It is declared dead immediately if a connection was
 * reset and the next connection attempt is refused, because then the operating system on the other
 * host says that the process is gone.
 *
 * While this node hears from no other member, the fault may well be its own, so its verdicts stay
 * private until it does.
 */

import { makeRoom } from "../../core/collections/maps.ts";
import type { Millis, NodeId } from "../../core/types.ts";
import type { Beliefs } from "./beliefs.ts";
import { suspicionBounds } from "./config.ts";
import type { Ledger } from "./ledger.ts";
import { DEAD, SUSPECT } from "./members.ts";
import type { MembershipOutput } from "./output.ts";
import type { Shared } from "./parts.ts";
import type { Basis } from "./records.ts";

/**
 * This node considers itself isolated after this many probe intervals without anything from any
 * member.
 */
const ISOLATION_INTERVALS = 1.25;
/** Time after a stall to read what is queued in the sockets. */
const RECHECK_MS = 1_000;
/** A refused connection attempt proves a death only if the connection was reset this recently. */
const RESET_MEMORY_MS = 5_000;
const RESETS_MAX = 1_024;
/** This node and one other member. */
const PAIR = 2;

export interface VerdictParts
  extends Pick<Shared, "config" | "members" | "observers" | "peers" | "awareness" | "suspicions"> {
  readonly self: number;
  /** Whether some peer keeps answering, although others are silent. */
  readonly hasWitness: (now: Millis) => boolean;
  readonly ledger: Ledger;
  readonly beliefs: Beliefs;
}

export class Verdicts {
  readonly #parts: VerdictParts;
  readonly #resets = new Map<NodeId, Millis>();
  #recheckUntil: Millis | undefined;

  constructor(parts: VerdictParts) {
    this.#parts = parts;
  }

  nextDeadline(): Millis | undefined {
    const at = this.#parts.suspicions.nextVerdictAt();
    if (at === undefined || this.#recheckUntil === undefined) return at;
    return Math.max(at, this.#recheckUntil) as Millis;
  }

  isIsolated(now: Millis): boolean {
    const { peers, config, ledger, members } = this.#parts;
    // On a network known to be bad, a few seconds of silence are normal.
    const silenceMs = ledger.isHeldBack
      ? suspicionBounds(config, members.present).maxMs
      : config.probeIntervalMs * ISOLATION_INTERVALS;
    return peers.lastHeardAt === undefined || now - peers.lastHeardAt > silenceMs;
  }

  /** This node's own probes show that a member does not answer. */
  suspect(slot: number, basis: Basis, now: Millis, out: MembershipOutput): void {
    const { members, suspicions, ledger, beliefs, config, observers, self } = this.#parts;
    const life = members.life(slot);
    if (life === undefined || !members.isPresent(slot) || this.#isRechecking(now)) return;
    const isPrivate = this.isIsolated(now);
    if ((this.#isMuted(now) || ledger.isHeldBack) && !isPrivate) return;
    const suspicion = suspicions.open(slot, life, now);
    if (suspicion.own !== undefined) return;
    const others = observers
      .observersOf(slot)
      .filter((observer) => observer !== self && members.state(observer) === "alive");
    const bounds = suspicionBounds(config, members.present);
    suspicions.setOwn(slot, {
      basis,
      startedAt: now,
      ...bounds,
      // In a cluster of two, no other member could ever confirm, and a private verdict does no
      // harm.
      ...(isPrivate && members.present <= PAIR ? { maxMs: bounds.minMs } : {}),
      otherObservers: others.length,
      isPrivate,
      isHeard: false,
      delayedMs: 0,
    });
    if (isPrivate) beliefs.showPrivately(slot, SUSPECT, now, out);
    else beliefs.accuse(slot, "suspect", basis, now, out);
  }

  /** True while the cause of the reset of the member's connection is unknown. */
  isReset(peer: NodeId): boolean {
    return this.#resets.has(peer);
  }

  /** The member answered a probe (`isAnswer`) or sent anything else. */
  onEvidenceOfLife(peer: NodeId, isAnswer: boolean, now: Millis, out: MembershipOutput): void {
    const { members, suspicions, beliefs } = this.#parts;
    if (this.#resets.size > 0) this.#resets.delete(peer);
    if (suspicions.size === 0 && !beliefs.hasPrivateVerdicts) return;
    const slot = members.slotOf(peer);
    if (slot === undefined) return;
    if (beliefs.hasPrivateVerdicts) beliefs.clearPrivate(slot, now, out);
    const own = suspicions.get(slot)?.own;
    if (own === undefined || (own.basis === "deaf" && !isAnswer)) return;
    suspicions.onHeard(slot);
  }

  /** A connection was reset; the next connection attempt will show why. */
  onReset(peer: NodeId, now: Millis): void {
    makeRoom(this.#resets, RESETS_MAX);
    this.#resets.delete(peer);
    this.#resets.set(peer, now);
  }

  /**
   * Nothing listens at the member's address. Without a preceding reset the address may just be
   * wrong, so the decision is left to the probes.
   */
  onRefused(slot: number, now: Millis, out: MembershipOutput): void {
    const { members, beliefs } = this.#parts;
    if (!members.isPresent(slot)) return;
    const resetAt = this.#resets.get(members.registry.idOf(slot));
    if (resetAt === undefined || now - resetAt > RESET_MEMORY_MS) return;
    this.#resets.delete(members.registry.idOf(slot));
    beliefs.accuse(slot, "dead", "refused", now, out);
  }

  /**
   * This process did not run for a while; answers that seem late may be queued in its own sockets.
   */
  onStall(stallMs: number, now: Millis): void {
    this.#parts.suspicions.delay(stallMs);
    this.#recheckUntil = (now + RECHECK_MS) as Millis;
  }

  onDeadline(now: Millis, out: MembershipOutput): void {
    const { suspicions, beliefs, members, self } = this.#parts;
    if (beliefs.hasPrivateVerdicts && !this.isIsolated(now)) beliefs.clearAllPrivate(now, out);
    if (this.#isRechecking(now)) return;
    this.#recheckUntil = undefined;
    for (const slot of [...suspicions.own()]) {
      const suspicion = suspicions.get(slot);
      const verdictAt = suspicion === undefined ? undefined : suspicions.verdictAt(suspicion);
      if (suspicion?.own === undefined || verdictAt === undefined || verdictAt > now) continue;
      const { isPrivate, basis } = suspicion.own;
      suspicions.withdraw(slot);
      if (slot === self || !members.isPresent(slot)) continue;
      if (isPrivate) beliefs.showPrivately(slot, DEAD, now, out);
      else if (suspicion.accusers.size > 0) {
        beliefs.accuse(slot, "dead", basis === "deaf" ? "deaf" : "agreed", now, out);
      } else if (!this.#isMuted(now)) beliefs.accuse(slot, "dead", basis, now, out);
    }
  }

  /** The few that survive an outage miss most answers, too, and must still declare the others dead. */
  #isMuted(now: Millis): boolean {
    return this.#parts.awareness.isMuted && !this.#parts.hasWitness(now);
  }

  #isRechecking(now: Millis): boolean {
    return this.#recheckUntil !== undefined && now < this.#recheckUntil;
  }
}
