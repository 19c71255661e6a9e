/**
 * A count of bytes in all threads of an agent that changes too often to take a lock each time. A thread
 * publishes its part in steps, and reads those of the others at intervals.
 */
import type { Clock } from "../seams.ts";
import type { ThreadCount } from "./shared-numbers.ts";

const STEP_BYTES = 32 * 1024;
const READ_INTERVAL_MS = 5;

export class SharedBytes {
  /** This thread's part. */
  own = 0;
  readonly #count: ThreadCount | undefined;
  readonly #clock: Clock;
  #published = 0;
  #others = 0;
  #readAt = Number.NEGATIVE_INFINITY;

  /** Without `count`, there are no other threads. */
  constructor(count: ThreadCount | undefined, clock: Clock) {
    this.#count = count;
    this.#clock = clock;
  }

  add(bytes: number): void {
    this.own += bytes;
    if (this.#count === undefined) return;
    const published = this.own - (this.own % STEP_BYTES);
    if (published === this.#published) return;
    this.#published = published;
    this.#count.set(published);
    // The others may be adding just as fast.
    this.#readAt = Number.NEGATIVE_INFINITY;
  }

  sum(): number {
    if (this.#count === undefined) return this.own;
    const now = this.#clock.now();
    if (now - this.#readAt >= READ_INTERVAL_MS) {
      this.#readAt = now;
      this.#others = this.#count.sum() - this.#published;
    }
    return this.own + this.#others;
  }
}
