import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { defineActor } from "../../index.ts";
import { check } from "../../testing/index.ts";

const CALM = { faults: [], seeds: 1, nodes: 1 } as const;

const Probe = defineActor("probe", (ctx) => ({
  async draw() {
    await sleep(1);
    return [Math.random(), randomUUID(), crypto.randomUUID(), new Date(), performance.now()];
  },
  async wait() {
    const began = Date.now();
    await new Promise((resolve) => setTimeout(resolve, 1_000));
    await sleep(1_000);
    await promisify(setTimeout)(1_000);
    await sleep(9_000, 0, { signal: AbortSignal.timeout(1_000) }).catch(() => undefined);
    await new Promise((resolve) => setImmediate(resolve));
    return [Date.now() - began, Math.floor(ctx.now()) - Date.parse(new Date().toISOString())];
  },
  async tick() {
    const seen: string[] = [];
    const interval = setInterval((word: string) => seen.push(word), 100, "tick").unref();
    clearTimeout(setTimeout(() => seen.push("canceled"), 1));
    clearTimeout(Number(setTimeout(() => seen.push("canceled by number"), 1)));
    await sleep(250);
    clearInterval(interval);
    await sleep(250);
    return seen;
  },
}));

it("gives actors dates and random values that depend on the seed alone", async () => {
  const drawn: unknown[][] = [];
  for (const firstSeed of [1, 1, 2]) {
    await check({ actors: [Probe], ...CALM, firstSeed }, async (mesh) => {
      drawn.push([...(await mesh.actor(Probe, "a").draw()), Math.random()]);
    });
  }
  const [first = [], again, other = []] = drawn;
  expect(again).toEqual(first);
  for (const [at, value] of first.entries()) expect(other[at]).not.toEqual(value);
  expect(first[1]).toMatch(/^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-8[\da-f]{3}-[\da-f]{12}$/);
  expect(first[3]).toBeInstanceOf(Date);
});

it("runs timers in virtual time", async () => {
  await check({ actors: [Probe], ...CALM }, async (mesh) => {
    mesh.advanceDate(1e9);
    const [waitedMs, skewMs] = await mesh.actor(Probe, "a").wait();
    expect(waitedMs).toBeCloseTo(4_000, -1);
    expect(skewMs).toBe(0);
    expect(await mesh.actor(Probe, "a").tick()).toEqual(["tick", "tick"]);
  });
});

it("ends the timers of a process that is killed", async () => {
  let ticks = 0;
  const Ticker = defineActor("ticker", () => ({
    start: async () => void setInterval(() => ++ticks, 100),
  }));
  const stopped: boolean[] = [];
  const options = { actors: [Ticker], seeds: 4, nodes: 1, faults: ["crash"] } as const;
  await check(options, async (mesh) => {
    ticks = 0;
    await Promise.allSettled([mesh.actor(Ticker, "a").start()]);
    await mesh.sleep(30_000);
    const before = ticks;
    await mesh.sleep(1_000);
    stopped.push(before > 0 && ticks === before);
  });
  expect(stopped).toContain(true);
});

it("leaves other code its real globals, and restores them", async () => {
  const globals = () => [Date, Date.now, setTimeout, clearTimeout, Math.random, performance.now];
  const [before, realNow] = [globals(), Date.now];
  const running = check({ actors: [Probe], ...CALM }, (mesh) => mesh.advanceDate(1e12));
  const [earlier, now, later] = [realNow(), Date.parse(new Date().toISOString()), realNow()];
  expect([earlier, now, later].toSorted((one, other) => one - other)[1]).toBe(now);
  await new Promise((resolve) => setTimeout(resolve, 1));
  await running;
  expect(globals()).toEqual(before);
});
