/**
 * Which requests are worth remembering: those that failed, were retried, or took more than twice the
 * 99th percentile of their service. The percentile is followed with one number for each service: it
 * rises by 99 parts when a request takes longer, and sinks by one when it does not.
 */
import { hasFailed } from "../core/outcome.ts";
import type { DecisionRecord } from "../core/record.ts";

const RISE = 0.099;
const SINK = 0.001;
/** The first requests of a service are unusual: it is followed faster at first. */
const LEARNED_AFTER = 500;
const LEARNING_TIMES = 5;
const SLOW_TIMES = 2;
/** Shorter requests are never slow. */
const SLOW_MS_MIN = 20;
const SERVICES_MAX = 2_000;

export class NotableRequests {
  readonly #percentiles = new Map<string, { ms: number; seen: number }>();

  /** Call it once for each request. */
  isNotable(record: DecisionRecord): boolean {
    const isSlow = this.#isSlow(record);
    return isSlow || record.attempts.length > 1 || hasFailed(record);
  }

  #isSlow({ kind, service, headMs, durationMs }: DecisionRecord): boolean {
    if (kind !== "http") return false;
    const ms = headMs ?? durationMs;
    let usual = this.#percentiles.get(service);
    if (usual === undefined) {
      if (this.#percentiles.size >= SERVICES_MAX) this.#percentiles.clear();
      usual = { ms: Math.max(ms, 1), seen: 0 };
      this.#percentiles.set(service, usual);
    }
    const usualMs = usual.ms;
    const pace = usual.seen < LEARNED_AFTER ? LEARNING_TIMES : 1;
    usual.seen += 1;
    usual.ms = usualMs * (ms > usualMs ? 1 + pace * RISE : 1 - pace * SINK);
    return ms > Math.max(SLOW_MS_MIN, SLOW_TIMES * usualMs);
  }
}
