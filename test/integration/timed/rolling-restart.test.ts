/**
 * A service is upgraded host by host while clients write to it: every instance, then every agent but
 * that of the clients. Nothing may fail, and nothing may run twice.
 */
import * as http from "node:http";
import { expect, it, vi } from "vitest";
import { type AgentProcess, type Answer, Fleet, request } from "../../support/fleet.ts";
import { eventually } from "../../support/polling.ts";

const PER_SECOND = 1_000;
/** A machine that is too busy for the rate gets fewer requests, not a backlog. */
const PENDING_MAX = 256;
const HOSTS = ["b", "c", "d"];

// Seven agents start and three leave, and all compete with the load for a machine that may be busy.
vi.setConfig({ testTimeout: 400_000 });

/** An instance that finishes what it has begun before it stops, as servers should. */
class Instance {
  readonly #fleet: Fleet;
  readonly #path: string;
  readonly #seen: Map<string, number>;
  #server = http.createServer();

  constructor(fleet: Fleet, name: string, seen: Map<string, number>) {
    this.#fleet = fleet;
    this.#path = `/v1/services/default/web/${name}`;
    this.#seen = seen;
  }

  async start(agent: AgentProcess): Promise<void> {
    this.#server = http.createServer((message, response) => {
      const id = message.url ?? "";
      this.#seen.set(id, (this.#seen.get(id) ?? 0) + 1);
      message.resume();
      setTimeout(() => response.end(id), 5);
    });
    await new Promise<void>((resolve) => this.#server.listen(0, "127.0.0.1", resolve));
    const { port } = this.#server.address() as { port: number };
    await this.#fleet.api(agent, "PUT", this.#path, { ports: [{ port }] });
  }

  /** In the order of `grapevine run`: deregisters, then lets the server end. */
  async stop(agent: AgentProcess): Promise<void> {
    await this.#fleet.api(agent, "DELETE", this.#path);
    await new Promise((resolve) => this.#server.close(resolve));
  }
}

function load(agent: AgentProcess) {
  const connections = new http.Agent({ keepAlive: true, maxSockets: 128 });
  const [host = "", port] = agent.proxy.split(":");
  const failures: string[] = [];
  const pending = new Set<Promise<void>>();
  const startedAt = performance.now();
  let sent = 0;
  const send = async (id: string, method: string) => {
    const path = `http://web.mesh${id}`;
    const target = { host, port, path, method, agent: connections };
    const headers = { host: "web.mesh" };
    const options =
      method === "POST" ? { ...target, headers, body: "order" } : { ...target, headers };
    const answer: Answer | Error = await request(options).catch((error: Error) => error);
    if (answer instanceof Error) failures.push(`${method} ${id}: ${answer.message}`);
    else if (answer.text !== id) failures.push(`${method} ${id}: ${answer.status} ${answer.text}`);
  };
  const timer = setInterval(() => {
    const due = ((performance.now() - startedAt) / 1_000) * PER_SECOND;
    for (; sent < due && pending.size < PENDING_MAX; sent += 1) {
      const one = send(`/${sent}`, sent % 2 === 0 ? "GET" : "POST");
      pending.add(one);
      void one.then(() => pending.delete(one));
    }
  }, 2);
  return async () => {
    clearInterval(timer);
    await Promise.all(pending);
    connections.destroy();
    return { failures, sent };
  };
}

it("loses no request while all instances and agents are restarted", async () => {
  await using fleet = new Fleet();
  const seen = new Map<string, number>();
  const a = await fleet.agent("a");
  const known = (count: number) =>
    eventually(
      `${count} instances`,
      10_000,
      async () =>
        (await fleet.api(a, "GET", "/v1/services/default/web")) as { instances: object[] },
      ({ instances }) => instances?.length === count,
    );
  const hosts = await Promise.all(
    HOSTS.map(async (name) => {
      const agent = await fleet.agent(name, { join: a.bind });
      const instance = new Instance(fleet, name, seen);
      await instance.start(agent);
      return { name, agent, instance };
    }),
  );
  await known(HOSTS.length);
  const stop = load(a);
  for (const { agent, instance } of hosts) {
    await instance.stop(agent);
    await instance.start(agent);
    await known(HOSTS.length);
  }
  for (const { name, agent } of hosts) {
    agent.child.kill("SIGTERM");
    expect(await agent.exited).toBe(0);
    await fleet.agent(name, { join: a.bind });
  }
  const { failures, sent } = await stop();
  expect(failures.slice(0, 5)).toEqual([]);
  expect(sent).toBeGreaterThan(3 * PER_SECOND);
  const twice = [...seen].filter(([id, times]) => times > 1 && Number(id.slice(1)) % 2 === 1);
  expect(twice).toEqual([]);
});
