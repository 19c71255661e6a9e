import { describe, expect, it } from "vitest";
import { KeyedBuckets } from "../../../core/rate/keyed-buckets.ts";
import { heapUsed } from "../../support/heap-used.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const KEYS_MAX = 10_000;

describe("buckets per key", () => {
  it("allow each key its burst, and then the rate", () => {
    const clock = new VirtualClock();
    const buckets = new KeyedBuckets(KEYS_MAX);
    const rate = { perMs: 0.01, burst: 4 };
    const take = (key: string, count: number) => buckets.take(key, count, rate, clock.now());
    expect([take("a", 3), take("b", 4), take("a", 3)]).toEqual([0, 0, 200]);
    clock.advance(200);
    expect([take("a", 3), take("b", 3)]).toEqual([0, 100]);
  });

  it("take little memory, however long the keys are that clients send", () => {
    const clock = new VirtualClock();
    const buckets = new KeyedBuckets(KEYS_MAX);
    const rate = { perMs: 0.001, burst: 1 };
    const take = (key: string) => buckets.take(key, 1, rate, clock.now());
    const before = heapUsed();
    for (let at = 0; at < 500; at += 1) {
      const header = `${"x".repeat(60_000)}, 2001:db8::${1_000 + at}`;
      take(header);
      take(header.slice(60_002));
    }
    expect(heapUsed() - before).toBeLessThan(3e6);
    expect(take(`${"x".repeat(60_000)}, 2001:db8::1499`)).toBeGreaterThan(0);
    expect(take(`${"x".repeat(60_000)}, 2001:db8::1500`)).toBe(0);
  });

  it("forget keys that have been idle", () => {
    const clock = new VirtualClock();
    const buckets = new KeyedBuckets(KEYS_MAX);
    const rate = { perMs: 0.01, burst: 2 };
    for (let at = 0; at < 5_000; at += 1) buckets.take(`key ${at}`, 1, rate, clock.now());
    expect(buckets.size).toBe(5_000);
    clock.advance(1_000);
    for (let at = 0; at < 5_000; at += 1) buckets.take("one", 1, rate, clock.now());
    expect(buckets.size).toBeLessThan(3);
  });

  it("forget the key that was used least recently when there are too many", () => {
    const clock = new VirtualClock();
    const buckets = new KeyedBuckets(2);
    const rate = { perMs: 0.001, burst: 1 };
    const take = (key: string) => buckets.take(key, 1, rate, clock.now());
    expect([take("a"), take("b"), take("b") > 0, take("c")]).toEqual([0, 0, true, 0]);
    expect(buckets.size).toBeLessThanOrEqual(2);
    expect(take("a")).toBe(0);
  });
});
