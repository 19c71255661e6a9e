/** Maintenance of hosts and instances, under load and across restarts. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { connect } from "../../index.ts";
import { type AgentProcess, Fleet, get } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { Counter } from "./counter.ts";

const fleet = new Fleet();
let a: AgentProcess;
let b: AgentProcess;
const ON_B = "http://on-b.web.default.mesh/";
/** Requests that reached the instance on b. */
let arrived = 0;

beforeAll(async () => {
  a = await fleet.agent("a");
  b = await fleet.agent("b", { join: a.bind });
  const onA = await fleet.server((_, response) => response.end("a"));
  const onB = await fleet.server((request, response) => {
    arrived += 1;
    setTimeout(() => response.end("b"), request.url === "/slow" ? 1_000 : 0);
  });
  await fleet.command(a, ["register", "web", "--port", `${onA}`]);
  await fleet.command(b, ["register", "web", "--port", `${onB}`, "--instance", "on-b"]);
  await eventually(
    "both serve",
    5_000,
    async () => new Set([await ask(a), await ask(a), await ask(a), await ask(a)]),
    (hosts) => hosts.size === 2,
  );
});

afterAll(() => fleet[Symbol.asyncDispose]());

async function ask(agent: AgentProcess, url = "http://web.mesh/"): Promise<string> {
  const { status, text } = await get(agent, url);
  return status === 200 ? text : `${status} ${text}`;
}

/** Sends requests through both agents without a pause, and returns the responses. */
function load(): { stop(): Promise<Set<string>> } {
  const answers = new Set<string>();
  let isOver = false;
  const callers = [a, b, a, b].map(async (agent) => {
    while (!isOver) answers.add(await ask(agent));
  });
  return {
    stop: async () => {
      isOver = true;
      await Promise.all(callers);
      return answers;
    },
  };
}

const healthOf = async (agent: AgentProcess) => {
  const service = await fleet.api(agent, "GET", "/v1/services/default/web");
  const { instances } = service as { instances: { id: string; health: string }[] };
  return instances.find(({ id }) => id === "on-b")?.health;
};

describe("an instance in maintenance", () => {
  it("finishes its requests and receives no new ones, even after a restart, until it ends", async () => {
    const earlier = arrived;
    const slow = ask(a, `${ON_B}slow`);
    await eventually(
      "it runs",
      2_000,
      async () => arrived,
      (count) => count > earlier,
    );
    const running = load();
    const on = await fleet.command(b, ["maintenance", "on", "web", "--reason", "new release"]);
    expect(on.stdout).toBe("web/on-b is in maintenance; no requests in flight\n");
    const before = arrived;
    expect(await slow).toBe("b");
    await new Promise((resolve) => setTimeout(resolve, 200));
    const answers = await running.stop();
    expect([arrived, [...answers].sort().join()]).toEqual([before, "a,b"]);
    await eventually(
      "a knows",
      2_000,
      () => healthOf(a),
      (health) => health === "maintenance",
    );
    expect((await fleet.command(a, ["services", "web"])).stdout).toMatch(
      /maintenance .*new release/,
    );
    await ask(a);
    expect((await fleet.command(a, ["explain", "--last", "1"])).stdout).toContain("in maintenance");

    b.child.kill("SIGKILL");
    await b.exited;
    b = await fleet.agent("b", { join: a.bind });
    expect(await Promise.all([ask(b), ask(b), ask(b), ask(b)])).toEqual(["a", "a", "a", "a"]);
    expect(arrived).toBe(before);
    await fleet.command(b, ["maintenance", "off", "web"]);
    await eventually(
      "it is back",
      5_000,
      () => ask(a, ON_B),
      (text) => text === "b",
    );
  });
});

describe("a host in maintenance", () => {
  it("hands over its actors and receives no requests until it ends, without a failure", async () => {
    await using onA = await connect({ socket: a.socket, actors: [Counter], instance: "host-a" });
    await using onB = await connect({ socket: b.socket, actors: [Counter], instance: "host-b" });
    const living = async () => {
      const types = await fleet.api(b, "GET", "/v1/actors");
      const [type] = types as { hosts: { instance: string; activations: number | null }[] }[];
      return type?.hosts.find(({ instance }) => instance === "host-b")?.activations ?? 0;
    };
    let keys = 0;
    /** Active actors do not move, so only new ones show that the host accepts actors again. */
    const callNewOnes = async () => {
      for (let last = keys + 10; keys < last; keys += 1) {
        await onA.actor(Counter, `key-${keys}`).add(1);
      }
    };
    await eventually(
      "some live on b",
      10_000,
      () => callNewOnes().then(living),
      (n) => n > 0,
    );
    const running = load();
    const on = await fleet.command(b, ["maintenance", "on"]);
    expect(on.stdout).toBe("this host is in maintenance; no requests in flight\n");
    const before = arrived;
    await callNewOnes();
    await onB.actor(Counter, "key-1").add(1);
    expect([await living(), arrived]).toEqual([0, before]);
    const members = await fleet.command(a, ["members"]);
    expect(members.stdout).toMatch(/^b +maintenance/m);
    expect((await fleet.command(b, ["maintenance", "off"])).code).toBe(0);
    await eventually(
      "both are back",
      10_000,
      () => callNewOnes().then(living),
      (n) => n > 0,
    );
    expect(await ask(a, ON_B)).toBe("b");
    expect([...(await running.stop())].sort()).toEqual(["a", "b"]);
  });
});
