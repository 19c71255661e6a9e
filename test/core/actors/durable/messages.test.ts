import { describe, expect, it } from "vitest";
import { WAKE_METHOD } from "../../../../core/actors/call.ts";
import { defineActor } from "../../../../core/actors/definition.ts";
import type { ReminderOptions } from "../../../../core/actors/durable/api.ts";
import { World } from "./world.ts";

function setUp(batch = false) {
  const world = new World();
  const tries: string[] = [];
  const broken = new Set<unknown>();
  const Log = defineActor(
    "log",
    (ctx) => ({
      async note(line: unknown) {
        ctx.state.push(line);
        tries.push(ctx.call.id);
        if (broken.has(line)) throw new RangeError(`not ${line}`);
        if (line === "hang") await new Promise(() => undefined);
        if (line === "cancel") ctx.cancelReminder("other");
      },
      async forward(key: string, lines: unknown[]): Promise<void> {
        for (const line of lines) ctx.send(Log, key).note(line);
      },
      remind: async (options: ReminderOptions, method = "note") => ctx.remind(method, options),
      cancel: async (name: string) => ctx.cancelReminder(name),
    }),
    { state: (): unknown[] => [], batch, idleMs: 1_000, stuckMs: 100 },
  );
  const host = world.host(Log);
  const call = (method: string, ...args: unknown[]) =>
    world.until(host.call("log", "a", method, ...args));
  return {
    world,
    host,
    Log,
    call,
    tries,
    broken,
    lines: (key: string) => world.stateOf("log", key),
  };
}

describe("a message", () => {
  it.each([false, true])(
    "arrives at once and in order, also at its sender (batch: %s)",
    async (batch) => {
      const { world, call, lines } = setUp(batch);
      const many = Array.from({ length: 150 }, (_, at) => at);
      await call("forward", "b", many);
      await call("forward", "a", [1]);
      await world.clock.pass(200);
      expect([lines("b"), lines("a"), world.messages()]).toEqual([many, [1], []]);
    },
  );

  it("is found by another host if its sender dies after the commit", async () => {
    const { world, host, Log, lines } = setUp();
    world.host(Log);
    world.fateOf = (name) => (name === "commit" ? "lost answer" : "ok");
    host.call("log", "a", "forward", "b", [1]);
    await world.clock.pass(10);
    host.host.stop();
    world.fateOf = () => "ok";
    await world.clock.pass(1_500);
    expect(lines("b")).toEqual([1]);
  });

  it("is reported as late by its sender if its type has no host on the store", async () => {
    const world = new World();
    const Mail = defineActor("mail", () => ({ async post() {} }), { state: () => 0 });
    const Shop = defineActor("shop", (ctx) => ({ order: async () => ctx.send(Mail, "a").post() }), {
      state: () => 0,
    });
    const shop = world.host(Shop);
    await world.until(shop.call("shop", "a", "order"));
    await world.clock.pass(5_000);
    shop.host.takeVitals();
    await world.clock.pass(100);
    expect(shop.host.takeVitals()[0]?.dueMs).toBeGreaterThan(4_000);
  });

  it("steps aside if it fails, keeps its id, and is parked after 30 tries", async () => {
    const { world, host, call, tries, broken, lines } = setUp();
    broken.add("bad");
    await call("forward", "b", ["bad", "good"]);
    await world.clock.pass(100);
    expect([lines("b"), `${host.problems}`]).toEqual([
      ["good"],
      expect.stringContaining("RangeError: not bad; it is tried again in 1 s"),
    ]);
    for (let hour = 0; hour < 35; hour += 1) {
      world.clock.sleep(3_600_000);
      await world.clock.pass(300);
    }
    expect([tries.length, new Set(tries).size]).toEqual([31, 2]);
    expect(world.messages()).toMatchObject([
      { dueAtMs: null, tries: 30, error: "RangeError: not bad" },
    ]);
    expect(`${host.problems.at(-1)}`).toContain("grapevine store retry 1");
    broken.clear();
    world.memory.tables.retry(null);
    await world.clock.pass(300);
    expect([lines("b"), world.messages()]).toEqual([["good", "bad"], []]);
  });

  it("does not block the others by hanging", async () => {
    const { world, call, lines } = setUp();
    await call("forward", "b", ["hang", "next"]);
    await world.clock.pass(8_000);
    expect([lines("b"), world.messages()]).toMatchObject([["next"], [{ tries: 1 }]]);
  });

  it("is reported if its receiver has no state", async () => {
    const { world, host, call } = setUp();
    world.host(defineActor("log", () => ({})));
    await call("forward", "b", [1]);
    await world.clock.pass(10);
    expect(`${host.problems}`).toContain(
      "a message for log/b waits in the store: log has no state",
    );
  });
});

it("a wake-up in vain leaves no activation behind", async () => {
  const { world, host } = setUp();
  const plain = world.host(defineActor("log", () => ({})));
  const wakes = [
    host.call("log", "a", WAKE_METHOD, "memory"),
    host.call("log", "b", WAKE_METHOD, "other"),
    plain.call("log", "a", WAKE_METHOD),
  ];
  await world.clock.pass(20);
  expect(await Promise.allSettled(wakes)).toMatchObject([
    { status: "fulfilled" },
    { reason: { short: "store_mismatch" } },
    { reason: { short: "unknown_method" } },
  ]);
  expect([host.host.activations, plain.host.activations]).toEqual([0, 0]);
});

describe("a reminder", () => {
  it("activates its actor when it is due, unless it was replaced or canceled", async () => {
    const { world, host, call, lines } = setUp();
    await call("remind", { afterMs: 1_000, args: ["replaced"] });
    await call("remind", { afterMs: 5_000, args: ["after"] });
    await call("remind", { atMs: world.clock.wall() + 6_000, name: "at", args: ["at"] });
    await call("remind", { afterMs: 2_000, name: "gone", args: ["canceled"] });
    await call("cancel", "gone");
    await world.clock.pass(4_900);
    expect([lines("a"), host.host.activations]).toEqual([[], 0]);
    await world.clock.pass(1_500);
    expect([lines("a"), world.messages()]).toEqual([["after", "at"], []]);
  });

  it("does not run once it is canceled, even if it had been read", async () => {
    const { world, call, lines } = setUp();
    const atMs = world.clock.wall() + 100;
    await call("remind", { atMs, args: ["cancel"] });
    await call("remind", { atMs, name: "other", args: ["too late"] });
    await world.clock.pass(1_000);
    expect([lines("a"), world.messages()]).toEqual([["cancel"], []]);
  });

  it("repeats without drift, and makes up for missed repetitions once", async () => {
    const { world, call, tries } = setUp();
    await call("remind", { everyMs: 1_100, args: ["tick"] });
    await world.clock.pass(11_400);
    expect(new Set(tries).size).toBe(10);
    world.clock.sleep(1_100 * 50);
    await world.clock.pass(500);
    expect(tries).toHaveLength(11);
  });

  it("is refused if it could not run", async () => {
    const { call } = setUp();
    await expect(call("remind", { afterMs: 1 }, "nope")).rejects.toThrow('no method "nope"');
    await expect(call("remind", {})).rejects.toThrow("either afterMs or atMs");
    await expect(call("remind", { afterMs: Number.NaN })).rejects.toThrow("not NaN");
    await expect(call("remind", { after: 1 })).rejects.toThrow('no option "after"');
  });
});
