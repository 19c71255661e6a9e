import { describe, expect, it } from "vitest";
import type { Millis } from "../../core/types.ts";
import { holdTime, releaseTime, SystemClock } from "../../transport/clock.ts";
import { monitorLoopDelay, systemRandom } from "../../transport/entropy.ts";

describe("the system clock", () => {
  it("never calls back early", async () => {
    const clock = new SystemClock();
    const early = await Promise.all(
      Array.from({ length: 40 }, (_, index) => {
        const when = (clock.now() + index * 1.3) as Millis;
        return new Promise<number>((resolve) => clock.at(when, () => resolve(clock.now() - when)));
      }),
    );
    expect(Math.min(...early)).toBeGreaterThanOrEqual(0);
  });

  it("supports deadlines beyond the limit of setTimeout, and cancellation", async () => {
    const clock = new SystemClock({ unref: true });
    let called = 0;
    const far = clock.at((clock.now() + 2 ** 40) as Millis, () => called++);
    const past = clock.at((clock.now() - 5) as Millis, () => called++);
    const soon = clock.at((clock.now() + 2) as Millis, () => called++);
    past.cancel();
    soon.cancel();
    await new Promise((resolve) => setTimeout(resolve, 20));
    far.cancel();
    expect(called).toBe(0);
  });
});

describe("the event loop's delay", () => {
  it("is reported if the loop was blocked", async () => {
    const delays: number[] = [];
    const monitor = monitorLoopDelay((delay) => delays.push(delay), 10, 60);
    await new Promise((resolve) => setTimeout(resolve, 15));
    const end = performance.now() + 150;
    while (performance.now() < end);
    await expect.poll(() => Math.max(...delays)).toBeGreaterThan(80);
    monitor.stop();
  });
});

it("seeds differ between generators", () => {
  expect(systemRandom().bytes(16)).not.toEqual(systemRandom().bytes(16));
});

it("stands still while an event is handled", async () => {
  const clock = new SystemClock();
  holdTime();
  const held = [clock.now(), clock.wall()];
  const until = performance.now() + 3;
  while (performance.now() < until);
  expect([clock.now(), clock.wall()]).toEqual(held);
  holdTime();
  expect(clock.now()).toBeGreaterThan(held[0] as number);
  releaseTime();
  expect(clock.now()).toBeGreaterThanOrEqual(until);
});
