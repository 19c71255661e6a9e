/**
 * The duration of a suspicion (memberlist's suspicion.go): it shrinks from the maximum to the
 * minimum with the logarithm of the confirmations, each from a different member. If no
 * confirmations are wanted, it is the minimum: SWIM's fixed timeout.
 */

export interface SuspicionBounds {
  /** Confirmations that reduce it to the minimum. */
  readonly wanted: number;
  readonly minMs: number;
  readonly maxMs: number;
}

export class Suspicion {
  readonly startedAt: number;
  readonly #bounds: SuspicionBounds;
  readonly #accusers: Set<number>;
  #confirmations = 0;

  constructor(from: number, bounds: SuspicionBounds, now: number) {
    this.startedAt = now;
    this.#bounds = bounds;
    this.#accusers = new Set([from]);
  }

  /** True if this confirmation is new and still makes a difference. */
  confirm(from: number): boolean {
    if (this.#confirmations >= this.#bounds.wanted || this.#accusers.has(from)) return false;
    this.#accusers.add(from);
    this.#confirmations += 1;
    return true;
  }

  get endsAt(): number {
    const { wanted, minMs, maxMs } = this.#bounds;
    if (wanted < 1) return this.startedAt + minMs;
    const share = Math.log(this.#confirmations + 1) / Math.log(wanted + 1);
    const lastsMs = Math.max(minMs, Math.floor(maxMs - share * (maxMs - minMs)));
    return this.startedAt + lastsMs;
  }
}
