/**
 * How soon a member refutes accusations. The first refutation is immediate. A member that is
 * accused again and again (80% loss, a one-way link, a starved CPU) first waits until its own
 * probes have been answered without a gap for a while, longer each time. It thus stays dead until
 * its network is healthy instead of flapping, and returns soon after.
 *
 * Damping happens at the subject because only the subject can raise its incarnation, so all other
 * members agree without a rule of their own. A member whose probes are answered refutes suspicions
 * immediately and deaths after a short delay at most, so a faulty or lying observer cannot keep a
 * healthy member down.
 */

import { makeRoom } from "../../core/collections/maps.ts";
import type { Millis, NodeId } from "../../core/types.ts";

/** Half-life of the score (ringpop: 5 min). */
const HALF_LIFE_MS = 300_000;
/**
 * The score that each accusation adds; up to one point above FREE, refutation is immediate. On a
 * bad network few accusations arrive, so few must be enough.
 */
const WEIGHTS = { suspect: 0.5, dead: 1, forgotten: 1 } as const;
const FREE = 1;
const HEALTHY_MS_FIRST = 1_000;
const HEALTHY_MS_MIN = 2_000;
const HEALTHY_MS_MAX = 32_000;

/** Accusers remembered; a member has fewer observers than this. */
const ACCUSERS_MAX = 64;

export class Damping {
  /** By accuser, ordered by the latest accusation. */
  readonly #scores = new Map<NodeId, number>();
  #scoredAt = 0 as Millis;

  /**
   * Counts an accusation and returns how long this member's probes must have been answered before
   * it refutes.
   */
  healthyMs(verdict: keyof typeof WEIGHTS, accuser: NodeId, now: Millis): number {
    this.#decay(now);
    const score = (this.#scores.get(accuser) ?? 0) + WEIGHTS[verdict];
    this.#scores.delete(accuser);
    makeRoom(this.#scores, ACCUSERS_MAX);
    this.#scores.set(accuser, score);
    const beyond = Math.floor(this.#total() - FREE);
    if (beyond <= 0) return 0;
    const wantedMs = HEALTHY_MS_FIRST * 2 ** (beyond - 1);
    return Math.min(HEALTHY_MS_MAX, Math.max(HEALTHY_MS_MIN, wantedMs));
  }

  #decay(now: Millis): void {
    const rest = 0.5 ** ((now - this.#scoredAt) / HALF_LIFE_MS);
    this.#scoredAt = now;
    for (const [accuser, score] of this.#scores) this.#scores.set(accuser, score * rest);
  }

  /**
   * The most frequent accuser may be lying, so it counts for at most one death more than the next.
   */
  #total(): number {
    const [loudest = 0, next = 0, ...others] = [...this.#scores.values()].sort((a, b) => b - a);
    const rest = others.reduce((sum, score) => sum + score, next);
    return Math.min(loudest, next + FREE) + rest;
  }
}
