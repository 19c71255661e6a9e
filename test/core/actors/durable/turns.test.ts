import { describe, expect, it } from "vitest";
import { defineActor } from "../../../../core/actors/definition.ts";
import type { DurableContext, DurableOptions } from "../../../../core/actors/durable/api.ts";
import { GrapevineError } from "../../../../core/errors.ts";
import type { HostFixture } from "../fixture.ts";
import { type Fate, World } from "./world.ts";

interface Box {
  value: unknown;
}
type Step = (ctx: DurableContext<Box>) => unknown;

function put(box: Box, value: unknown): void {
  box.value = value;
}

/** An actor that runs whichever step the test names. */
function setUp(options: Partial<DurableOptions<Box>> = {}, onStart?: Step) {
  const world = new World();
  const steps: Step[] = [];
  const create = async (ctx: DurableContext<Box>) => {
    await onStart?.(ctx);
    return {
      run: async (step: number) => steps[step]?.(ctx),
      set: async (value: unknown) => put(ctx.state, value),
      get: async () => ctx.state.value,
      add: async (by: number) => (ctx.state.value = Number(ctx.state.value) + by),
    };
  };
  const Box = defineActor("box", create, { state: (): Box => ({ value: 0 }), ...options });
  const [a, b] = [world.host(Box), world.host(Box)];
  const call = (host: HostFixture, method: string, ...args: unknown[]) =>
    world.until(host.call("box", "k", method, ...args));
  const run = (step: Step) => call(a, "run", steps.push(step) - 1);
  const commitFates = (...fates: Fate[]) => {
    world.fateOf = (name) => (name === "commit" && fates.shift()) || "ok";
  };
  return { world, a, b, call, run, commitFates, stored: () => world.stateOf("box", "k") };
}

describe("a turn", () => {
  it("is stored before it is answered, and found by the next host", async () => {
    const { world, a, b, call, stored } = setUp();
    const value = new Map([["a", 1n]]);
    expect(await world.until(a.call("box", "k", "set", value).then(stored))).toEqual({ value });
    expect(await call(b, "get")).toEqual(value);
    expect(world.requests).toEqual(["load", "commit", "load", "tokens"]);
  });

  it("shares no object with its caller, nor with other keys", async () => {
    const shared = { value: [] as number[] };
    const { world, a, call, run, stored } = setUp({ state: () => shared });
    await run((ctx) => (ctx.state.value as number[]).push(1));
    expect(await world.until(a.call("box", "other", "get"))).toEqual([]);
    const list = [1];
    const setting = a.call("box", "k", "set", list);
    list.push(2);
    await world.until(setting);
    ((await call(a, "get")) as number[]).push(3);
    expect([await call(a, "get"), stored()]).toEqual([[1], { value: [1] }]);
  });

  it("notices a change inside a buffer", async () => {
    const { a, call, run, stored } = setUp();
    await call(a, "set", Buffer.of(1));
    await run((ctx) => ctx.stop());
    await run((ctx) => void (ctx.state.value as Buffer).fill(2));
    expect(stored()).toEqual({ value: Buffer.of(2) });
  });

  it("is rolled back as a whole if it throws, or leaves what cannot be saved", async () => {
    const { world, a, call, run, stored } = setUp();
    await call(a, "set", 1);
    let state: Box = { value: "" };
    const failing = (end: Step) =>
      run((ctx) => {
        ({ state } = ctx);
        state.value = 2;
        ctx.remind("get", { afterMs: 0 });
        return end(ctx);
      }).catch((error: unknown) => error);
    expect(await failing(() => Promise.reject(new RangeError("no")))).toMatchObject({
      name: "RangeError",
      saved: "no",
    });
    expect(await failing(() => /result/)).toMatchObject({ short: "upstream_invalid", saved: "no" });
    expect(await failing(() => put(state, [/a/]))).toMatchObject({
      short: "state_invalid",
      executed: "unknown",
      saved: "no",
      message: expect.stringContaining(".value[0] is an instance of RegExp"),
    });
    expect(`${await failing(() => put(state, "x".repeat(2 ** 20)))}`).toContain("ctx.collection()");
    expect([state, stored(), world.messages()]).toEqual([{ value: 1 }, { value: 1 }, []]);
    await run(() => put(state, 3));
    expect(stored()).toEqual({ value: 3 });
  });

  it("on outdated state fails, even if it changes nothing or throws", async () => {
    const { world, a, b, call, run, stored } = setUp();
    const turns = [
      () => call(a, "add", 1),
      () => call(a, "set", 1),
      () => call(a, "get"),
      () => run(() => Promise.reject(new Error("outdated"))),
    ];
    for (const turn of turns) {
      await call(a, "set", 1);
      await call(b, "get").catch(() => undefined);
      await call(b, "set", 5);
      const [refused, behind] = [turn(), a.call("box", "k", "get")];
      await expect(refused).rejects.toMatchObject({ short: "state_conflict", saved: "no" });
      expect([await world.until(behind), stored()]).toEqual([5, { value: 5 }]);
    }
  });

  it("of a stale read asks nobody, and may not write", async () => {
    const { world, a, b, call } = setUp({ staleReads: ["get", "add"] });
    await call(a, "set", 1);
    await call(b, "set", 2);
    world.requests.length = 0;
    expect([await call(a, "get"), world.requests]).toEqual([1, []]);
    await expect(call(a, "add", 1)).rejects.toMatchObject({ short: "state_invalid" });
    const wrong = setUp({ staleReads: ["gte"] });
    await expect(wrong.call(wrong.a, "get")).rejects.toThrow('no method "gte"');
  });

  it("of a timer or the factory commits too, but onStop cannot", async () => {
    const { world, a, run, stored } = setUp({}, (ctx) => (ctx.state.value ||= "started"));
    await expect(run(() => Promise.reject(new Error("no")))).rejects.toThrow("no");
    expect(stored()).toEqual({ value: "started" });
    await run((ctx) => {
      ctx.after(10, () => (ctx.state.value = "timer"));
      ctx.after(20, () => ctx.stop());
      ctx.onStop(() => (ctx.state.value = "stop"));
      ctx.onStop(() => ctx.erase());
    });
    await world.clock.pass(50);
    expect([stored(), `${a.problems}`, `${a.failures}`]).toEqual([
      { value: "timer" },
      expect.stringContaining("that change is lost"),
      expect.stringContaining("outside a turn"),
    ]);
  });

  it("cannot commit once it has been given up as stuck", async () => {
    const { world, a, call, run, stored } = setUp({ stuckMs: 100 });
    const gate = Promise.withResolvers<void>();
    await expect(
      run((ctx) => gate.promise.then(() => (ctx.state.value = "late"))),
    ).rejects.toMatchObject({ saved: "unknown" });
    expect(await call(a, "get")).toBe(0);
    gate.resolve();
    await world.clock.pass(50);
    expect([stored(), await call(a, "get")]).toEqual([undefined, 0]);
  });

  it("shares its commit with waiting ones if the type has batch", async () => {
    const { world, a, stored } = setUp({ batch: true });
    const calls = [["add", 1], ["gone"], ["set", Symbol.iterator], ["add", 2], ["gone"]] as const;
    const results = calls.map(([method, ...args]) =>
      a.call("box", "k", method, ...args).then(
        (sum) => [sum, stored()],
        ({ short }) => short,
      ),
    );
    expect(await world.until(Promise.all(results))).toEqual([
      [1, { value: 3 }],
      "unknown_method",
      "bad_request",
      [3, { value: 3 }],
      "unknown_method",
    ]);
    expect(world.requests).toEqual(["load", "commit"]);
  });
});

describe("a store in trouble", () => {
  it.each(["lost request", "lost answer", "late"] as const)(
    "stores a turn once: %s",
    async (fate) => {
      const { world, a, call, commitFates, stored } = setUp();
      commitFates(fate, fate);
      expect([await call(a, "add", 1), await call(a, "add", 1)]).toEqual([1, 2]);
      await world.clock.pass(1_000);
      expect([await call(a, "get"), stored()]).toEqual([2, { value: 2 }]);
    },
  );

  it("leaves the outcome open if another host has saved since a lost answer", async () => {
    const { world, a, b, call, commitFates } = setUp();
    commitFates("lost answer");
    const first = a.call("box", "k", "add", 1);
    await world.clock.pass(5);
    expect(await call(b, "add", 1)).toBe(2);
    await expect(world.until(first)).rejects.toMatchObject({
      short: "state_conflict",
      saved: "unknown",
    });
  });

  it("makes calls wait, then fail with its name, and never starts an actor empty", async () => {
    const { world, a, b, call } = setUp();
    await call(a, "set", 1);
    world.fateOf = () => "lost request";
    await expect(call(b, "get")).rejects.toMatchObject({
      short: "store_unavailable",
      executed: "no",
    });
    await expect(call(a, "add", 1)).rejects.toMatchObject({
      short: "store_unavailable",
      saved: "unknown",
    });
    const waiting = a.call("box", "k", "get");
    await world.clock.pass(1_000);
    world.fateOf = () => "ok";
    expect([await world.until(waiting), a.problems.length]).toEqual([2, 1]);
  });

  it("says that a turn was not saved if it is full or damaged", async () => {
    const { world, a, b, call, commitFates } = setUp();
    commitFates(new GrapevineError("store_full", "the disk is full"));
    await expect(call(a, "add", 1)).rejects.toMatchObject({
      short: "store_full",
      executed: "unknown",
      saved: "no",
    });
    expect(await call(a, "add", 1)).toBe(1);
    const [{ token = 0 } = {}] = world.memory.tables.load([{ type: "box", key: "k" }]);
    const garbage = {
      type: "box",
      key: "k",
      previous: token,
      token: 1,
      version: 1,
      state: Uint8Array.of(0x92),
    };
    world.memory.tables.commit([
      {
        ...garbage,
        clears: false,
        entries: [],
        consumed: [],
        postponed: [],
        canceled: [],
        sent: [],
        receipts: [],
      },
    ]);
    await expect(call(b, "get")).rejects.toMatchObject({ short: "store_damaged", executed: "no" });
  });
});

describe("a call with an idempotency key", () => {
  const BOX = ["box", "k"];

  it.each([false, true])(
    "takes effect once, and returns its first result for a day (batch: %s)",
    async (batch) => {
      const { world, a, stored } = setUp({ batch });
      const add = (by: number) => world.once("one", BOX, "add", by);
      expect(
        await world.until(Promise.all([add(1), add(1), world.once("two", BOX, "add", 1)])),
      ).toEqual([1, 1, 2]);
      world.route = () => a;
      expect([await world.until(add(1)), stored()]).toEqual([1, { value: 2 }]);
      await expect(world.until(add(2))).rejects.toMatchObject({
        short: "idempotency_conflict",
        executed: "no",
      });
      world.clock.sleep(24 * 3_600_000);
      await world.clock.pass(11_000);
      expect(await world.until(add(1))).toBe(3);
    },
  );

  it("is repeated after its host has died with the answer", async () => {
    const { world, a, b, commitFates, stored } = setUp();
    commitFates("lost answer");
    const adding = world.once("one", BOX, "add", 1);
    await world.clock.pass(10);
    world.route = () => a;
    b.host.stop();
    expect([await world.until(adding), stored()]).toEqual([1, { value: 1 }]);
  });

  it("is refused by a type without state", async () => {
    const world = new World();
    world.host(defineActor("box", () => ({ get: async () => 1 })));
    await expect(world.until(world.once("one", BOX, "get"))).rejects.toThrow("has no state");
  });
});

describe("a durable type", () => {
  it("fills in added fields, keeps unknown ones, migrates, and refuses later versions", async () => {
    const world = new World();
    const create = (ctx: DurableContext<object>) => ({
      merge: async (more: object) => Object.assign(ctx.state, more),
    });
    const merge = (options: DurableOptions<object>, more = {}) =>
      world.until(world.host(defineActor("box", create, options)).call("box", "k", "merge", more));
    await merge({ state: () => ({ a: 0 }) }, { a: 1 });
    expect(await merge({ state: () => ({ b: 2 }) })).toEqual({ a: 1, b: 2 });
    const third = {
      state: () => ({}),
      version: 3,
      migrate: (old: unknown, from: number) => ({ old, from }),
    };
    expect(await merge(third)).toEqual({ old: { a: 1 }, from: 1 });
    await expect(merge({ ...third, migrate: () => undefined as never })).rejects.toMatchObject({
      short: "actor_failed",
    });
    expect(world.stateOf("box", "k")).toEqual({ a: 1 });
    await merge(third, { c: 3 });
    expect(await merge(third)).toEqual({ old: { a: 1 }, from: 1, c: 3 });
    await expect(merge({ state: () => ({}) })).rejects.toMatchObject({
      short: "state_too_new",
      executed: "no",
    });
  });

  it("rests for five seconds after its factory has failed three times", async () => {
    let tries = 0;
    const { world, a, call } = setUp(
      {},
      () => ++tries <= 3 && Promise.reject(new Error("not yet")),
    );
    for (let at = 0; at < 5; at += 1) await expect(call(a, "get")).rejects.toThrow("not yet");
    expect(tries).toBe(3);
    await world.clock.pass(5_000);
    expect(await call(a, "get")).toBe(0);
  });
});

describe("a collection", () => {
  it("shows a turn its own changes, in order and by pages", async () => {
    const { run } = setUp();
    await run((ctx) => {
      for (const key of ["a", "b1", "b2", "b3", "c"]) ctx.collection("items").set(key, { key });
    });
    const seen = await run(async (ctx) => {
      const items = ctx.collection("items");
      const keys = async (options: object) =>
        (await items.list(options)).map(([key]) => key).join();
      items.delete("a");
      items.delete("b1");
      items.set("b", 1n);
      return Promise.all([
        ...[items.get("a"), items.get("b"), items.get("c"), ctx.collection("other").get("c")],
        ...[
          keys({ limit: 2 }),
          keys({ prefix: "b", after: "b" }),
          keys({ reverse: true, after: "b3" }),
        ],
        keys({ limit: 0 }).catch(({ short }) => short),
      ]);
    });
    expect(seen).toEqual([
      undefined,
      1n,
      { key: "c" },
      undefined,
      "b,b2",
      "b2,b3",
      "b2,b",
      "invalid_argument",
    ]);
  });

  it("goes with the state and the reminders when the actor erases itself", async () => {
    const { world, a, call, run, stored } = setUp();
    await run((ctx) => {
      ctx.state.value = 1;
      ctx.collection("items").set("a", 1);
      ctx.remind("get", { afterMs: 60_000 });
    });
    const seen = await run(async (ctx) => {
      ctx.erase();
      return [ctx.state, await ctx.collection("items").list()];
    });
    expect([seen, stored(), world.messages()]).toEqual([[{ value: 0 }, []], undefined, []]);
    expect([await call(a, "add", 2), await run((ctx) => ctx.collection("items").list())]).toEqual([
      2,
      [],
    ]);
  });
});
