/** A clock that tests advance. */
import type { Clock, Timer } from "../../core/seams.ts";
import type { Millis, WallMillis } from "../../core/types.ts";

interface Pending {
  readonly when: number;
  readonly callback: () => void;
}

export class VirtualClock implements Clock {
  time = 1_000;
  #asleepMs = 0;
  #isAdvancing = false;
  /** In the order in which they were set. */
  readonly #timers = new Set<Pending>();

  now(): Millis {
    return this.time as Millis;
  }

  wall(): WallMillis {
    return (1_700_000_000_000 + this.time + this.#asleepMs) as WallMillis;
  }

  at(when: Millis, callback: () => void): Timer {
    const timer = { when: Math.max(when, this.time), callback };
    this.#timers.add(timer);
    return { cancel: () => this.#timers.delete(timer) };
  }

  get pending(): number {
    return this.#timers.size;
  }

  /** The machine sleeps: only the wall clock advances. */
  sleep(forMs: number): void {
    this.#asleepMs += forMs;
  }

  /** Suspends the process: timers that expire meanwhile run late, in order. */
  stall(forMs: number): void {
    this.time += forMs;
    this.advance(0);
  }

  /** Runs the timers due within `byMs`, in order. Inside one of them it does nothing. */
  advance(byMs: number): void {
    if (this.#isAdvancing) return;
    const until = this.time + byMs;
    this.#isAdvancing = true;
    try {
      while (this.#runNext(until));
    } finally {
      this.#isAdvancing = false;
    }
    this.time = until;
  }

  /** As advance, but lets promises settle after each timer. */
  async pass(byMs: number): Promise<void> {
    const until = this.time + byMs;
    do await settle();
    while (this.#runNext(until));
    this.time = Math.max(this.time, until);
  }

  #runNext(until: number): boolean {
    let next: Pending | undefined;
    for (const timer of this.#timers) {
      if (timer.when <= until && (next === undefined || timer.when < next.when)) next = timer;
    }
    if (next === undefined) return false;
    this.#timers.delete(next);
    this.time = Math.max(this.time, next.when);
    next.callback();
    return true;
  }
}

/** Runs pending promises and immediates. */
export async function settle(): Promise<void> {
  for (let turn = 0; turn < 3; turn += 1) {
    await new Promise<void>((resolve) => setImmediate(resolve));
  }
}
