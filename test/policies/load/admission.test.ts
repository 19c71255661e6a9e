/** Automatic admission beside fixed limits, for services of all speeds. */
import { describe, expect, it } from "vitest";
import { type QueueSetup, runQueue } from "./queue.ts";

const WORKERS = 8;

/** 150% of capacity, after `fromMs` at 50%, for clients that wait ten service times. */
function overload(serviceMs: number, fromMs: number): QueueSetup {
  return {
    workers: () => WORKERS,
    serviceMs: () => serviceMs,
    perMs: (now) => ((now < fromMs ? 0.5 : 1.5) * WORKERS) / serviceMs,
    timeoutMs: 10 * serviceMs,
    fromMs,
    untilMs: fromMs + Math.max(5_000, 400 * serviceMs),
  };
}

describe("at 150% of capacity", () => {
  it.each([2, 10, 40, 230, 2_000])("%i ms: within five points of the best fixed limit", (ms) => {
    for (const setup of [
      { ...overload(ms, 0), spread: "exponential" },
      { ...overload(ms, 500 + 30 * ms), spread: "lognormal" },
      { ...overload(ms, 500 + 30 * ms), spread: "constant", skipsAbandoned: true },
    ] as const) {
      const fixed = [2, 5].map((times) => runQueue({ ...setup, fixedLimit: times * WORKERS }));
      const best = Math.min(...fixed.map(({ failed }) => failed));
      expect(runQueue(setup).failed).toBeLessThan(best + 5);
    }
  });

  it.each([1, 2, 4])("%i workers: within five points, once the onset weighs little", (workers) => {
    for (const ms of [2, 10, 40, 230, 2_000]) {
      const setup: QueueSetup = {
        ...overload(ms, 0),
        spread: "exponential",
        workers: () => workers,
        perMs: () => (1.5 * workers) / ms,
        untilMs: Math.max(5_000, 2_000 * ms),
      };
      const fixed = [2, 3, 5].map((times) => runQueue({ ...setup, fixedLimit: times * workers }));
      const best = Math.min(...fixed.map(({ failed }) => failed));
      expect(runQueue(setup).failed).toBeLessThan(best + 5);
    }
  });

  it.each([10, 230, 2_000])("%i ms: the limit follows a capacity that grows", (ms) => {
    const grownAt = 200 * ms;
    const setup: QueueSetup = {
      ...overload(ms, 0),
      workers: (now) => (now < grownAt ? WORKERS : 8 * WORKERS),
      perMs: (now) => ((now < grownAt ? 1.5 : 6) * WORKERS) / ms,
      fromMs: grownAt + 40 * ms,
      untilMs: grownAt + 100 * ms,
    };
    expect(runQueue(setup).failed).toBeLessThan(0.5);
  });

  it.each([10, 230, 2_000])("%i ms: admission follows a capacity that shrinks", (ms) => {
    const setup: QueueSetup = {
      ...overload(ms, 100 * ms),
      workers: (now) => (now < 100 * ms ? 3 * WORKERS : WORKERS),
      perMs: () => (1.5 * WORKERS) / ms,
      untilMs: 100 * ms + Math.max(8_000, 600 * ms),
    };
    expect(runQueue(setup).failed).toBeLessThan(100 / 3 + 5);
  });
});

describe("a service with enough workers", () => {
  const SHAPES = {
    steps: (at: number) => (Math.floor(at / 30) % 2 === 0 ? 1 : 4),
    waves: (at: number) => 2.5 - 1.5 * Math.cos(at / 10),
  };

  it.each([5, 230, 2_000])("loses nothing if its %i ms vary fourfold", (ms) => {
    for (const shape of Object.values(SHAPES)) {
      for (const spread of ["constant", "lognormal", "exponential"] as const) {
        const { refused } = runQueue({
          spread,
          workers: () => Number.POSITIVE_INFINITY,
          serviceMs: (now) => ms * shape(now / ms),
          perMs: () => 40 / ms,
          timeoutMs: 30 * ms,
          fromMs: 0,
          untilMs: 130 * ms,
        });
        expect(refused, spread).toBe(0);
      }
    }
  });
});
