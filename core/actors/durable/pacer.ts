/**
 * Limits how many messages begin at once, so that a backlog over many keys leaves the event loop to
 * calls. The limit follows from how long the last ones have kept the loop busy.
 */
import type { Clock, Timer } from "../../seams.ts";
import type { Millis } from "../../types.ts";
import { Mailbox } from "../mailbox.ts";

const LIMIT_FIRST = 4;
const LIMIT_MAX = 256;
/** What the messages that begin together may take of the loop. */
const SLICE_MS = 20;
/** A message may wait behind a slow call, or be canceled. Its place is given to another after this long. */
const PATIENCE_MS = 250;
/** After this long without messages, the next may be of another kind. */
const MEMORY_MS = 1_000;

export class Pacer {
  readonly #clock: Clock;
  readonly #later: (callback: () => void) => void;
  readonly #waiting = new Mailbox<() => boolean>();
  #limit = LIMIT_FIRST;
  #admitted = 0;
  /** In this turn of the loop. */
  #begun = 0;
  #begunAt = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock, later: (callback: () => void) => void) {
    this.#clock = clock;
    this.#later = later;
  }

  /** Calls `queue` when it is its turn. That returns false if it is no longer needed. */
  admit(queue: () => boolean): void {
    if (this.#waiting.isEmpty && this.#clock.now() - this.#begunAt > MEMORY_MS) {
      this.#begunAt = this.#clock.now();
      this.#limit = LIMIT_FIRST;
      this.#admitted = 0;
    }
    this.#waiting.push(queue);
    this.#fill();
  }

  /** One that was admitted begins, or turns out not to. */
  onBegun(): void {
    this.#begun += 1;
    if (this.#begun > 1) return;
    this.#begunAt = this.#clock.now();
    this.#later(() => {
      const eachMs = (this.#clock.now() - this.#begunAt) / this.#begun;
      const fitting = Math.max(1, Math.floor(SLICE_MS / eachMs));
      this.#limit = Math.min(2 * this.#limit, fitting, LIMIT_MAX);
      this.#admitted = Math.max(0, this.#admitted - this.#begun);
      this.#begun = 0;
      this.#timer?.cancel();
      this.#timer = undefined;
      this.#fill();
    });
  }

  #fill(): void {
    while (this.#admitted < this.#limit && !this.#waiting.isEmpty) {
      if (this.#waiting.shift()?.()) this.#admitted += 1;
    }
    if (this.#waiting.isEmpty || this.#timer !== undefined) return;
    this.#timer = this.#clock.at((this.#clock.now() + PATIENCE_MS) as Millis, () => {
      this.#timer = undefined;
      this.#admitted = 0;
      this.#fill();
    });
  }
}
