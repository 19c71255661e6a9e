/**
 * The response time of an instance as a single number: the peak-sensitive moving average of Finagle
 * and Linkerd. A latency above the estimate replaces it immediately; a lower one reduces it, the
 * more the older the estimate is. Without new responses, the estimate decays to zero, so that an
 * instance that was slow once is tried again.
 *
 * An instance that has never responded costs nothing while idle, so that it soon gets its first
 * request, but a lot while that request is pending, so that it does not get all of them.
 *
 * A failure counts as a slow response: an instance that fails fast would otherwise look best and
 * attract the traffic of the others.
 *
 * While an instance is silent, the time since it was last heard counts as its latency, so that one
 * that hangs loses its traffic before the first of its requests fails.
 *
 * The cost of one more request is the estimate times the requests in flight, including itself, in
 * proportion to the instance's weight. Estimates below a floor count as the floor, because
 * differences in that range are noise.
 */
import type { LatencyEstimate } from "../core/router/policy.ts";
import type { Millis } from "../core/types.ts";
import type { TailLatency } from "./tail-latency.ts";

export type LatencyConfig = Readonly<typeof LATENCY_DEFAULTS>;

export const LATENCY_DEFAULTS = {
  /** Time in which an estimate loses all but 1/e of its weight. Linkerd uses 10 s. */
  decayMs: 2_500,
  /**
   * The same until an instance has responded `coldAnswers` times. Its code and connections are
   * still cold: a first response that takes a hundred times as long as later ones says nothing.
   */
  coldDecayMs: 250,
  coldAnswers: 10,
  /** The minimum latency that a failure counts as. */
  failureMs: 200,
  floorMs: 2,
  /** The cost of an instance whose first request is pending. */
  unansweredMs: 1_000,
};

/** What one answer contributes to the mean, and how long it is remembered. */
const MEAN_SHARE = 0.05;
const MEAN_MEMORY_MS = 60_000;

export class PeakEwma implements LatencyEstimate {
  idle = 0;
  readonly #config: LatencyConfig;
  readonly #tail: TailLatency;
  #estimateMs = 0;
  #stampedAt: Millis | undefined;
  #answers = 0;
  #meanMs = 0;
  #inFlight = 0;
  /** Attempts without a response head, and when the last one came, or the first of them began. */
  #silent = 0;
  #heardAt = 0;

  /** `tail`: of all instances of the service. */
  constructor(config: LatencyConfig, tail: TailLatency) {
    this.#config = config;
    this.#tail = tail;
  }

  get inFlight(): number {
    return this.#inFlight;
  }

  start(now: Millis): void {
    this.#inFlight += 1;
    if (this.#silent === 0) this.#heardAt = now;
    this.#silent += 1;
  }

  heard(now: Millis): void {
    this.#silent -= 1;
    this.#heardAt = now;
  }

  answered(latencyMs: number, now: Millis): void {
    this.#meanMs += (latencyMs - this.#meanMs) * (this.#answers === 0 ? 1 : MEAN_SHARE);
    this.#tail.observe(latencyMs);
    this.#estimate(latencyMs, now);
  }

  #estimate(latencyMs: number, now: Millis): void {
    if (this.#stampedAt === undefined || latencyMs >= this.#estimateMs) {
      this.#estimateMs = latencyMs;
    } else {
      const kept = this.#kept(now);
      this.#estimateMs = this.#estimateMs * kept + latencyMs * (1 - kept);
    }
    this.#stampedAt = now;
    this.#answers += 1;
  }

  failed(elapsedMs: number, now: Millis): void {
    this.#estimate(Math.max(elapsedMs, this.#config.failureMs), now);
  }

  end(): void {
    this.#inFlight -= 1;
  }

  costMs(share: number, now: Millis): number {
    if (this.#stampedAt === undefined) {
      return this.#inFlight === 0 ? 0 : this.#config.unansweredMs * (1 + this.#inFlight / share);
    }
    const silentMs = this.#silent === 0 ? 0 : now - this.#heardAt;
    const latencyMs = Math.max(this.latencyMs(now), silentMs, this.#config.floorMs);
    return latencyMs * (1 + this.#inFlight / share);
  }

  latencyMs(now: Millis): number {
    return this.#estimateMs * this.#kept(now);
  }

  meanMs(now: Millis): number {
    return this.#meanMs * Math.exp(((this.#stampedAt ?? now) - now) / MEAN_MEMORY_MS);
  }

  #kept(now: Millis): number {
    const age = now - (this.#stampedAt ?? now);
    const { decayMs, coldDecayMs, coldAnswers } = this.#config;
    const inMs = this.#answers < coldAnswers ? coldDecayMs : decayMs;
    return age > 0 ? Math.exp(-age / inMs) : 1;
  }
}
