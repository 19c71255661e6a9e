/** Agents of a release work in one mesh with this version, throughout an upgrade and a rollback. */
import http from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { type AgentProcess, get, request } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { evaluate } from "./declarations.ts";
import { asYaml, ORDINARY, policy } from "./policies.ts";
import { CURRENT, MESH_RELEASES, type Version } from "./releases.ts";
import { answers, stop, User } from "./user.ts";

const HOSTS = ["a", "b", "c"];
const CLIENTS_PER_HOST = 4;

/** The programs of one host. They never retry, and pause while their own agent restarts. */
class Clients {
  /** The hosts that have answered. */
  readonly reached = new Set<string>();
  readonly #connections = new http.Agent({ keepAlive: true });
  readonly #loops: Promise<void>[];
  #isStopped = false;

  constructor(agent: AgentProcess, outcome: { sent: number; readonly failures: string[] }) {
    const [host, port] = agent.proxy.split(":");
    const target = { host, port, agent: this.#connections, headers: { host: "web.shop.mesh" } };
    this.#loops = Array.from({ length: CLIENTS_PER_HOST }, async (_, client) => {
      const kind = client % 2 === 0 ? { method: "GET" } : { method: "POST", body: "order" };
      while (!this.#isStopped) {
        const path = `http://web.shop.mesh/${outcome.sent++}`;
        const answer = await request({ ...target, ...kind, path }).catch(String);
        const isRight =
          typeof answer !== "string" && answer.status === 200 && answer.headers["routed"] === "yes";
        if (isRight) this.reached.add(answer.text);
        else outcome.failures.push(`${kind.method} at ${agent.name}: ${JSON.stringify(answer)}`);
        await sleep(10);
      }
    });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
    this.#connections.destroy();
  }
}

async function issue(user: User, release: Version): Promise<void> {
  await user.must(release, "ca init ca --trust-domain example.org");
  for (const name of HOSTS) {
    await user.must(
      release,
      `ca issue --ca ca --name ${name} --any-service --policies */* -o ${name}.id`,
    );
  }
}

describe.each(MESH_RELEASES)("a mesh of release $name", (release) => {
  it("is upgraded and rolled back host by host, under load, without a failed request", async () => {
    await using user = new User();
    await issue(user, release);
    const agents = new Map<string, AgentProcess>();
    const clients = new Map<string, Clients>();
    const outcome = { sent: 0, failures: [] };
    const posts: string[] = [];
    const start = async (version: Version, name: string) => {
      const seeds = [...agents.values()].flatMap(({ bind }) => ["--join", bind]);
      const agent = await user.start(
        version,
        name,
        "--identity",
        user.path(`${name}.id`),
        ...seeds,
      );
      agents.set(name, agent);
      return agent;
    };
    for (const name of HOSTS) {
      const agent = await start(release, name);
      const port = await user.fleet.server(({ method, url = "" }, response) => {
        if (method === "POST") posts.push(url);
        setTimeout(() => response.end(name), 5);
      });
      for (const service of ["web", "web-v2", `on-${name}`]) {
        await user.fleet.api(agent, "PUT", `/v1/services/shop/${service}/${name}`, {
          ports: [{ port }],
        });
      }
    }
    await user.must(
      release,
      `policy apply -f ${user.write("p.yaml", asYaml(ORDINARY))}`,
      agents.get("a"),
    );
    const everyPairWorks = async () => {
      for (const agent of agents.values()) {
        for (const name of HOSTS) await answers(agent, `http://on-${name}.shop.mesh/`);
        expect((await get(agent, "http://web.shop.mesh/admin")).status).toBe(403);
      }
    };
    await everyPairWorks();
    for (const [name, agent] of agents) clients.set(name, new Clients(agent, outcome));

    try {
      for (const version of [CURRENT, release]) {
        for (const name of HOSTS) {
          await clients.get(name)?.stop();
          await stop(agents.get(name) as AgentProcess);
          agents.delete(name);
          clients.set(name, new Clients(await start(version, name), outcome));
          await everyPairWorks();
          for (const { reached } of clients.values()) reached.clear();
          const reached = async () => [...clients.values()].flatMap((each) => [...each.reached]);
          await eventually(
            "all hosts serve",
            30_000,
            reached,
            (all) => new Set(all).size === HOSTS.length,
          );
          await sleep(500);
        }
      }
    } finally {
      for (const each of clients.values()) await each.stop();
    }
    expect(outcome.failures.slice(0, 5)).toEqual([]);
    expect(outcome.sent).toBeGreaterThan(1_000);
    expect(new Set(posts).size).toBe(posts.length);
  });

  it.each([
    ["older", release, CURRENT],
    ["newer", CURRENT, release],
  ])("takes policies, actor calls and revocations from the %s agent", async (_, one, other) => {
    await using user = new User();
    await issue(user, one);
    const a = await user.start(one, "a", "--identity", user.path("a.id"));
    const b = await user.start(other, "b", "--identity", user.path("b.id"), "--join", a.bind);
    const port = await user.fleet.server((_request, response) => response.end());
    await user.fleet.api(b, "PUT", "/v1/services/shop/web/b", { ports: [{ port }] });
    await answers(a, "http://web.shop.mesh/");
    const closed = policy("AccessPolicy", ["web"], { allow: [{ from: ["shop/nobody"] }] });
    await user.must(one, `policy apply -f ${user.write("p.json", closed)}`, a);
    await answers(a, "http://web.shop.mesh/", 403);

    const program = `
      const [near, far] = [await import("${one.sdk}"), await import("${other.sdk}")];
      const Echo = far.defineActor("echo", () => ({ say: async (word) => [word] }));
      await using host = await far.connect({ socket: "${b.socket}", actors: [Echo] });
      await using caller = await near.connect({ socket: "${a.socket}" });
      const say = (left) => caller.actor(Echo, "one").say("hi").catch(async (error) => {
        if (left === 0) throw error;
        await new Promise((resolve) => setTimeout(resolve, 100));
        return say(left - 1);
      });`;
    expect(await evaluate("await say(100)", program)).toEqual(["hi"]);
    const nodes = await user.fleet.api(a, "GET", "/v1/mesh/nodes");
    expect(JSON.stringify(nodes)).toContain('"name":"b"');

    await user.must(one, "ca revoke --ca ca --name c");
    await user.must(one, "revoke ca/revocations.json", a);
    const events = () => user.fleet.api(b, "GET", "/v1/mesh/events");
    await eventually(
      "the revocation",
      20_000,
      async () => b.log() + JSON.stringify(await events()),
      (text) => /revo[kc]/.test(text),
    );
  });
});
