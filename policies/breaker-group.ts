/**
 * The breakers of one service. An instance is never judged by its own failures alone: what fails
 * everywhere is caused by the requests, the load or a shared dependency, and ejecting one instance
 * would only shift its load to the others. The totals of all instances are kept up to date, so that
 * judging a response takes constant time; only an ejection, and the check for overload while an
 * instance is ejected, look at all of them.
 *
 * During an outage, when no instance has responded for a while, the service is probed as a whole:
 * once a second, however many instances it has. The first response allows all others to be probed
 * immediately.
 */
import type { Breaker, BreakerState } from "../core/router/policy.ts";
import type { Random } from "../core/seams.ts";
import type { Millis } from "../core/types.ts";
import { type BreakerConfig, InstanceBreaker } from "./breaker.ts";
import { Outcomes } from "./outcomes.ts";

/** How many responses outweigh the assumed share of failures: of one instance, of all siblings. */
export const INSTANCE_DOUBT = 2.5;
const SIBLINGS_DOUBT = 5;
const OVERLOAD_CHECK_MS = 100;

export class BreakerGroup {
  readonly config: BreakerConfig;
  readonly random: Random;
  /** Nothing is ejected: the instances are not replicas of each other. */
  isOff = false;
  readonly #members = new Set<InstanceBreaker>();
  /** Totals of all instances in use. */
  readonly #recent: Outcomes;
  #ejected = 0;
  #successes = 0;
  #succeededAt: Millis | undefined;
  /** When an attempt first went unanswered since the last response of any instance. */
  #silentSince: Millis | undefined;
  #probedAt = Number.NEGATIVE_INFINITY;
  #checkedAt = Number.NEGATIVE_INFINITY;

  constructor(config: BreakerConfig, random: Random) {
    this.config = config;
    this.random = random;
    this.#recent = new Outcomes(config.memoryMs);
  }

  get successes(): number {
    return this.#successes;
  }

  /** The last success of any instance. */
  get succeededAt(): Millis | undefined {
    return this.#succeededAt;
  }

  isOutage(now: Millis): boolean {
    return this.#silentSince !== undefined && now - this.#silentSince >= this.config.silentMs;
  }

  mayProbe(now: Millis): boolean {
    return !this.isOutage(now) || now - this.#probedAt >= this.config.outageProbeMs;
  }

  /** `onChange` is called with each new state of the breaker. */
  create(onChange: (state: BreakerState) => void = () => {}): Breaker {
    const breaker = new InstanceBreaker(this, onChange);
    this.#members.add(breaker);
    return breaker;
  }

  onProbe(now: Millis): void {
    this.#probedAt = now;
  }

  onSilence(now: Millis): void {
    this.#silentSince ??= now;
  }

  onAnswer(now: Millis): void {
    if (this.#silentSince === undefined) return;
    const wasOutage = this.isOutage(now);
    this.#silentSince = undefined;
    if (wasOutage) for (const each of this.#members) each.expedite(now);
  }

  onSuccess(now: Millis): void {
    this.#successes += 1;
    this.#succeededAt = now;
  }

  onJudged(isFailure: boolean, now: Millis): void {
    this.#recent.count(isFailure, now);
    if (isFailure && this.#ejected > 0) this.#checkOverload(now);
  }

  onEjected({ recent }: InstanceBreaker, now: Millis): void {
    this.#ejected += 1;
    this.#recent.subtract(recent, now);
  }

  onReturned({ recent }: InstanceBreaker, now: Millis): void {
    this.#ejected -= 1;
    this.#recent.add(recent, now);
  }

  /** Its responses remain in the totals and fade with time. */
  onGone(breaker: InstanceBreaker): void {
    if (this.#members.delete(breaker) && !breaker.isInUse) this.#ejected -= 1;
  }

  /** The share of failures among the siblings in use. */
  siblingShare({ recent }: InstanceBreaker, now: Millis): number {
    const share = this.#recent.shareWithout(recent, SIBLINGS_DOUBT, now);
    return Math.max(share, this.config.siblingShareMin);
  }

  /** Whether a sibling in use has succeeded after `since`, and rarely fails. */
  hasHealthySibling(of: InstanceBreaker, since: number, now: Millis): boolean {
    for (const each of this.#members) {
      if (each === of || !each.isInUse || each.succeededAt < since) continue;
      // It may have been readmitted without a probe, and its former successes prove nothing.
      if (each.succeededAt <= each.ejectedAt) continue;
      if (each.recent.share(INSTANCE_DOUBT, now) < this.config.healthyShareMax) return true;
    }
    return false;
  }

  /** If even the best instance fails often, load is the cause, and all that can help are needed. */
  #checkOverload(now: Millis): void {
    if (now - this.#checkedAt < OVERLOAD_CHECK_MS) return;
    this.#checkedAt = now;
    for (const { isInUse, recent } of this.#members) {
      // Instances without requests (weight 0, failing check, dead agent) provide no evidence.
      if (!isInUse || recent.answers(now) < 1) continue;
      if (recent.share(INSTANCE_DOUBT, now) <= this.config.overloadShareMin) return;
    }
    for (const each of this.#members) each.readmit(now);
  }
}
