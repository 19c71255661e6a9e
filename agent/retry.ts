/** Repeats work that has failed for a reason that may pass, such as a port in use or a full disk. */

const FIRST_PAUSE_MS = 250;
const PAUSE_MS_MAX = 2_000;

export class Retry {
  readonly #work: () => Promise<unknown>;
  #timer: NodeJS.Timeout | undefined;
  #pauseMs = FIRST_PAUSE_MS;

  /** `work` is repeated if it rejects, or if it calls `after(true)` itself. */
  constructor(work: () => Promise<unknown>) {
    this.#work = work;
  }

  /** Called after each attempt, and with false once none is wanted any more. */
  after(hasFailed: boolean): void {
    if (!hasFailed) {
      clearTimeout(this.#timer);
      this.#timer = undefined;
      this.#pauseMs = FIRST_PAUSE_MS;
      return;
    }
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS_MAX);
      this.#work().catch(() => this.after(true));
    }, this.#pauseMs).unref();
  }
}
