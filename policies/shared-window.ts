/** Counts rare events of the last seconds in all threads of an agent. */
import type { SharedNumber, SharedNumbers } from "../core/rate/shared-numbers.ts";
import type { Millis } from "../core/types.ts";

export class SharedWindow {
  readonly #shared: SharedNumbers;
  readonly #name: string;
  readonly #seconds: number;
  /** The second by which all events will have left the window. */
  readonly #emptyFrom: SharedNumber;
  #sum = 0;
  #readIn = Number.NEGATIVE_INFINITY;

  constructor(shared: SharedNumbers, name: string, seconds: number) {
    this.#shared = shared;
    this.#name = name;
    this.#seconds = seconds;
    this.#emptyFrom = shared.note(name);
  }

  add(now: Millis): void {
    const second = secondOf(now);
    this.#countIn(second).add(1);
    this.#emptyFrom.set(second + this.#seconds);
    this.#sum += 1;
  }

  /** Reads shared memory once per second, so it may miss what other threads have added since. */
  sum(now: Millis): number {
    if (secondOf(now) !== this.#readIn) this.refresh(now);
    return this.#sum;
  }

  refresh(now: Millis): void {
    const second = secondOf(now);
    this.#readIn = second;
    this.#sum = 0;
    if (second >= this.#emptyFrom.get()) return;
    for (let back = 0; back < this.#seconds; back += 1) {
      this.#sum += this.#countIn(second - back).get();
    }
  }

  #countIn(second: number): SharedNumber {
    return this.#shared.note(`${this.#name} in ${second}`);
  }
}

function secondOf(now: Millis): number {
  return Math.floor(now / 1_000);
}
