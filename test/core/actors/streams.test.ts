import { EventEmitter, once } from "node:events";
import { describe, expect, it } from "vitest";
import { type ActorCaller, referenceTo } from "../../../agent/actors/reference.ts";
import { defineActor, type Ref, withOptions } from "../../../core/actors/definition.ts";
import { MemoryStore } from "../../../core/actors/store/memory-store.ts";
import { GrapevineError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/types.ts";
import { Cluster } from "./cluster.ts";
import { HostFixture } from "./fixture.ts";

const steps: string[] = [];

const Room = defineActor(
  "room",
  (ctx) => {
    const lines = ctx.topic<unknown>("lines");
    return {
      async say(...said: unknown[]) {
        for (const line of said) {
          ctx.state.push(line);
          lines.publish(line);
          if (line === "bad") throw new Error("no");
          if (line === "bye") ctx.stop();
        }
      },
      watch: async () => lines.subscribe(ctx.state),
    };
  },
  { state: (): unknown[] => [], batch: true, idleMs: 1_000 },
);

const Numbers = defineActor("numbers", (ctx) => ({
  ping: async () => "pong",
  tick: async () => ctx.topic("ticks").publish(1),
  ticks: async () => ctx.topic("ticks").subscribe(),
  events: async () =>
    ctx.stream(async function* (signal) {
      try {
        yield await once(new EventEmitter(), "never", { signal });
      } finally {
        steps.push("closed");
      }
    }),
  count: async (last: number, isFailing = false) =>
    ctx.stream(async function* () {
      try {
        for (let number = 1; number <= last; number += 1) {
          steps.push(`${number}`);
          yield BigInt(number);
        }
        if (isFailing) throw new RangeError("no more");
      } finally {
        steps.push("closed");
      }
    }),
}));

function callerOf(cluster: Cluster, from: string): ActorCaller {
  const { clock } = cluster;
  return {
    now: () => clock.now(),
    start: (call) => cluster.node(from).actors.router.call(call),
    after: (delayMs, callback) => void clock.at((clock.now() + delayMs) as Millis, callback),
    report: () => undefined,
  };
}

async function setUp(from: string) {
  steps.length = 0;
  const cluster = new Cluster("near", "far");
  const { clock } = cluster;
  const store = new MemoryStore({ clock, later: queueMicrotask });
  const { actors } = cluster.node("near");
  actors.host([Room, Numbers], "near", "", {
    durable: { store, defer: () => Promise.withResolvers() },
  });
  cluster.agree();
  await clock.pass(250);
  const caller = callerOf(cluster, from);
  const soon = async <Value>(promise: Promise<Value>) => {
    promise.catch(() => undefined);
    await clock.pass(50);
    return promise;
  };
  const room = referenceTo(caller, Room, "k") as Ref<typeof Room>;
  const numbers = referenceTo(caller, Numbers, "k") as Ref<typeof Numbers>;
  return { cluster, clock, store, soon, room, numbers };
}

/** Collects the items, and then "end" or the error. */
function collect(opening: Promise<AsyncIterable<unknown>>, most = Infinity): unknown[] {
  const seen: unknown[] = [];
  const read = async () => {
    for await (const item of await opening) if (seen.push(item) === most) break;
  };
  read().then(
    () => seen.push("end"),
    (error: GrapevineError) => seen.push(error.short ?? error.name),
  );
  return seen;
}

describe.each(["near", "far"])("for a caller on the node %s", (from) => {
  it("a generator yields until its end or its error", async () => {
    const { clock, numbers } = await setUp(from);
    const seen = [collect(numbers.count(2)), collect(numbers.count(1, true))];
    await clock.pass(100);
    expect(seen).toEqual([
      [1n, 2n, "end"],
      [1n, "RangeError"],
    ]);
  });

  it("a generator runs no further than it is read, and is closed with its reader", async () => {
    const { clock, soon, numbers } = await setUp(from);
    collect(numbers.count(9), 2);
    await clock.pass(100);
    expect(steps.splice(0)).toEqual(["1", "2", "closed"]);
    const forgotten = (await soon(numbers.count(9)))[Symbol.asyncIterator]();
    await soon(forgotten.next());
    expect(await soon(numbers.ping())).toBe("pong");
    await clock.pass(61_000);
    expect(steps).toEqual(["1", "closed"]);
    await expect(soon(forgotten.next())).rejects.toMatchObject({ short: "actor_moved" });
  });

  it("a subscriber gets each saved line once, through silence, until the activation ends", async () => {
    const { clock, soon, room } = await setUp(from);
    void room.say(1);
    const seen = collect(room.watch());
    void room.say(2);
    await expect(soon(room.say(3, "bad"))).rejects.toThrow("no");
    await clock.pass(70_000);
    await soon(room.say(new Set([4]), "bye"));
    expect(seen).toEqual([1, 2, new Set([4]), "bye", "actor_moved"]);
  });

  it("a subscriber sees nothing of a turn that the store refuses", async () => {
    const { store, soon, room } = await setUp(from);
    const seen = collect(room.watch());
    await soon(room.say(1));
    store.tables.erase({ type: "room", key: "k", token: 1 });
    await expect(soon(room.say(2))).rejects.toMatchObject({ short: "state_conflict" });
    expect(seen).toEqual([1, "actor_moved"]);
  });

  it("a generator that waits for an event is told when its reader has gone", async () => {
    const { clock, numbers } = await setUp(from);
    const stop = new AbortController();
    const seen = collect(numbers[withOptions]({ signal: stop.signal }).events());
    await clock.pass(50);
    stop.abort();
    await clock.pass(50);
    expect([seen, steps]).toEqual([["canceled"], ["closed"]]);
  });

  it("a subscriber is told when another activation has saved a line", async () => {
    const { clock, store, soon, room } = await setUp(from);
    const seen = collect(room.watch());
    await soon(room.say(1));
    const twin = new HostFixture([Room], { clock, store });
    await soon(twin.call("room", "k", "say", 2));
    await clock.pass(4_000);
    expect(seen).toEqual([1, "actor_moved"]);
  });

  it("a subscriber is told when its host cannot ask the store for ten seconds", async () => {
    const { clock, store, room } = await setUp(from);
    const seen = collect(room.watch());
    await clock.pass(50);
    store.request = () => undefined;
    await clock.pass(8_000);
    expect(seen).toEqual([]);
    await clock.pass(5_000);
    expect(seen).toEqual(["actor_moved"]);
  });

  it("a stream goes where calls go while two versions run", async () => {
    const cluster = new Cluster("near", "far");
    const { clock } = cluster;
    const store = new MemoryStore({ clock, later: queueMicrotask });
    const durable = { store, defer: <Value>() => Promise.withResolvers<Value>() };
    const durability = { ...Room.durability, version: 2, migrate: (old: unknown) => old };
    const caller = callerOf(cluster, from);
    const rooms = [..."abcdefgh"].map((key) => referenceTo(caller, Room, key) as Ref<typeof Room>);
    const say = (line: number) =>
      Promise.all([...rooms.map((room) => room.say(line)), clock.pass(600)]);
    cluster.node("near").actors.host([{ ...Room, durability }], "near", "", { durable });
    cluster.agree();
    await say(1);
    cluster.node("far").actors.host([Room], "far", "", { durable });
    cluster.agree();
    await clock.pass(31_000);
    const seen = rooms.map((room) => collect(room.watch()));
    await clock.pass(600);
    await say(2);
    expect(seen).toEqual(rooms.map(() => [1, 2]));
  });

  it("a subscriber that falls behind is told so", async () => {
    const { clock, soon, room } = await setUp(from);
    const seen = collect(room.watch());
    await clock.pass(50);
    await soon(room.say(...Array.from({ length: 1_001 }, (_, at) => at)));
    expect([seen.length, ...seen.slice(-2)]).toEqual([1_001, 999, "overloaded"]);
  });

  it("a stream ends with its signal, or once a policy refuses its method", async () => {
    const { cluster, clock, soon, numbers, room } = await setUp(from);
    let isAllowed = true;
    const check = () => (isAllowed ? undefined : new GrapevineError("access_denied", "no longer"));
    cluster.policies.push({ selects: () => true, check });
    const stop = new AbortController();
    const seen = [
      collect(numbers[withOptions]({ signal: stop.signal }).ticks()),
      collect(numbers.ticks()),
    ];
    await expect(soon(room[withOptions]({ idempotencyKey: "one" }).watch())).rejects.toThrow(
      "returns a stream",
    );
    await soon(numbers.tick());
    stop.abort();
    await clock.pass(50);
    isAllowed = false;
    await clock.pass(11_000);
    expect(seen).toEqual([
      [1, "canceled"],
      [1, "access_denied"],
    ]);
  });
});
