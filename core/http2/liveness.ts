/**
 * Finds out whether the peer of an HTTP/2 connection still runs. Pings end at the first agent, so the two ends of a
 * stream cannot check each other.
 */

/** Silence after which the peer is probed. */
const PROBE_AFTER_MS = 10_000;
/** For the answer to a probe; the default timeout of gRPC's own keepalive. */
const PROBE_TIMEOUT_MS = 20_000;
export const LIFELESS_MS = PROBE_AFTER_MS + PROBE_TIMEOUT_MS;
/** A longer time between two checks is a stall of this process, during which the answer may have arrived. */
const STEP_MS_MAX = 2_000;

export class Liveness {
  #silentMs = 0;
  #checkedAt: number;
  #isProbed = false;

  constructor(now: number) {
    this.#checkedAt = now;
  }

  hear(): void {
    this.#silentMs = 0;
    this.#isProbed = false;
  }

  /** Called periodically. `isNeeded` is only asked once the peer has been silent for a while. */
  check(now: number, isNeeded: () => boolean): "alive" | "probe" | "lifeless" {
    this.#silentMs += Math.min(now - this.#checkedAt, STEP_MS_MAX);
    this.#checkedAt = now;
    if (this.#silentMs < (this.#isProbed ? LIFELESS_MS : PROBE_AFTER_MS)) return "alive";
    if (!isNeeded()) {
      this.hear();
      return "alive";
    }
    if (this.#isProbed) return "lifeless";
    this.#isProbed = true;
    return "probe";
  }
}
