/**
 * Keeps retries from multiplying along a chain of calls. An agent sees both the requests that its
 * instances receive and those that they send; the trace id connects the two. If an instance's own
 * call failed despite retries, or could not be retried, then its error response is marked, and
 * agents further up the chain do not retry it. This requires applications to propagate
 * `traceparent`.
 */
import type { SharedNumbers } from "../rate/shared-numbers.ts";
import type { TraceId } from "../trace.ts";
import type { Millis } from "../types.ts";

/**
 * The position of the last 13 digits of the trace id in a traceparent: the most that a number can
 * hold exactly.
 */
const TRACE_AT = 22;
const TRACE_END = 35;
const HIGH_BITS = 0xfffff;
/** Instances answer soon after their own calls have failed, so entries expire quickly. */
const KEPT_MS = 10_000;
const KEPT_MAX = 10_000;

export class CallChains {
  /** When the mesh gave up on a call, by trace; oldest first. */
  readonly #givenUp = new Map<number, Millis>();
  readonly #shared: SharedNumbers | undefined;

  /** `shared`: set if the calls of an instance may take another thread than those that it receives. */
  constructor(shared?: SharedNumbers) {
    this.#shared = shared;
  }

  /** Records that the mesh has given up on a failed request with this traceparent. */
  giveUp(traceparent: string, now: Millis): void {
    const trace = Number.parseInt(traceparent.slice(TRACE_AT, TRACE_END), 16);
    if (this.#shared !== undefined) {
      this.#shared.note(noteName(trace)).set(now);
      return;
    }
    this.#givenUp.delete(trace);
    this.#givenUp.set(trace, now);
    for (const [oldest, since] of this.#givenUp) {
      if (now - since < KEPT_MS && this.#givenUp.size <= KEPT_MAX) return;
      this.#givenUp.delete(oldest);
    }
  }

  /** Whether the mesh has recently given up on a call of this trace. */
  isGivenUp(trace: number, now: Millis): boolean {
    const since = this.#shared?.note(noteName(trace)).get() || this.#givenUp.get(trace);
    return since !== undefined && now - since < KEPT_MS;
  }
}

function noteName(trace: number): string {
  return `given up ${trace}`;
}

/** The number by which CallChains knows a trace; 0 without one. */
export function chainOf([, , high, low]: Readonly<TraceId>): number {
  return (high & HIGH_BITS) * 2 ** 32 + (low >>> 0);
}
