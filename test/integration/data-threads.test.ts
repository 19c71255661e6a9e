/**
 * Agents whose requests are served by several threads. The other tests pass with them, too: run them with
 * GRAPEVINE_DATA_THREADS=2.
 */
import { once } from "node:events";
import net from "node:net";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { connect } from "../../index.ts";
import { type AgentProcess, Fleet, get, request } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { Counter } from "./counter.ts";
import { INSPECTED, Inspector } from "./inspector.ts";

process.env["GRAPEVINE_DATA_THREADS"] = "3";

const fleet = new Fleet();
/** Answers the requests that the server keeps waiting. */
const waiting: (() => void)[] = [];
let near: AgentProcess;
let far: AgentProcess;

beforeAll(async () => {
  const options = { env: INSPECTED };
  far = await fleet.agent("far", options);
  near = await fleet.agent("near", { ...options, join: far.bind });
  const port = await fleet.server((incoming, response) => {
    const answer = () => response.end(`${incoming.headers["grapevine-caller"]}`);
    if (incoming.url === "/slow") waiting.push(answer);
    else answer();
  });
  for (const [agent, service] of [
    [far, "web"],
    [far, "few"],
    [near, "local"],
  ] as const) {
    await fleet.api(agent, "PUT", `/v1/services/default/${service}/one`, { ports: [{ port }] });
  }
  for (const agent of [near, far]) {
    await eventually(
      `${agent.name} knows all services`,
      5_000,
      async () => (await fleet.api(agent, "GET", "/v1/services")) as unknown[],
      ({ length }) => length === 3,
    );
  }
});

afterAll(() => fleet[Symbol.asyncDispose]());

const statusOf = async (agent: AgentProcess) =>
  (await fleet.api(agent, "GET", "/v1/status")) as {
    dataThreads: { running: number; restarts: number };
  };

/** Each on a connection of its own, and so in any of the threads. */
const ask = (agent: AgentProcess, url: string, count = 12) =>
  Promise.all(Array.from({ length: count }, () => get(agent, url)));

describe("an agent with three data threads", () => {
  it("serves its host and other agents, and remembers every request", async () => {
    expect((await statusOf(near)).dataThreads).toMatchObject({ running: 3, restarts: 0 });
    const urls = [
      [near, "http://web.mesh/"],
      [near, "http://local.mesh/"],
      [far, "http://local.mesh/"],
    ] as const;
    for (const [agent, url] of urls) {
      for (const { status, text, headers } of await ask(agent, url)) {
        expect([status, text]).toEqual([200, expect.stringContaining(`/node/${agent.name}`)]);
        const id = headers["grapevine-request-id"];
        await eventually(
          "its record",
          1_000,
          () => fleet.api(agent, "GET", `/v1/requests/${id}`),
          (record) => (record as { status?: number }).status === 200,
        );
      }
    }
  });

  it("answers while its main thread is blocked", async () => {
    const forward = { service: "web", listen: "127.0.0.1:0" };
    const { listen } = (await fleet.api(near, "PUT", "/v1/forwards", forward)) as typeof forward;
    await ask(near, "http://web.mesh/");
    using inspector = await Inspector.attach(near);
    await inspector.whileBlocked(`${fleet.directory}/blocked`, async () => {
      for (let round = 0; round < 2; round += 1) {
        const answers = [
          ...(await ask(near, "http://web.mesh/", 3)),
          ...(await ask(far, "http://local.mesh/", 3)),
          await request({ host: "127.0.0.1", port: listen.split(":")[1] }),
        ];
        for (const { status } of answers) expect(status).toBe(200);
      }
    });
  });

  it("carries WebSockets and TCP", async () => {
    const chat = new WebSocketServer({ host: "127.0.0.1", port: 0 });
    chat.on("connection", (socket) => socket.on("message", (data) => socket.send(`${data}!`)));
    const echo = net.createServer((socket) => socket.pipe(socket)).listen(0, "127.0.0.1");
    await once(echo, "listening");
    const portOf = (server: { address(): unknown }) => (server.address() as net.AddressInfo).port;
    const portTo = async (service: string, port: number, protocol: string) => {
      const registration = { protocol, ports: [{ port }] };
      await fleet.api(far, "PUT", `/v1/services/default/${service}/one`, registration);
      const known = () => fleet.api(near, "GET", `/v1/services/default/${service}`);
      await eventually("it is known", 5_000, known, (found) => "protocol" in (found as object));
      const forward = { service, listen: "127.0.0.1:0" };
      const { listen } = (await fleet.api(near, "PUT", "/v1/forwards", forward)) as typeof forward;
      return Number(listen.split(":")[1]);
    };
    const socket = new WebSocket(`ws://127.0.0.1:${await portTo("chat", portOf(chat), "http")}`);
    await once(socket, "open");
    socket.send("hello");
    expect(String((await once(socket, "message"))[0])).toBe("hello!");
    socket.terminate();
    const tcp = net.connect(await portTo("echo", portOf(echo), "tcp"), "127.0.0.1");
    tcp.write("bytes");
    expect(String((await once(tcp, "data"))[0])).toBe("bytes");
    tcp.destroy();
    for (const server of [chat, echo]) server.close();
  });

  it("enforces limits as one", async () => {
    const limit = {
      apiVersion: "grapevine.dev/v1",
      kind: "RateLimit",
      metadata: { name: "few", namespace: "default" },
      spec: {
        targetRefs: [{ kind: "Service", name: "few" }],
        limit: { requests: 10, interval: "1h" },
      },
    };
    await fleet.api(far, "PUT", "/v1/policies", { objects: [limit] });
    const answers = await ask(near, "http://few.mesh/", 30);
    const statuses = answers.map(({ status }) => status);
    expect(statuses.filter((status) => status === 200)).toHaveLength(10);
    expect(statuses.filter((status) => status === 429)).toHaveLength(20);
  });

  it("detects a service that leads back to its own proxy", async () => {
    const port = Number(near.proxy.split(":")[1]);
    await fleet.api(near, "PUT", "/v1/services/default/loop/one", { ports: [{ port }] });
    const statuses = (await ask(near, "http://loop.mesh/", 6)).map(({ status }) => status);
    expect(new Set(statuses)).toEqual(new Set([508]));
    await fleet.api(near, "DELETE", "/v1/services/default/loop/one");
  });

  it("hosts actors for other agents", async () => {
    await using host = await connect({ socket: far.socket, actors: [Counter] });
    await using client = await connect({ socket: near.socket });
    const keys = Array.from({ length: 20 }, (_, at) => `key ${at}`);
    await client.actor(Counter, "first").add(1);
    const totals = await Promise.all(keys.map((key) => client.actor(Counter, key).add(2)));
    expect(new Set(totals)).toEqual(new Set([2]));
    expect(host.instance).toBeDefined();
  });

  it("replaces a thread that crashes, while the others continue", async () => {
    using inspector = await Inspector.attach(near);
    await inspector.runInDataThread("process.exit(1)");
    await eventually(
      "a new thread",
      10_000,
      () => statusOf(near),
      ({ dataThreads }) => {
        return dataThreads.running === 3 && dataThreads.restarts === 1;
      },
    );
    expect(near.log()).toContain("has crashed");
    for (const { status } of await ask(near, "http://web.mesh/")) expect(status).toBe(200);
  });

  it("loses no request when a peer with one thread is killed", async () => {
    const third = await fleet.agent("third", {
      join: far.bind,
      env: { GRAPEVINE_DATA_THREADS: "0" },
    });
    const port = await fleet.server((_incoming, response) => response.end("third"));
    await fleet.api(third, "PUT", "/v1/services/default/web/two", { ports: [{ port }] });
    const texts = async () => (await ask(near, "http://web.mesh/")).map(({ text }) => text);
    await eventually("both serve", 10_000, texts, (seen) => seen.includes("third"));
    third.child.kill("SIGKILL");
    for (const { status } of await ask(near, "http://web.mesh/", 30)) expect(status).toBe(200);
  });

  it("leaves without losing a request", async () => {
    const slow = ask(near, "http://local.mesh/slow");
    const others = ask(far, "http://local.mesh/slow");
    await eventually(
      "they run",
      5_000,
      async () => waiting.length,
      (count) => count === 24,
    );
    near.child.kill("SIGTERM");
    await eventually(
      "it leaves",
      5_000,
      async () => near.log(),
      (log) => log.includes("refusing new"),
    );
    for (const answer of waiting) answer();
    for (const { status, text } of [...(await slow), ...(await others)])
      expect([status, text]).toEqual([200, expect.stringContaining("/node/")]);
    expect(await near.exited).toBe(0);
    expect(near.log()).not.toContain("did not finish in time");
  });
});
