/**
 * One instance behind admission, in virtual time: workers, a queue without a bound, and clients that
 * send regardless of responses. It is fast enough to try many service times and limits.
 */
import { SeededRandom } from "../../../core/random.ts";
import { ConcurrencyLimit } from "../../../policies/concurrency-limit.ts";
import { AgendaClock } from "./agenda-clock.ts";

/** Distributions with a mean of 1. */
const SPREADS = {
  constant: () => 1,
  lognormal: (random: SeededRandom) => {
    const radius = Math.sqrt(-2 * Math.log(1 - random.float()));
    return Math.exp(0.4 * radius * Math.cos(2 * Math.PI * random.float()) - 0.08);
  },
  exponential: (random: SeededRandom) => -Math.log(1 - random.float()),
} as const;

export interface QueueSetup {
  readonly seed?: number;
  readonly spread?: keyof typeof SPREADS;
  readonly workers: (now: number) => number;
  readonly serviceMs: (now: number) => number;
  readonly perMs: (now: number) => number;
  readonly timeoutMs: number;
  /** Whether the instance skips requests whose clients have left. */
  readonly skipsAbandoned?: boolean;
  /** Replaces automatic admission. */
  readonly fixedLimit?: number;
  /** Requests that start in this span are counted. */
  readonly fromMs: number;
  readonly untilMs: number;
}

interface Job {
  readonly startedAt: number;
  isOver: boolean;
}

class Queue {
  readonly counts = { asked: 0, good: 0, refused: 0 };
  readonly clock = new AgendaClock();
  readonly #limit = new ConcurrencyLimit();
  readonly #setup: QueueSetup;
  readonly #random: SeededRandom;
  readonly #jobs: Job[] = [];
  #next = 0;
  #busy = 0;

  constructor(setup: QueueSetup) {
    this.#setup = setup;
    this.#random = new SeededRandom(setup.seed ?? 1);
    this.#limit.mayCut = setup.fixedLimit === undefined;
  }

  arrive(): void {
    const { perMs, fromMs, untilMs, timeoutMs, fixedLimit = Infinity } = this.#setup;
    const now = this.clock.now();
    if (now >= untilMs) return;
    this.clock.at(now + SPREADS.exponential(this.#random) / perMs(now), () => this.arrive());
    if (now >= fromMs) this.counts.asked += 1;
    if (this.#limit.inFlight >= fixedLimit || !this.#limit.admits(1, now)) {
      if (now >= fromMs) this.counts.refused += 1;
      return;
    }
    this.#limit.begin();
    const job = { startedAt: now, isOver: false };
    this.#jobs.push(job);
    this.clock.at(now + timeoutMs, () => this.#end(job, true));
    this.#work();
  }

  #work(): void {
    const { workers, serviceMs, spread = "lognormal", skipsAbandoned } = this.#setup;
    const now = this.clock.now();
    while (this.#busy < workers(now) && this.#next < this.#jobs.length) {
      const job = this.#jobs[this.#next++] as Job;
      if (job.isOver && skipsAbandoned) continue;
      this.#busy += 1;
      this.clock.at(now + serviceMs(now) * SPREADS[spread](this.#random), () => {
        this.#busy -= 1;
        this.#end(job, false);
        this.#work();
      });
    }
  }

  #end(job: Job, isGivenUp: boolean): void {
    if (job.isOver) return;
    job.isOver = true;
    const now = this.clock.now();
    this.#limit.end(now - job.startedAt, isGivenUp, now);
    if (!isGivenUp && job.startedAt >= this.#setup.fromMs) this.counts.good += 1;
  }
}

/** The percentages of requests that were not answered in time, and of those that were refused. */
export function runQueue(setup: QueueSetup): { failed: number; refused: number } {
  const queue = new Queue(setup);
  queue.arrive();
  queue.clock.advanceTo(setup.untilMs + setup.timeoutMs);
  const { asked, good, refused } = queue.counts;
  return { failed: 100 * (1 - good / asked), refused: (100 * refused) / asked };
}
