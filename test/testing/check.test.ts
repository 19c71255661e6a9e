import { describe, expect, it } from "vitest";
import { defineActor, type GrapevineError, tell, withOptions } from "../../index.ts";
import {
  CheckFailure,
  type CheckOptions,
  type CheckReport,
  check,
  type FaultKind,
  type RunReport,
  type Scenario,
} from "../../testing/index.ts";
import { mutated } from "../sim/mutants/tree.ts";
import { accountType, erasure, transfers } from "./bank.ts";
import { readMutants } from "./mutants.ts";

const Counter = defineActor(
  "counter",
  (ctx) => ({
    add: async () => ++ctx.state.total,
    get: async () => ctx.state.total,
    async set(total: number) {
      ctx.state.total = total;
    },
    async fail() {
      ctx.state.total = -1;
      throw new RangeError("no");
    },
    async spoil() {
      ctx.state.total = (() => 0) as never;
    },
    async poison(type: string) {
      ctx.send<typeof Sink>(type as "sink", "x").take();
    },
    async addAfter(afterMs: number) {
      ctx.remind("add", { afterMs });
    },
  }),
  { state: () => ({ total: 0 }) },
);
const Sink = defineActor("sink", () => ({ take: () => Promise.reject(new Error("full")) }), {
  state: () => ({}),
});
const Log = defineActor("log", () => {
  const entries: number[] = [];
  return { add: async (entry: number) => entries.push(entry), all: async () => entries };
});

const CALM = { faults: [], seeds: 1, nodes: 2 } as const;

async function failureOf(options: CheckOptions, scenario: Scenario): Promise<CheckFailure> {
  const thrown = await check(options, scenario).catch((error: unknown) => error);
  expect(thrown).toBeInstanceOf(CheckFailure);
  return thrown as CheckFailure;
}

describe("durable actors under faults", () => {
  it("keep the sum of their transfers, and each seed repeats its hash", async () => {
    const Account = accountType(true);
    const run = (firstSeed: number, seeds: number): Promise<CheckReport> =>
      check({ actors: [Account], firstSeed, seeds, nodes: 2 }, (mesh) => transfers(mesh, Account));
    const [{ runs }, again] = await Promise.all([run(1, 2), run(2, 1)]);
    expect(again.runs).toEqual(runs.slice(1));
    expect(runs[0]?.hash).not.toBe(runs[1]?.hash);
    expect(runs.every(({ faults, calls }: RunReport) => faults.length * calls > 0)).toBe(true);
  });

  it("stay erased", async () => {
    const Account = accountType(false);
    await check({ actors: [Account], seeds: 3, faults: ["store"] }, (m) => erasure(m, Account));
  });

  it.each<[FaultKind, RegExp]>([
    ["crash", /^n\d (is killed|loses power), and starts again after/],
    ["restart", /^n\d leaves gracefully/],
    ["freeze", /^n\d freezes for/],
    ["partition", /the other nodes/],
    ["store", /the store/],
  ])("count each call once through a %s, which holds some of them up", async (kind, phrase) => {
    let slowestMs = 0;
    const options = { actors: [Counter], seeds: 2, nodes: 2, faults: [kind] };
    const { runs } = await check(options, async (mesh) => {
      for (let total = 1; total <= 20; total += 1) {
        const began = performance.now();
        expect(await mesh.untilDone(Counter, "a").add()).toBe(total);
        slowestMs = Math.max(slowestMs, performance.now() - began);
      }
    });
    for (const fault of runs.flatMap(({ faults }) => faults)) expect(fault).toMatch(phrase);
    expect(slowestMs).toBeGreaterThan(100);
  });

  it("have mutants that still apply", () => {
    for (const { files } of readMutants()) expect(files.map(mutated)).not.toEqual([]);
  });
});

describe("a failure", () => {
  it("finds a race between actors, which needs no fault", async () => {
    const Clerk = defineActor("clerk", (ctx) => ({
      async count() {
        const counter = ctx.actor(Counter, "a");
        await counter.set((await counter.get()) + 1);
      },
    }));
    const failure = await failureOf({ actors: [Counter, Clerk], seeds: 100 }, async (mesh) => {
      const calls = await Promise.allSettled(["x", "y"].map((k) => mesh.actor(Clerk, k).count()));
      const counted = calls.filter(({ status }) => status === "fulfilled").length;
      expect((await mesh.stateOf(Counter, "a")).total).toBeGreaterThanOrEqual(counted);
    });
    expect(failure.replay).toMatch(new RegExp(`^${failure.seed}(:none)?$`));
    expect(failure.message).toContain("It fails without any fault.");
    expect(failure.message.match(/counter\/a runs set\(1\) on n\d/g)).toHaveLength(2);
    expect(failure.cause).toMatchObject({ name: "AssertionError" });
  });

  it("is reduced to the fault that it needs, and can be replayed", async () => {
    const forgetful: Scenario = async (mesh) => {
      await Promise.allSettled(Array.from({ length: 9 }, () => mesh.actor(Log, "other").all()));
      const add = () =>
        mesh
          .actor(Log, "a")
          .add(0)
          .catch(() => Number.NaN);
      const before = await add();
      await mesh.sleep(20_000);
      if ((await add()) <= before) throw new Error("it has forgotten");
    };
    const options = { actors: [Log], faults: ["crash"], nodes: 2 } as const;
    const failure = await failureOf(options, forgetful);
    expect(failure.message).toMatch(/^Seed \d+ fails at .* threw Error: it has forgotten\n/);
    expect(failure.message).toMatch(/\nFaults \(of \d+ at first\):\n.* s {2}n\d .*\n\n/);
    expect(failure.message).toContain(`replay: "${failure.replay}"`);
    const again = await failureOf({ ...options, replay: failure.replay }, forgetful);
    expect(again.message).toBe(failure.message.replace(/ \(of \d+ at first\)/, ""));
    await expect(check({ ...options, replay: failure.replay }, () => 0)).rejects.toThrow(
      "the replay has passed, but without its faults",
    );
  });

  it("says so if it does not repeat", async () => {
    let runs = 0;
    const { message } = await failureOf({ actors: [Log], ...CALM }, () => expect(runs++).toBe(1));
    expect(message).toContain("went differently when it was repeated");
  });

  it("names the call for which a scenario waits forever", async () => {
    const Stuck = defineActor("stuck", () => ({ wait: () => new Promise<0>(() => 0) }), {
      state: () => ({}),
    });
    const options = { actors: [Stuck], ...CALM, timeLimitMs: 8_000 };
    const { message } = await failureOf(options, (mesh) => mesh.untilDone(Stuck, "a").wait());
    expect(message).toContain("has not ended after 8 s. It waits for wait() on the key a.");
  });

  it.each([
    ["sink", "Its last try failed with Error: full"],
    ["absent", "Add absent to the option actors."],
  ])("names a message to %s that never takes effect", async (type, why) => {
    const options = { actors: [Counter, Sink], ...CALM, nodes: 1 };
    const { message } = await failureOf(options, (mesh) => mesh.actor(Counter, "a").poison(type));
    expect(message).toContain(`take for ${type}/x has not taken effect after 90 s without faults`);
    expect(message).toContain(why);
  });

  it("names an exception that would end a process", async () => {
    const Bomb = defineActor("bomb", () => ({
      arm: async () => void setTimeout(() => JSON.parse("{"), 10),
    }));
    const { message } = await failureOf({ actors: [Bomb], ...CALM }, async (mesh) => {
      await mesh.actor(Bomb, "a").arm();
      await mesh.sleep(100);
    });
    expect(message).toContain("a node cannot go on after the uncaught SyntaxError");
  });
});

describe("a scenario", () => {
  it("gets the errors of methods, whose turns are rolled back", async () => {
    await check({ actors: [Counter], ...CALM }, async (mesh) => {
      const counter = mesh.untilDone(Counter, "a");
      await expect(counter.fail()).rejects.toMatchObject({ name: "RangeError" });
      await expect(counter.spoil()).rejects.toMatchObject({ short: "state_invalid" });
      await expect(mesh.actor(Counter, "a").spoil()).rejects.toMatchObject({ saved: "no" });
      expect(await counter.add()).toBe(1);
    });
  });

  it("keeps the order of one reference, and can cancel its calls", async () => {
    await check({ actors: [Log], ...CALM, seeds: 3 }, async (mesh) => {
      const log = mesh.actor(Log, "a");
      for (const entry of [1, 2, 3, 4]) log[tell].add(entry);
      expect(await log.all()).toEqual([1, 2, 3, 4]);
      const controller = new AbortController();
      const call = log[withOptions]({ signal: controller.signal }).add(5);
      controller.abort();
      await expect(call).rejects.toMatchObject({ short: "canceled", executed: "unknown" });
    });
  });

  it("calls the methods of classes and of async factories with their own arguments", async () => {
    class Echo {
      readonly #name = "echo";
      async echo(...args: unknown[]) {
        return [this.#name, ...args];
      }
    }
    const Slow = defineActor("shop/echo", async () => new Echo());
    await check({ actors: [Slow], ...CALM }, async (mesh) => {
      expect(await mesh.actor(Slow, "a").echo(1)).toEqual(["echo", 1]);
    });
  });

  it("makes reminders due by advancing the date", async () => {
    await check({ actors: [Counter], ...CALM }, async (mesh) => {
      await mesh.actor(Counter, "a").addAfter(7 * 86_400_000);
      for (const [days, total] of [[6, 0] as const, [1, 1] as const]) {
        mesh.advanceDate(days * 86_400_000);
        await mesh.settle();
        expect(await mesh.stateOf(Counter, "a")).toEqual({ total });
      }
    });
  });

  it("sees the problems that no caller is told", async () => {
    await check({ actors: [Counter], ...CALM }, async (mesh) => {
      mesh.actor(Counter, "a")[tell].fail();
      await mesh.settle();
      expect(mesh.problems.map((each) => (each as GrapevineError).short)).toEqual([
        "handler_error",
      ]);
    });
  });

  it.each<[Scenario, string]>([
    [(mesh) => mesh.actor(Counter, "a"), "no node hosts counter"],
    [(mesh) => mesh.untilDone(Log as never, "a"), "mesh.untilDone() needs a durable type"],
    [(mesh) => mesh.sleep(Number.NaN), "mesh.sleep() takes a number of milliseconds"],
    [(mesh) => mesh.advanceDate(-1), "mesh.advanceDate() takes a number of milliseconds"],
  ])("is told about its mistake %#", async (scenario, text) => {
    await expect(check({ actors: [Log], ...CALM, nodes: 1 }, scenario)).rejects.toThrow(text);
  });
});

it.each<[object, string]>([
  [{ actors: [] }, "actors is a list of one or more"],
  [{ actors: [Log, Log] }, "actors lists log twice"],
  [{ seed: 3 }, 'check() has no option "seed"'],
  [{ seeds: 0 }, "seeds is a whole number from 1"],
  [{ nodes: 17 }, "nodes is a whole number from 1 to 16"],
  [{ faults: ["fire"] }, '"fire" is no fault; there are crash,'],
  [{ faults: ["store"] }, 'the fault "store" needs a durable actor'],
  [{ faults: ["partition"], nodes: 1 }, "needs two or more nodes"],
  [{ replay: "7:x" }, "replay is a seed, or what a failure names"],
])("refuses the options %j", async (options, text) => {
  await expect(check({ actors: [Log], ...options }, () => 0)).rejects.toThrow(text);
});
