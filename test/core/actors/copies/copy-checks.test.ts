/** Hosts whose stores all have one identity, as a snapshot of a database or of a machine has. */
import fc from "fast-check";
import { expect, it } from "vitest";
import { CopyChecks, type MarkingHost } from "../../../../core/actors/copies/copy-checks.ts";
import { marksOf } from "../../../../core/actors/copies/marks.ts";
import { encodeQuestion } from "../../../../core/actors/copies/messages.ts";
import { actorService, defineActor } from "../../../../core/actors/definition.ts";
import type { ActorStore, Operation } from "../../../../core/actors/store/contract.ts";
import { MemoryStore } from "../../../../core/actors/store/memory-store.ts";
import { GrapevineError } from "../../../../core/errors.ts";
import type { Millis } from "../../../../core/types.ts";
import { nodeId } from "../../../agent/views.ts";
import { Cluster } from "../cluster.ts";

const SERVICE = actorService("counter");
const Counter = defineActor("counter", (ctx) => ({ add: async () => ++ctx.state.total }), {
  state: () => ({ total: 0 }),
});

/** A database server. */
class Server {
  isUp = true;
  /** As a primary that has lost its synchronous standby. */
  isWriteHanging = false;
  readonly memory: MemoryStore;

  constructor(cluster: Cluster, original?: Server) {
    this.memory = new MemoryStore({ clock: cluster.clock, later: queueMicrotask, id: "1@here" });
    if (original === undefined) return;
    const { tables } = this.memory;
    const rows = original.memory.tables.page({ table: "actors", limit: 10_000 });
    tables.setStatus({ from: "active", to: "receiving", counterpart: "" });
    tables.receive({ table: "actors", rows });
    tables.setStatus({ from: "receiving", to: "active", counterpart: "" });
  }
}

function setUp(...names: string[]) {
  const cluster = new Cluster(...names);
  const { clock } = cluster;
  const first = new Server(cluster);
  /** Where the address of each host's store leads, and how far away that is. */
  const servers = new Map(names.map((name) => [name, first]));
  const delaysMs = new Map<string, number>();
  const requests: Operation[] = [];
  let tokens = 0;
  const seamsOf = (name: string) => {
    const later = (run: () => void) =>
      clock.at((clock.now() + (delaysMs.get(name) ?? 1)) as Millis, run);
    const store: ActorStore = {
      identity: first.memory.identity,
      request(operation, input, done) {
        requests.push(operation);
        later(() => {
          const { isUp, isWriteHanging, memory } = servers.get(name) as Server;
          if (isWriteHanging && operation === "commit") return;
          const output = isUp
            ? memory.perform(operation, input)
            : new GrapevineError("store_unavailable", "it is down");
          later(() => done(output));
        });
      },
    };
    const durable = { store, defer: <Value>() => Promise.withResolvers<Value>() };
    return { durable, marks: marksOf(store, name, () => ++tokens) };
  };
  return {
    cluster,
    first,
    servers,
    delaysMs,
    requests,
    seamsOf,
    host(...hosts: string[]) {
      for (const name of hosts) cluster.node(name).actors.host([Counter], name, "", seamsOf(name));
      cluster.agree();
    },
    refusing: () => names.filter((name) => cluster.node(name).actors.hostings.mismatchOf(SERVICE)),
  };
}

it("refuses calls on all hosts once one uses a copy, until that one has gone", async () => {
  const { cluster, first, servers, host, refusing } = setUp("a", "b", "c");
  host("a", "b", "c");
  await cluster.clock.pass(5_500);
  expect(refusing()).toEqual([]);
  servers.set("b", new Server(cluster, first));
  await cluster.clock.pass(1_100);
  expect(refusing()).toEqual(["a", "b", "c"]);
  const calls = [..."stuvwxyz"].map((key) => cluster.node("c").call("counter", key, "add"));
  await cluster.clock.pass(5_000);
  for (const call of calls) {
    await expect(call).rejects.toMatchObject({ short: "store_mismatch", executed: "no" });
  }
  const reports = cluster.node("a").problems.map(({ message }) => message);
  expect(reports).toEqual([expect.stringContaining("a and b host counter, but do not see")]);
  cluster.kill("b");
  await cluster.clock.pass(5_000);
  expect(refusing()).toEqual(expect.arrayContaining(["a", "c"]));
  cluster.agree({ gone: ["b"], seenBy: ["a", "c"] });
  expect(refusing()).toEqual(["b"]);
});

it("refuses a starting host on a copy, and leaves the running one alone", async () => {
  const { cluster, first, servers, host, seamsOf, refusing } = setUp("a", "b");
  host("a");
  const admit = async () => {
    const { promise, resolve } = Promise.withResolvers<GrapevineError | undefined>();
    const candidate: MarkingHost = {
      id: "b",
      store: "1@here",
      marks: seamsOf("b").marks,
      services: [SERVICE],
    };
    cluster.node("b").actors.copyChecks.admit(candidate, resolve);
    await cluster.clock.pass(3_000);
    return (await promise)?.short;
  };
  expect(await admit()).toBeUndefined();
  servers.set("b", new Server(cluster, first));
  expect(await admit()).toBe("store_mismatch");
  expect(refusing()).toEqual([]);
  const { mismatches } = cluster.node("b").actors.hostings;
  expect(mismatches.refusals()).toMatchObject([{ service: SERVICE, instance: "b" }]);
  await cluster.clock.pass(60_000);
  expect(mismatches.refusals()).toEqual([]);
  first.isUp = false;
  expect(await admit()).toBeUndefined();
});

it("stops the host of a former primary that cannot write, and recovers as hosts switch", async () => {
  const { cluster, first, servers, host, refusing } = setUp("a", "b");
  host("a", "b");
  await cluster.clock.pass(2_500);
  const promoted = new Server(cluster, first);
  first.isWriteHanging = true;
  servers.set("a", promoted);
  await cluster.clock.pass(1_100);
  expect(refusing()).toEqual(["a", "b"]);
  first.isUp = false;
  await cluster.clock.pass(1_100);
  expect(refusing()).toEqual(["b"]);
  servers.set("b", promoted);
  await cluster.clock.pass(1_100);
  expect(refusing()).toEqual([]);
});

it("finds one copy among more hosts than a round asks", async () => {
  const names = [..."abcdefghijkl"];
  const { cluster, first, servers, host, refusing } = setUp(...names);
  host(...names);
  await cluster.clock.pass(500);
  servers.set("l", new Server(cluster, first));
  await cluster.clock.pass(2_200);
  expect(refusing()).toEqual(names);
});

it("believes only a host of the type that the stores are apart, and refuses a malformed question", async () => {
  const { cluster, host, refusing } = setUp("a", "b", "c");
  host("a", "b");
  const { clock } = cluster;
  const { actors, view } = cluster.node("a");
  // Its own questions are never answered, so it knows only what it is told.
  const options = { clock, view: () => view, hostings: actors.hostings, send: () => undefined };
  const checks = new CopyChecks(options);
  checks.onChange();
  actors.copyChecks.stop();
  const ask = async (from: string, payload: Uint8Array) => {
    const { promise, resolve } = Promise.withResolvers<GrapevineError | undefined>();
    checks.onQuestion(nodeId(from), payload, resolve);
    await clock.pass(10);
    return promise;
  };
  const question = encodeQuestion({ asked: "a", asker: "b", token: 0.5, isApart: true });
  expect(await ask("b", question.subarray(0, 3))).toMatchObject({ short: "bad_request" });
  await ask("c", question);
  expect(refusing()).toEqual([]);
  await ask("b", question);
  expect(refusing()).toEqual(["a"]);
});

it("writes no marks for a host that is alone", async () => {
  const { cluster, host, requests } = setUp("a", "b");
  host("a");
  await cluster.clock.pass(5_000);
  expect(requests).not.toContain("commit");
});

it("raises no alarm while at most one server answers, whatever failovers lose", async () => {
  const name = fc.constantFrom("a", "b", "c");
  const step = fc.record({
    what: fc.constantFrom("snapshot", "fail over", "switch", "outage", "slow store", "slow link"),
    name,
    amountMs: fc.oneof(fc.integer({ min: 1, max: 400 }), fc.integer({ min: 1, max: 4_000 })),
    thenMs: fc.integer({ min: 0, max: 1_200 }),
  });
  const property = fc.asyncProperty(fc.array(step, { minLength: 25 }), async (steps) => {
    const { cluster, first, servers, delaysMs, host } = setUp("a", "b", "c");
    host("a", "b", "c");
    let primary = first;
    let standby = new Server(cluster, first);
    for (const { what, name, amountMs, thenMs } of steps) {
      if (what === "snapshot") standby = new Server(cluster, primary);
      else if (what === "outage") primary.isUp = !primary.isUp;
      else if (what === "slow store") delaysMs.set(name, amountMs);
      else if (what === "slow link") cluster.lateMs.set(name, amountMs);
      else if (what === "switch") servers.set(name, primary);
      else {
        primary.isUp = false;
        primary = standby;
        standby = new Server(cluster, primary);
        servers.set(name, primary);
      }
      await cluster.clock.pass(thenMs);
    }
    const problems = [...cluster.nodes.values()].flatMap((node) => node.problems);
    expect(problems.filter(({ short }) => short === "store_mismatch")).toEqual([]);
  });
  await fc.assert(property, {
    seed: 1,
    numRuns: Number(process.env["GRAPEVINE_TEST_SEEDS"] ?? 30),
  });
});
