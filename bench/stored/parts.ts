/** The actors and measurements of a large store. */
import { setTimeout as sleep } from "node:timers/promises";
import { type ActorReferences, defineActor, withOptions } from "../../index.ts";
import { median } from "../harness/report.ts";

export interface Figure {
  /** The size of the store. */
  readonly at: string;
  readonly what: string;
  readonly unit: string;
  readonly value: number;
}

const PATIENTLY = { timeoutMs: 120_000 };
const PADDING = "x".repeat(180);
const IDLE_MS = 1_000;
const SAMPLED_KEYS = 50_000;
/** A prime, so that the sampled keys lie all over the table, and none occurs twice. */
const STRIDE = 7_919;
const SAMPLED_TURNS = 2_000;
const PER_TURN = 1_000;
const DUE = { count: 5_000, afterMs: 10_000, spreadMs: 10_000 };
const DAY_MS = 86_400_000;

const lateness: number[] = [];
const itemKey = (at: number): string => `${at}`.padStart(9, "0");

const Counter = defineActor("counter", (ctx) => ({ add: async () => ++ctx.state.total }), {
  state: () => ({ total: 0, padding: PADDING }),
  idleMs: IDLE_MS,
});

const Shelf = defineActor(
  "shelf",
  (ctx) => {
    const items = ctx.collection<string>("items");
    return {
      async fill(count: number) {
        for (let at = 0; at < count; at += 1) items.set(itemKey(ctx.state.size++), PADDING);
      },
      async touch() {
        const key = itemKey(Math.floor(ctx.random() * ctx.state.size));
        items.set(key, `${await items.get(key)}`);
        await items.list({ after: key, limit: 3 });
      },
    };
  },
  { state: () => ({ size: 0 }) },
);

const Alarm = defineActor(
  "alarm",
  (ctx) => ({
    async set(count: number, atMs: number) {
      for (let at = 0; at < count; at += 1)
        ctx.remind("ring", { atMs, name: `${at}`, args: [atMs] });
    },
    async ring(atMs: number) {
      lateness.push(Date.now() - atMs);
    },
  }),
  { state: () => ({}), idleMs: IDLE_MS },
);

export const ACTORS = [Counter, Shelf, Alarm];

async function forRange(
  [from, to]: readonly [number, number],
  atOnce: number,
  step: (at: number) => Promise<unknown>,
): Promise<void> {
  let next = from;
  const work = async () => {
    while (next < to) await step(next++);
  };
  await Promise.all(Array.from({ length: atOnce }, work));
}

async function keys(node: ActorReferences, size: number): Promise<Figure[]> {
  const add = (key: number) => node.actor(Counter, `k${key}`)[withOptions](PATIENTLY).add();
  const figures: Figure[] = [];
  let stored = 0;
  for (const count of [Math.ceil(size / 10), size]) {
    await forRange([stored, count], 1_024, add);
    stored = count;
    await sleep(2 * IDLE_MS);
    const calls = Math.min(SAMPLED_KEYS, Math.ceil(size / 10));
    const [startedAt, cpu] = [performance.now(), process.cpuUsage()];
    await forRange([0, calls], 64, async (at) => {
      if ((await add((at * STRIDE) % count)) < 2) throw new Error("a counter has started empty");
    });
    const elapsedUs = (performance.now() - startedAt) * 1_000;
    const { user, system } = process.cpuUsage(cpu);
    await sleep(2 * IDLE_MS);
    globalThis.gc?.();
    const at = `${count} keys`;
    figures.push(
      { at, what: "time per call", unit: "µs", value: elapsedUs / calls },
      { at, what: "CPU time per call", unit: "µs", value: (user + system) / calls },
      { at, what: "heap at rest", unit: "MB", value: process.memoryUsage().heapUsed / 1e6 },
    );
  }
  return figures;
}

async function collection(node: ActorReferences, size: number): Promise<Figure[]> {
  const shelves = [10, size].map((count) => ({
    count,
    shelf: node.actor(Shelf, `${count}`)[withOptions](PATIENTLY),
    durationsMs: [] as number[],
  }));
  for (const { count, shelf } of shelves) {
    for (let left = count; left > 0; left -= PER_TURN) await shelf.fill(Math.min(left, PER_TURN));
  }
  for (let turn = 0; turn < SAMPLED_TURNS; turn += 1) {
    for (const { shelf, durationsMs } of shelves) {
      const startedAt = performance.now();
      await shelf.touch();
      durationsMs.push(performance.now() - startedAt);
    }
  }
  return shelves.map(({ count, durationsMs }) => {
    return { at: `${count} items`, what: "median turn", unit: "ms", value: median(durationsMs) };
  });
}

async function reminders(node: ActorReferences, size: number): Promise<Figure[]> {
  const set = (key: string, count: number, atMs: number) =>
    node.actor(Alarm, key)[withOptions](PATIENTLY).set(count, atMs);
  await forRange([0, size / 100], 64, (at) => set(`later ${at}`, 100, Date.now() + DAY_MS + at));
  const firstAtMs = Date.now() + DUE.afterMs;
  await forRange([0, DUE.count], 256, (at) =>
    set(`soon ${at}`, 1, firstAtMs + Math.round((at * DUE.spreadMs) / DUE.count)),
  );
  while (lateness.length < DUE.count) {
    if (Date.now() > firstAtMs + PATIENTLY.timeoutMs) throw new Error("reminders have not run");
    await sleep(100);
  }
  const value = lateness.sort((one, other) => one - other)[Math.floor(DUE.count * 0.99)] ?? 0;
  const what = `lateness of ${DUE.count} reminders in ${DUE.spreadMs / 1_000} s, 99th percentile`;
  return [{ at: `${size} waiting`, what, unit: "ms", value }];
}

export const PARTS = { keys, collection, reminders };
