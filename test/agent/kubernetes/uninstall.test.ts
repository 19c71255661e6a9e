import { describe, expect, it, onTestFinished, vi } from "vitest";
import { Removal } from "../../../agent/kubernetes/node/removal.ts";
import { removeAgents } from "../../../agent/kubernetes/uninstall.ts";
import { json, type Step, scriptedServer } from "../../transport/kubernetes/scripted-server.ts";
import { labelled, podOf } from "./sample-objects.ts";

describe("the hook", () => {
  const web = (ready: string) => {
    const conditions = [
      { type: "ContainersReady", status: "True" },
      { type: "Ready", status: ready },
    ];
    return { ...podOf("web", "web"), status: { conditions } };
  };
  const slice = (ready: boolean) => ({
    endpoints: [{ conditions: { ready }, targetRef: { uid: "uid-web" } }],
  });

  /** Each look at the cluster takes the next state, and the last one stays. */
  async function run(states: (readonly [object, object])[], agents: object[], patienceMs: number) {
    const events: string[] = [];
    let state = states[0];
    const itemsAt = (path: string) => {
      if (path.includes("system")) return agents;
      if (path.includes("shop")) return [state?.[path.endsWith("pods") ? 0 : 1]];
      state = states.shift() ?? state;
      return [labelled("shop")];
    };
    const api = {
      list: async (path: string) => ({ items: itemsAt(path) }),
      delete: async () => events.push(`deleted with ${states.length} states left`),
      patch: async () => events.push("announced"),
    };
    const say = (text: string) => void events.push(text);
    const left = await removeAgents(api as never, "system", { say, pollMs: 1, patienceMs });
    return { events, left };
  }

  it("waits until kube-proxy has the healthy pods", async () => {
    const states = [
      [web("False"), slice(true)],
      [web("True"), slice(false)],
      [web("True"), slice(true)],
    ] as const;
    expect((await run([...states], [], 60_000)).events).toEqual([
      "waiting for kube-proxy to get these pods back: shop/web",
      "deleted with 0 states left",
      "announced",
    ]);
  });

  it("does not wait forever for a node that is down", async () => {
    const { events, left } = await run([[web("False"), slice(false)]], [podOf("a", "a")], 0);
    expect([events[0], left]).toEqual([expect.stringContaining("may be down"), ["n1"]]);
  });
});

describe("an agent", () => {
  const MAP = { metadata: { name: "map" } };
  const going = (...finalizers: string[]) => ({
    metadata: { name: "any", deletionTimestamp: "now", finalizers },
  });
  const listed = (...items: object[]) => json({ metadata: { resourceVersion: "1" }, items });

  async function watching(namespace: object, ...steps: Step[]) {
    const server = await scriptedServer(listed(namespace), () => {}, ...steps);
    const removal = new Removal(server.api, "system", () => {});
    onTestFinished(() => removal.stop());
    await vi.waitUntil(() => server.asked.length === 2, 20_000);
    return removal;
  }

  it.each([
    ["its DaemonSet stays", json(MAP), MAP, false],
    ["its DaemonSet is going", json(going("foregroundDeletion")), MAP, true],
    ["its DaemonSet is going without its pods", json(going("orphan")), MAP, false],
    ["its DaemonSet is gone", json({}, 404), MAP, true],
    ["the API server fails", json({}, 500), undefined, false],
    ["its permissions and the chart's ConfigMap are gone", json({}, 403), undefined, true],
  ])("knows whether to remove its rules if %s", async (_, answer, map, expected) => {
    const removal = await watching(MAP, answer);
    removal.notice(map);
    await removal.check();
    expect(removal.hasBegun).toBe(expected);
  });

  it("begins without a signal if its namespace is going, or the hook has announced it", async () => {
    expect((await watching(going())).hasBegun).toBe(true);
    const removal = await watching(MAP, json(going()));
    removal.notice({ metadata: { name: "map", annotations: { "grapevine.dev/removal": "now" } } });
    await vi.waitUntil(() => removal.hasBegun, 20_000);
  });
});
