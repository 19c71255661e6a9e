/**
 * Estimates the 95th percentile of a service's latency, updated with each response without storing
 * any. A safe request that waits for several times as long is hedged: sent to a second instance as
 * well. This rescues requests to an instance that hangs, at hardly any cost otherwise. A service
 * many of whose responses take longer than that, such as long polls, is not hedged: it would
 * run those requests twice.
 */

/**
 * The adjustments for responses above and below the estimate; their ratio determines the
 * percentile.
 */
const RISE = 0.05;
const FALL = 0.0026;
const FIRST_GUESS_MS = 100;
const HEDGE_FACTOR = 4;
/** Earlier hedges would duplicate requests that are merely unlucky. */
const HEDGE_MS_MIN = 250;
/** What one response contributes to the share of those that outlast the delay, and its limit. */
const RESPONSE_WEIGHT = 0.05;
const OUTLASTING_SHARE_MAX = 0.1;

export class TailLatency {
  #p95Ms = FIRST_GUESS_MS;
  #outlastingShare = 0;

  observe(latencyMs: number): void {
    const hasOutlasted = latencyMs > this.#delayMs;
    this.#outlastingShare += RESPONSE_WEIGHT * (Number(hasOutlasted) - this.#outlastingShare);
    const p95Ms = this.#p95Ms;
    if (latencyMs > p95Ms) this.#p95Ms += RISE * Math.min(latencyMs - p95Ms, p95Ms);
    else this.#p95Ms -= FALL * (p95Ms - latencyMs);
  }

  get hedgeAfterMs(): number {
    return this.#outlastingShare > OUTLASTING_SHARE_MAX ? Number.POSITIVE_INFINITY : this.#delayMs;
  }

  get #delayMs(): number {
    return Math.max(HEDGE_MS_MIN, HEDGE_FACTOR * this.#p95Ms);
  }
}
