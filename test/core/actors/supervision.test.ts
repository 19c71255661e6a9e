import { describe, expect, it } from "vitest";
import { type ActorOptions, defineActor } from "../../../core/actors/definition.ts";
import { Cluster } from "./cluster.ts";
import { HostFixture } from "./fixture.ts";

const never = () => new Promise<never>(() => undefined);

describe("an async factory", () => {
  function starting(options: ActorOptions = {}) {
    const starts: PromiseWithResolvers<void>[] = [];
    const ran: number[] = [];
    const create = async () => {
      starts.push(Promise.withResolvers());
      await starts.at(-1)?.promise;
      return { run: async (id: number) => ran.push(id) };
    };
    return { starts, ran, fixture: new HostFixture([defineActor("late", create, options)]) };
  }

  it("holds calls back in their order, and runs none that has expired meanwhile", async () => {
    const { starts, ran, fixture } = starting();
    const early = fixture.start("late", "k", "run", [1], 100).result;
    const others = [2, 3].map((id) => fixture.call("late", "k", "run", id));
    await fixture.clock.pass(200);
    await expect(early).rejects.toMatchObject({
      executed: "no",
      message: expect.stringContaining("the start of the actor"),
    });
    starts[0]?.resolve();
    await Promise.all(others);
    expect([ran, starts.length, fixture.host.snapshot()[0]?.waiting]).toEqual([[2, 3], 1, 0]);
  });

  it("fails the waiting calls if it rejects, and is ended if it hangs", async () => {
    const { starts, fixture } = starting({ stuckMs: 1_000 });
    const first = fixture.call("late", "k", "run", 1);
    await fixture.clock.pass(1);
    starts[0]?.reject(new Error("no database"));
    await expect(first).rejects.toMatchObject({ short: "actor_failed", executed: "no" });
    fixture.call("late", "k", "run", 2);
    await fixture.clock.pass(6_100);
    expect([fixture.host.activations, fixture.problems.length]).toEqual([0, 1]);
  });

  it("gives its first call back if the host loses its actors", async () => {
    const { fixture } = starting();
    const { call } = fixture.start("late", "k", "run", [1]);
    await fixture.clock.pass(1);
    fixture.host.stop();
    expect(fixture.homeless).toEqual([call]);
  });
});

describe("a turn that never ends", () => {
  function hanging(options: ActorOptions) {
    const stops: number[] = [];
    let lives = 0;
    const Hanging = defineActor(
      "hanging",
      (ctx) => {
        const life = ++lives;
        ctx.onStop(() => stops.push(life));
        return {
          hang: never,
          hangLater: async () => void ctx.after(0, never),
          life: async () => life,
        };
      },
      options,
    );
    return { stops, fixture: new HostFixture([Hanging]) };
  }

  it.each(["hang", "hangLater", "canceled"])(
    "ends the activation after stuckMs: %s",
    async (how) => {
      const { stops, fixture } = hanging({ stuckMs: 1_000 });
      const { call } = fixture.start("hanging", "k", how === "canceled" ? "hang" : how);
      await fixture.clock.pass(10);
      if (how === "canceled") call.giveUp("not wanted");
      const behind = fixture.start("hanging", "k", "life", [], 60_000).result;
      await fixture.clock.pass(5_900);
      expect(stops).toEqual([]);
      await fixture.clock.pass(200);
      expect([await behind, stops]).toEqual([2, [1]]);
      expect(`${fixture.problems}`).toMatch(
        /hanging\/k is stuck: (hang|a timer) has run for 6\d+ ms/,
      );
    },
  );

  it("is only reported without stuckMs", async () => {
    const { stops, fixture } = hanging({});
    fixture.call("hanging", "k", "hang");
    await fixture.clock.pass(100_000);
    expect([stops, fixture.problems.length]).toEqual([[], 1]);
    expect(`${fixture.problems}`).toContain("with the option stuckMs");
  });

  it("is explained to a caller on another node", async () => {
    const cluster = new Cluster("a", "b");
    await cluster.host([defineActor("hanging", () => ({ hang: never }))], "b");
    const late = cluster.node("a").call("hanging", "k", "hang", [], { timeoutMs: 300 });
    await cluster.clock.pass(350);
    await expect(late).rejects.toThrow("hang has been running for");
  });
});

it("a backlog of slow turns lets the calls to other keys in", async () => {
  let turns = 0;
  const work = async () => {
    fixture.clock.time += 4;
    return ++turns;
  };
  const fixture: HostFixture = new HostFixture([defineActor("busy", () => ({ work }))]);
  const flood = Array.from({ length: 900 }, () => fixture.call("busy", "hot", "work"));
  await new Promise(setImmediate);
  await new Promise(setImmediate);
  expect(await fixture.call("busy", "cold", "work")).toBeLessThan(30);
  await Promise.all(flood);
});

it("a value that only works within one process is reported once", async () => {
  const cluster = new Cluster("a");
  await cluster.host([defineActor("echo", () => ({ say: async (value: unknown) => value }))], "a");
  const node = cluster.node("a");
  for (let round = 0; round < 2; round += 1) {
    const pattern = /a/;
    const result = node.call("echo", "k", "say", [pattern]);
    await cluster.clock.pass(200);
    expect(await result).toBe(pattern);
  }
  expect(node.problems.map(String)).toEqual([
    expect.stringContaining("[0] is an instance of RegExp"),
  ]);
});

it("one-way calls from another node follow an actor that moves while they wait", async () => {
  const cluster = new Cluster("a", "b", "c");
  const gate = Promise.withResolvers<void>();
  const notes: unknown[] = [];
  const Notes = defineActor("notes", () => ({
    note: (id: number) => gate.promise.then(() => notes.push(id)),
  }));
  await cluster.host([Notes], "b");
  for (const id of [1, 2, 3]) cluster.node("a").call("notes", "k", "note", [id], { oneWay: true });
  await cluster.clock.pass(10);
  await cluster.host([Notes], "c");
  cluster.agree({ leaving: ["b"] });
  cluster.node("b").actors.drain(() => undefined);
  gate.resolve();
  await cluster.clock.pass(2_000);
  expect([notes, cluster.node("b").problems]).toEqual([[1, 2, 3], []]);
});
