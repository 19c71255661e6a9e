/** Durable types on several nodes: which store and which version each host has. */
import { expect, it } from "vitest";
import { defineActor } from "../../../../core/actors/definition.ts";
import { MemoryStore } from "../../../../core/actors/store/memory-store.ts";
import { Cluster } from "../cluster.ts";

function setUp() {
  const cluster = new Cluster("a", "b", "c");
  const storeOf = (id: string) =>
    new MemoryStore({ clock: cluster.clock, later: queueMicrotask, id });
  const host = (name: string, store: MemoryStore, version = 1) => {
    const later =
      version > 1 ? { version, migrate: (old: unknown) => old as { total: number } } : {};
    const Counter = defineActor(
      "counter",
      (ctx) => ({
        add: async () => [++ctx.state.total, name],
        addLater: async () => ctx.remind("add", { afterMs: 5_000 }),
      }),
      { state: () => ({ total: 0 }), ...later },
    );
    const durable = { store, defer: <Value>() => Promise.withResolvers<Value>() };
    cluster.node(name).actors.host([Counter], name, "", { durable });
  };
  const add = async (from: string, key: string) => {
    const result = cluster.node(from).call("counter", key, "add");
    await cluster.clock.pass(600);
    return result;
  };
  return { cluster, storeOf, host, add };
}

it("refuses a host with another store, a copy of the store, or none", () => {
  const { cluster, storeOf, host } = setUp();
  host("a", storeOf("1@here"));
  cluster.agree();
  expect(() => host("b", storeOf("2@here"))).toThrow(
    "b hosts counter with the store 2@here, but a with the store 1@here",
  );
  expect(() => host("b", storeOf("1@there"))).toThrow("one is a copy of the other");
  const plain = () => cluster.node("c").actors.host([defineActor("counter", () => ({}))], "c", "");
  expect(plain).toThrow(expect.objectContaining({ short: "store_mismatch" }));
});

it("stops both hosts if their stores meet later, until one has gone", async () => {
  const { cluster, storeOf, host, add } = setUp();
  host("a", storeOf("1"));
  host("b", storeOf("2"));
  cluster.agree();
  for (const key of "wxyz")
    await expect(add("c", key)).rejects.toMatchObject({ short: "store_mismatch", executed: "no" });
  expect(["a", "b"].map((name) => cluster.node(name).problems.length)).toEqual([1, 1]);
  cluster.agree({ gone: ["b"] });
  expect(await add("c", "x")).toEqual([1, "a"]);
});

it("passes a call to a host with a later version if the owner's is too old", async () => {
  const { cluster, storeOf, host, add } = setUp();
  const store = storeOf("1");
  const keys = [..."stuvwxyz"];
  host("b", store, 2);
  cluster.agree();
  for (const key of keys) await add("c", key);
  host("a", store);
  cluster.agree();
  for (const [at, from] of ["a", "b", "c"].entries()) {
    for (const key of keys) expect(await add(from, key)).toEqual([at + 2, "b"]);
  }
  const fresh = await Promise.all(keys.map((key) => add("c", `new ${key}`)));
  expect(fresh).toContainEqual([1, "a"]);
});

it("does the same with a reminder", async () => {
  const { cluster, storeOf, host, add } = setUp();
  const store = storeOf("1");
  const keys = [..."wxyz"];
  host("b", store, 2);
  cluster.agree();
  for (const key of keys) cluster.node("c").call("counter", key, "addLater");
  await cluster.clock.pass(1_000);
  host("a", store);
  cluster.agree();
  await cluster.clock.pass(5_000);
  for (const key of keys) expect(await add("c", key)).toEqual([2, "b"]);
  expect(cluster.node("a").problems).toEqual([]);
});
