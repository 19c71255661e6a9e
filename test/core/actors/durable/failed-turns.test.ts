/** Code that outlives its turn. */
import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { referenceTo } from "../../../../agent/actors/reference.ts";
import { currentActor } from "../../../../agent/actors/scope.ts";
import { durableSeams } from "../../../../agent/actors/store.ts";
import { defineActor } from "../../../../core/actors/definition.ts";
import type { DurableContext } from "../../../../core/actors/durable/api.ts";
import { World } from "./world.ts";

interface Wallet {
  account: { cents: number };
  log: string[];
  note?: string;
}
type Context = DurableContext<Wallet>;
type Step = (ctx: Context) => unknown;

const INITIAL: Wallet = { account: { cents: 3_000 }, log: [] };
const refuse = () => Promise.reject(new Error("no"));

function setUp(onStart?: Step) {
  const world = new World();
  const steps: Step[] = [];
  const create = (ctx: Context) => {
    onStart?.(ctx);
    return {
      run: async (step: number) => steps[step]?.(ctx),
      debit: async () => (ctx.state.account.cents -= 100),
    };
  };
  const host = world.host(defineActor("wallet", create, { state: () => INITIAL }));
  const run = (step: Step) => world.until(host.call("wallet", "k", "run", steps.push(step) - 1));
  /** Fails a turn whose other branch then waits. Returns what lets that go on. */
  const fail = async (branch: (ctx: Context, wait: Promise<void>) => Promise<unknown>) => {
    const gate = Promise.withResolvers<void>();
    const failing = run((ctx) => Promise.all([refuse(), branch(ctx, gate.promise)]));
    await expect(failing).rejects.toMatchObject({ message: "no", saved: "no" });
    return () => {
      gate.resolve();
      return new Promise((resolve) => setImmediate(resolve));
    };
  };
  const problems = () => host.problems.map(({ message }) => message);
  return { world, host, run, fail, problems, stored: () => world.stateOf("wallet", "k") };
}

/** Each prepares during the turn, and returns what it does after the turn has failed. */
const LATE_ACTS: Record<string, (ctx: Context) => () => unknown> = {
  "ctx.state": (ctx) => () => (ctx.state.account.cents -= 100),
  "a new ctx.state": (ctx) => () => (ctx.state = { account: { cents: 0 }, log: [] }),
  "an object in the state":
    ({ state: { account } }) =>
    () =>
      (account.cents -= 100),
  "a reference to the state":
    ({ state }) =>
    () =>
      (state.account.cents -= 100),
  "a new field":
    ({ state }) =>
    () =>
      (state.note = "late"),
  "ctx.after": (ctx) => () => ctx.after(1, () => ctx.state.log.push("late")),
  "ctx.every": (ctx) => () => ctx.every(1, () => ctx.state.log.push("late")),
  "ctx.remind": (ctx) => () => ctx.remind("debit", { afterMs: 0 }),
  "ctx.send": (ctx) => () => Reflect.get(ctx.send("wallet", "k"), "debit")(),
  "ctx.erase": (ctx) => () => ctx.erase(),
  "ctx.stop": (ctx) => () => ctx.stop(),
  "a collection": (ctx) => () => ctx.collection("items").set("a", 1),
  "a topic": (ctx) => () => ctx.topic("lines").publish(1),
};

describe.each([
  ["does not read the state", undefined],
  ["reads the state", (ctx: Context) => ctx.state.account.cents],
])("if the factory %s, a failed turn cannot use", (_factory, onStart) => {
  describe.each(["between turns", "during another turn"])("%s", (when) => {
    it.each(Object.entries(LATE_ACTS))("%s", async (_name, prepare) => {
      const { world, host, run, fail, problems, stored } = setUp(onStart);
      const goOn = await fail((ctx, wait) => wait.then(prepare(ctx)));
      if (when === "between turns") await goOn();
      await run((ctx) => goOn().then(() => ctx.state.log.push("next")));
      await world.clock.pass(500);
      const expected = { ...INITIAL, log: ["next"] };
      expect(await run((ctx) => Promise.all([ctx.state, ctx.collection("items").list()]))).toEqual([
        expected,
        [],
      ]);
      expect([stored(), host.host.snapshot()[0]?.activated]).toEqual([expected, 1]);
      expect(problems()).toEqual([expect.stringContaining("after run had failed")]);
    });
  });
});

it.each(["throws", "is refused by the store"])(
  "a turn that %s cannot call actors later",
  async (how) => {
    const { world, run, problems, stored } = setUp();
    const gate = Promise.withResolvers<void>();
    let outcome: unknown;
    const later = async () => {
      await gate.promise;
      const other = referenceTo(world.caller, "wallet", "k", "context") as { debit(): Promise<0> };
      outcome = await other.debit().catch((error: unknown) => error);
    };
    const failing = run(() => {
      void later();
      if (how === "throws") return refuse();
      return world.memory.tables.erase({ type: "wallet", key: "k", token: 1 });
    });
    await expect(failing).rejects.toMatchObject({ saved: "no" });
    gate.resolve();
    await world.clock.pass(50);
    expect(outcome).toMatchObject({ short: "state_invalid", executed: "no" });
    expect([stored(), problems()]).toEqual([
      undefined,
      [expect.stringContaining("called an actor")],
    ]);
  },
);

it("timers are set and canceled only by turns that succeed", async () => {
  const { world, run, stored } = setUp();
  const cancels: (() => void)[] = [];
  const set = (ctx: Context, name: string) => ctx.after(100, () => ctx.state.log.push(name));
  await run((ctx) => void cancels.push(set(ctx, "kept"), set(ctx, "canceled")));
  const failing = run((ctx) => {
    set(ctx, "failed");
    cancels[0]?.();
    return refuse();
  });
  await expect(failing).rejects.toThrow("no");
  await run(() => cancels[1]?.());
  await world.clock.pass(200);
  expect(stored()).toMatchObject({ log: ["kept"] });
});

it("a successful turn's later change is reported, and saved even by a turn that fails", async () => {
  const { run, problems, stored } = setUp();
  const gate = Promise.withResolvers<void>();
  await run((ctx) => void gate.promise.then(() => ctx.state.log.push("late")));
  gate.resolve();
  await gate.promise;
  await expect(run(refuse)).rejects.toThrow("no");
  expect(stored()).toMatchObject({ log: ["late"] });
  expect(problems()).toEqual([expect.stringContaining("changed its state between turns")]);
});

it("a turn fails if a queue has run its work as that of a failed turn", async () => {
  let tasks: (() => void)[] = [];
  let wake: (() => void) | undefined;
  const work = async (own: typeof tasks) => {
    for (;;) {
      await new Promise<void>((resolve) => (wake = resolve));
      for (const task of own.splice(0)) task();
    }
  };
  const { run, stored } = setUp(() => ([tasks, wake] = [[], undefined]));
  const queued = (task: () => unknown) => {
    if (wake === undefined) void work(tasks);
    return new Promise((resolve) => {
      tasks.push(() => resolve(task()));
      wake?.();
    });
  };
  await expect(run(() => queued(refuse))).rejects.toThrow("no");
  const add = () => run((ctx) => queued(() => ctx.state.log.push("added")));
  await expect(add()).rejects.toMatchObject({ short: "state_invalid", saved: "no" });
  expect([await add(), stored()]).toMatchObject([1, { log: ["added"] }]);
});

it("connections that a turn opens to the store or a peer do not count as that turn's", async () => {
  const { world, run } = setUp();
  const contexts: unknown[] = [];
  const open = () => void setImmediate(() => contexts.push(currentActor()));
  const { store } = durableSeams({ identity: "memory", request: open });
  const other = referenceTo({ ...world.caller, start: open }, "wallet", "other") as {
    debit(): Promise<number>;
  };
  await run(() => {
    store.request("tokens", [], () => undefined);
    void other.debit();
  });
  await new Promise((resolve) => setImmediate(resolve));
  expect(contexts).toEqual([undefined, undefined]);
});

it("in a plain process, a turn fails only if a failed one has written into it", () => {
  const program = fileURLToPath(new URL("plain-process-main.ts", import.meta.url));
  expect(JSON.parse(execFileSync(process.execPath, [program], { encoding: "utf8" }))).toEqual({
    "plain, credit": [null, 3_001],
    "plain, creditFirst": [null, 3_001],
    "plain, creditInCallback": [null, 3_001],
    "plain, release": [null, 3_000],
    "plain, releaseAndLinger": [null, 3_007],
    "keeping, credit": ["saved: no", 3_000],
    "keeping, creditFirst": ["saved: no", 3_000],
    "keeping, creditInCallback": [null, 3_001],
    "keeping, release": [null, 3_000],
    "keeping, releaseAndLinger": [null, 3_007],
    "caching, credit": ["saved: no", 3_000],
    "caching, creditFirst": ["saved: no", 3_000],
    "caching, creditInCallback": [null, 3_001],
    "caching, release": [null, 3_000],
    "caching, releaseAndLinger": [null, 3_007],
  });
});

describe("references that the factory keeps", () => {
  it("to the state outlive failures, and behave like a plain object", async () => {
    let state = INITIAL;
    const { run, fail, stored } = setUp((ctx) => ({ state } = ctx));
    await run(() => (state.note = "first"));
    const goOn = await fail((_ctx, wait) => wait.then(() => state.log.push("late")));
    const seen = await run(async (ctx) => {
      delete state.note;
      await goOn();
      state.account.cents += 1;
      return [state === ctx.state, structuredClone(state), "note" in state, JSON.stringify(state)];
    });
    const expected = { account: { cents: 3_001 }, log: [] };
    expect(seen).toEqual([true, expected, false, JSON.stringify(expected)]);
    expect(stored()).toEqual(expected);
  });

  it("into the state outlive failed turns, which cannot use them between turns", async () => {
    let log: string[] = [];
    const { run, fail, stored, problems } = setUp((ctx) => ({ log } = ctx.state));
    const goOn = await fail(async (ctx, wait) => {
      log.push(`${ctx.state.account.cents}`);
      await wait;
      log.push("late");
    });
    await goOn();
    await run(() => log.push("next"));
    expect(stored()).toMatchObject({ log: ["next"] });
    expect(problems()).toEqual([expect.stringContaining("after run had failed")]);
  });

  it("stay in their field when another one takes the same object", async () => {
    let log: string[] = [];
    const { run, stored } = setUp((ctx) => ({ log } = ctx.state));
    await run((ctx) => void Object.assign(ctx.state.account, { log }));
    await run(() => log.push("next"));
    expect(stored()).toEqual({ account: { cents: 3_000, log: [] }, log: ["next"] });
  });

  it("let no write of a failed turn into another turn, which fails instead", async () => {
    let account = { cents: 0 };
    const { host, run, fail, stored } = setUp((ctx) => ({ account } = ctx.state));
    const goOn = await fail((_ctx, wait) => wait.then(() => (account.cents -= 100)));
    await expect(run(goOn)).rejects.toMatchObject({ short: "state_invalid", saved: "no" });
    await run(() => (account.cents += 1));
    expect(stored()).toMatchObject({ account: { cents: 3_001 } });
    expect(host.host.snapshot()[0]?.activated).toBe(2);
  });
});
