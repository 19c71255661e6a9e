/** Runs one job at a time: again if it was requested meanwhile, and after a pause if it has failed. */

const FIRST_RETRY_MS = 100;
const RETRY_MS_MAX = 5_000;
const PAUSE_PER_RUN = 3;

export class Reconciler {
  readonly #job: () => Promise<void>;
  readonly #onError: (error: Error) => void;
  readonly #pauseMsMax: number;
  #pausedUntil = 0;
  #running: Promise<void> | undefined;
  #retry: NodeJS.Timeout | undefined;
  #isWanted = false;
  #isStopped = false;
  #failures = 0;
  #problem = "";

  /**
   * `onError` is not told of a failure that repeats the last one. With `pauseMsMax`, a run is followed by a pause
   * of three times its length: a job that goes through a whole cluster would otherwise never rest.
   */
  constructor(job: () => Promise<void>, onError: (error: Error) => void, pauseMsMax = 0) {
    this.#pauseMsMax = pauseMsMax;
    this.#job = job;
    this.#onError = onError;
  }

  /** Why the last run has failed; "" if it has not. */
  get problem(): string {
    return this.#problem;
  }

  readonly request = (): void => {
    this.#isWanted = true;
    this.#running ??= this.#run();
  };

  /** Resolves once the job has ended for good. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
    clearTimeout(this.#retry);
  }

  async #run(): Promise<void> {
    do {
      const pauseMs = this.#pausedUntil - performance.now();
      // Requests of the same turn share one run.
      await new Promise((done) => (pauseMs > 0 ? setTimeout(done, pauseMs) : setImmediate(done)));
      const startedAt = performance.now();
      clearTimeout(this.#retry);
      this.#isWanted = false;
      if (!this.#isStopped) await this.#attempt();
      const now = performance.now();
      this.#pausedUntil = now + Math.min(this.#pauseMsMax, PAUSE_PER_RUN * (now - startedAt));
    } while (this.#isWanted);
    this.#running = undefined;
  }

  async #attempt(): Promise<void> {
    try {
      await this.#job();
      this.#failures = 0;
      this.#problem = "";
    } catch (error) {
      const { message } = error as Error;
      if (message !== this.#problem) this.#onError(error as Error);
      this.#problem = message;
      const pauseMs = Math.min(RETRY_MS_MAX, FIRST_RETRY_MS * 2 ** this.#failures);
      this.#retry = setTimeout(this.request, pauseMs);
      this.#failures += 1;
    }
  }
}
