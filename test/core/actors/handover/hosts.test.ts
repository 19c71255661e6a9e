/** Single actors whose hosts are silent, stalled, closing or partitioned. */
import { describe, expect, it } from "vitest";
import { defineActor } from "../../../../core/actors/definition.ts";
import { SETTLED_MS } from "../../../../core/actors/handover/handover.ts";
import type { Millis } from "../../../../core/types.ts";
import { GossipingCluster } from "./gossiping-cluster.ts";

const KEYS = Array.from({ length: 30 }, (_, at) => `k${at}`);

function counter(rebalance: "idle" | "eager") {
  return defineActor(
    "counter",
    () => {
      let total = 0;
      return {
        add: async (by: number) => (total += by),
        hang: () => new Promise<never>(() => undefined),
      };
    },
    { rebalance },
  );
}

/** Nodes that have hosted the type for long enough to be settled. */
async function settled(count: number, rebalance: "idle" | "eager" = "idle") {
  const cluster = new GossipingCluster(() => 5);
  for (let at = 0; at < count; at += 1) {
    cluster.join(`n${at}`, [counter(rebalance)], at === 0 ? undefined : "n0");
  }
  await cluster.clock.pass(SETTLED_MS + 1_000);
  return cluster;
}

/** Returns the response for each key, or the error code. */
async function addAll(cluster: GossipingCluster, from: string, by: number): Promise<unknown[]> {
  const calls = KEYS.map((key) =>
    cluster
      .node(from)
      .call("counter", key, "add", [by])
      .catch((error: { short: string }) => error.short),
  );
  await cluster.clock.pass(300);
  return await Promise.all(calls);
}

/** Returns the number of nodes on which each key is active. */
function lives(cluster: GossipingCluster): number[] {
  return KEYS.map(
    (key) =>
      [...cluster.nodes.values()].filter(({ actors }) => {
        const [hosting] = actors.hostings.all();
        return hosting?.backend.has(hosting.service, key);
      }).length,
  );
}

const all = (value: unknown) => KEYS.map(() => value);

describe("actors activated on both sides of a partition", () => {
  it.each([
    ["its owners", 0],
    ["other hosts", 3],
  ])("continue from the larger side, whether that has %s or not", async (_whose, first) => {
    const cluster = await settled(5);
    expect(await addAll(cluster, "n1", 10)).toEqual(all(10));
    const smaller = [`n${first}`, `n${first + 1}`];
    cluster.split(smaller);
    const [larger = ""] = [...cluster.nodes.keys()].filter((name) => !smaller.includes(name));
    await addAll(cluster, smaller[0] as string, 1);
    const before = await addAll(cluster, larger, 100);
    cluster.heal();
    await cluster.clock.pass(1_000);
    expect(await addAll(cluster, "n2", 0)).toEqual(before);
    expect(lives(cluster)).toEqual(all(1));
  });
});

describe("a host that joins", () => {
  it("waits for a running turn of the former host, however long it takes", async () => {
    const cluster = await settled(1, "eager");
    const { clock } = cluster;
    const call = (from: string, key: string, method: string, timeoutMs: number) =>
      cluster.node(from).call("counter", key, method, [1], { timeoutMs });
    const long = KEYS.map((key) => call("n0", key, "hang", 120_000));
    await clock.pass(10);
    cluster.join("n1", [counter("eager")], "n0");
    // The actors get no calls until the new host is settled.
    await clock.pass(SETTLED_MS + 10_000);
    const codes = KEYS.map((key) =>
      call("n1", key, "add", 200).catch(({ short }: { short: string }) => short),
    );
    await clock.pass(300);
    expect(await Promise.all(codes)).toEqual(all("deadline_exceeded"));
    expect(lives(cluster)).toEqual(all(1));
    expect(long.length).toBe(KEYS.length);
  });

  it("does not wait forever for a turn that never ends", async () => {
    const cluster = await settled(1, "eager");
    for (const key of KEYS) void cluster.node("n0").call("counter", key, "hang");
    await cluster.clock.pass(10);
    cluster.join("n1", [counter("eager")], "n0");
    const call = (key: string) =>
      cluster.node("n1").call("counter", key, "add", [1], { timeoutMs: 60_000 });
    const calls = KEYS.map(call);
    await cluster.clock.pass(34_000);
    const begun = () => cluster.node("n1").actors.snapshot()[0]?.activated ?? 0;
    expect(begun()).toBe(0);
    await cluster.clock.pass(4_000);
    expect(begun()).toBeGreaterThan(5);
    await cluster.clock.pass(25_000);
    const ended = await Promise.allSettled(calls);
    expect(ended.filter(({ status }) => status === "fulfilled").length).toBe(begun());
  });

  it("skips a former host after ten seconds if it is silent but not dead", async () => {
    const cluster = await settled(1);
    cluster.join("n1", [counter("idle")], "n0");
    cluster.cut.add("n1 n0");
    const { actors } = cluster.node("n1");
    const calls = KEYS.map((key) =>
      cluster.node("n1").call("counter", key, "add", [1], { timeoutMs: 30_000 }),
    );
    await cluster.clock.pass(9_000);
    expect([actors.activations()[0]?.activations, actors.router.handover.forced]).toEqual([0, 0]);
    await cluster.clock.pass(22_000);
    const begun = actors.activations()[0]?.activations ?? 0;
    expect(begun).toBeGreaterThan(5);
    expect(actors.router.handover.forced).toBe(begun);
    await Promise.allSettled(calls);
  });

  it("queues a bounded number of calls for an actor that has not arrived yet", async () => {
    const cluster = await settled(1);
    cluster.join("n1", [counter("idle")], "n0");
    cluster.cut.add("n1 n0");
    const key = KEYS.find((each) => {
      void cluster.node("n1").call("counter", each, "add", [1], { timeoutMs: 100 });
      return cluster.node("n1").sent > 0;
    });
    const calls = Array.from({ length: 1_100 }, () =>
      cluster.node("n1").call("counter", key as string, "add", [1], { timeoutMs: 100 }),
    );
    await cluster.clock.pass(200);
    const codes = new Map<string, number>();
    for (const call of calls) {
      const { short } = await call.then(
        () => ({ short: "answered" }),
        (error: { short: string }) => error,
      );
      codes.set(short, (codes.get(short) ?? 0) + 1);
    }
    expect(codes.get("overloaded")).toBeGreaterThanOrEqual(100);
    expect(codes.get("deadline_exceeded")).toBeLessThanOrEqual(1_000);
  });
});

describe("a host that drains before others hear that it leaves", () => {
  it("is not asked in a loop, and its keys move once they have heard", async () => {
    const cluster = new GossipingCluster(() => 5);
    cluster.join("n0", [counter("eager")]);
    cluster.join("n1", [counter("eager")], "n0");
    await cluster.clock.pass(1_000);
    cluster.draining.add("n1");
    const answers = addAll(cluster, "n0", 1);
    cluster.clock.at((cluster.clock.now() + 100) as Millis, () =>
      cluster.say("n1", { state: "left" }),
    );
    expect(await answers).toEqual(KEYS.map(() => 1));
    expect(cluster.node("n0").sent).toBeLessThan(3 * KEYS.length);
  });
});
