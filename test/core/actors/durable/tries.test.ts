/** Messages and reminders that fail without throwing, wait in numbers, or repeat. */
import { describe, expect, it } from "vitest";
import { defineActor } from "../../../../core/actors/definition.ts";
import type { DurableContext, ReminderOptions } from "../../../../core/actors/durable/api.ts";
import { World } from "./world.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

type Context = DurableContext<string[]>;

interface Hooks {
  onStart?(ctx: Context): unknown;
  onJob?(name: string): unknown;
  readonly batch?: boolean;
}

function setUp(hooks: Hooks) {
  const world = new World();
  const create = async (ctx: Context) => {
    await hooks.onStart?.(ctx);
    return {
      async job(name: string) {
        await hooks.onJob?.(name);
        ctx.state.push(name);
      },
      async send(key: string, names: string[]): Promise<void> {
        for (const name of names) Reflect.get(ctx.send("queue", key), "job")(name);
      },
      async remind(names: string[], options: ReminderOptions) {
        for (const name of names) ctx.remind("job", { name, args: [name], ...options });
      },
      count: async () => ctx.state.length,
      stop: async () => ctx.stop(),
    };
  };
  const options = { state: (): string[] => [], batch: hooks.batch ?? false };
  const Queue = defineActor("queue", create, options);
  world.host(Queue);
  const call = (key: string, method: string, ...args: unknown[]) =>
    world.until(world.route().call("queue", key, method, ...args));
  /** Ends the process that runs this, and starts another. */
  const crash = () => {
    world.route().host.stop();
    world.host(Queue);
    return new Promise(() => undefined);
  };
  const skip = async (byMs: number) => {
    world.clock.sleep(byMs);
    await world.clock.pass(2_500);
  };
  const problems = () => world.hosts.flatMap((host) => host.problems).map(String);
  const sleep = (ms: number) => new Promise<void>((resolve) => world.after(ms, resolve));
  const done = (key: string) => world.stateOf("queue", key) as string[] | undefined;
  return { world, call, crash, skip, sleep, problems, done };
}

describe.each([false, true])("a try that ends its process (batch: %s)", (batch) => {
  it("is counted, put off, parked and named, and its neighbours run", async () => {
    const queue = setUp({ batch, onJob: (name) => name === "poison" && queue.crash() });
    await queue.call("k", "remind", ["before", "poison", "after"], { afterMs: 100 });
    await queue.world.clock.pass(90_000);
    expect([queue.world.hosts.length - 1, queue.done("k")]).toEqual([5, ["before", "after"]]);
    expect(queue.world.messages()).toMatchObject([{ name: "poison", tries: 5, dueAtMs: null }]);
    expect(queue.problems().at(-1)).toMatch(
      /job of queue\/k, failed in try 5: the process ended.*parked/,
    );
  });

  it("holds back the later messages of its sender until it is parked", async () => {
    const queue = setUp({ batch, onJob: (name) => name === "poison" && queue.crash() });
    await queue.call("sender", "send", "k", ["before", "poison", "after"]);
    await queue.world.clock.pass(10_000);
    expect(queue.done("k")).toEqual(["before"]);
    await queue.world.clock.pass(80_000);
    expect([queue.world.hosts.length - 1, queue.done("k")]).toEqual([6, ["before", "after"]]);
  });

  it("costs an innocent message neither its place nor its life", async () => {
    let crashes = 4;
    const queue = setUp({ batch, onJob: (name) => name === "b" && crashes-- > 0 && queue.crash() });
    await queue.call("sender", "send", "k", ["a", "b", "c"]);
    await queue.world.clock.pass(40_000);
    expect([queue.done("k"), queue.world.messages()]).toEqual([["a", "b", "c"], []]);
  });
});

it("slow jobs of other keys are not parked with one that ends their process", async () => {
  const onJob = (name: string) =>
    name === "poison" ? queue.sleep(300).then(queue.crash) : queue.sleep(4_000);
  const queue = setUp({ onJob });
  const keys = Array.from({ length: 20 }, (_, at) => `healthy ${at}`);
  const atMs = queue.world.clock.wall() + 1_000;
  for (const key of keys) await queue.call(key, "remind", ["slow"], { atMs });
  await queue.call("k", "remind", ["poison"], { atMs });
  await queue.world.clock.pass(200_000);
  expect(queue.world.messages()).toMatchObject([{ name: "poison", dueAtMs: null }]);
});

describe("a factory", () => {
  it("that ends its process is counted, although it sets the reminder again", async () => {
    let isBroken = false;
    const onStart = (ctx: Context) => {
      ctx.remind("job", { everyMs: 1_000, args: ["tick"] });
      return isBroken && queue.crash();
    };
    const queue = setUp({ onStart });
    await queue.call("k", "stop");
    isBroken = true;
    await queue.world.clock.pass(90_000);
    expect(queue.world.messages()).toMatchObject([{ tries: 5, dueAtMs: null }]);
  });

  it("that throws is counted, put off, parked and named", async () => {
    let starts = 0;
    const queue = setUp({ onStart: () => ++starts > 1 && Promise.reject(new Error("no config")) });
    await queue.call("k", "remind", ["later"], { afterMs: 100 });
    await queue.call("k", "stop");
    await queue.world.clock.pass(60_000);
    expect(starts - 1).toBe(6);
    for (let hour = 0; hour < 30; hour += 1) await queue.skip(HOUR_MS);
    expect(queue.world.messages()).toMatchObject([
      { tries: 30, dueAtMs: null, error: expect.stringContaining("no config") },
    ]);
    expect(queue.problems().at(-1)).toContain("grapevine store retry");
  });

  it("that throws for a while keeps the order of messages", async () => {
    let isBroken = true;
    const onStart = ({ self }: Context) =>
      isBroken && self.key === "k" && Promise.reject(new Error());
    const queue = setUp({ onStart });
    await queue.call("sender", "send", "k", ["a", "b"]);
    await queue.world.clock.pass(20_000);
    expect(queue.world.messages().map(({ tries }) => tries > 0)).toEqual([true, false]);
    isBroken = false;
    await queue.call("sender", "send", "k", ["c"]);
    await queue.world.clock.pass(20_000);
    expect(queue.done("k")).toEqual(["a", "b", "c"]);
  });
});

describe("a backlog", () => {
  const jobs = (count: number) => Array.from({ length: count }, (_, at) => `${at}`);

  it.each([false, true])("delays a call by two jobs at most (batch: %s)", async (batch) => {
    const queue = setUp({ batch, onJob: () => queue.sleep(200) });
    await queue.call("k", "remind", jobs(100), { afterMs: 0 });
    const waits: number[] = [];
    for (let count = 0; count < 15; count += 1) {
      await queue.world.clock.pass(730);
      const since = queue.world.clock.now();
      await queue.call("k", "count");
      waits.push(queue.world.clock.now() - since);
    }
    expect(Math.max(...waits)).toBeLessThan(450);
    await queue.world.clock.pass(10_000);
    expect(queue.done("k")).toEqual(jobs(100));
  });

  it("over many keys, of jobs that hold the event loop, leaves it to calls", async () => {
    const queue = setUp({
      onJob: () => {
        queue.world.clock.time += 20;
      },
    });
    const keys = Array.from({ length: 200 }, (_, at) => `${at}`);
    const atMs = queue.world.clock.wall() + 2_000;
    await Promise.all(keys.map((key) => queue.call(key, "remind", ["job"], { atMs })));
    let longestMs = 0;
    while (queue.world.messages().length > 0) {
      const since = queue.world.clock.now();
      await queue.call("other", "count");
      longestMs = Math.max(longestMs, queue.world.clock.now() - since);
    }
    expect(longestMs).toBeLessThan(300);
  });

  it("does not delay the reminder of another key", async () => {
    const queue = setUp({ onJob: (name) => name !== "other" && queue.sleep(1_000) });
    const names = jobs(10_000);
    await queue.call("busy", "remind", names, { afterMs: 500 });
    await queue.call("quiet", "remind", ["other"], { afterMs: 500 });
    await queue.world.clock.pass(1_000);
    expect(queue.done("quiet")).toEqual(["other"]);
  });
});

describe("a repeating reminder", () => {
  it("returns to its time after a night with failures", async () => {
    let failures = 8;
    const queue = setUp({ onJob: () => failures-- > 0 && Promise.reject(new Error("down")) });
    const midnight = queue.world.clock.wall() + 1_000;
    await queue.call("k", "remind", ["daily"], { atMs: midnight, everyMs: DAY_MS });
    await queue.world.clock.pass(270_000);
    expect(queue.done("k")).toEqual(["daily"]);
    expect(queue.world.messages()).toMatchObject([{ dueAtMs: midnight + DAY_MS, tries: 0 }]);
  });

  it.each<[string, (nowMs: number) => ReminderOptions]>([
    ["an interval", () => ({ everyMs: HOUR_MS })],
    ["a first delay", () => ({ everyMs: HOUR_MS, afterMs: HOUR_MS })],
    ["new arguments", (nowMs) => ({ everyMs: HOUR_MS, args: [`${nowMs}`] })],
    [
      "the next full hour",
      (nowMs) => ({ everyMs: HOUR_MS, atMs: nowMs - (nowMs % HOUR_MS) + HOUR_MS }),
    ],
  ])("that the factory sets with %s runs every hour", async (_name, optionsAt) => {
    const queue = setUp({ onStart: (ctx) => ctx.remind("job", optionsAt(ctx.now())) });
    await queue.call("k", "stop");
    for (let half = 0; half < 10; half += 1) {
      await queue.skip(HOUR_MS / 2);
      await queue.call("k", "stop");
    }
    expect(queue.done("k")).toHaveLength(5);
  });

  it("takes a new interval from a factory that only it activates", async () => {
    let everyMs = HOUR_MS;
    const queue = setUp({ onStart: (ctx) => ctx.remind("job", { everyMs }) });
    await queue.call("k", "stop");
    everyMs = DAY_MS;
    await queue.skip(HOUR_MS);
    expect([queue.done("k")?.length, queue.world.messages()]).toMatchObject([1, [{ everyMs }]]);
  });
});
