/**
 * A mesh with one agent for each combination of data loop and data threads, whatever this machine
 * would choose. Every agent calls a service on every agent, itself included.
 */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import http2 from "node:http2";
import net from "node:net";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type AgentProcess, Fleet, request } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";

const ALL = [
  { loop: "net", threads: 0 },
  { loop: "net", threads: 2 },
  { loop: "epoll", threads: 0 },
  { loop: "epoll", threads: 2 },
].map((each) => ({ ...each, name: `${each.loop}-${each.threads}` }));
/** Only Linux has epoll, and shares a port between threads. */
const COMBINATIONS = process.platform === "linux" ? ALL : ALL.slice(0, 1);
const NAMES = COMBINATIONS.map(({ name }) => name);
/** Larger than the buffers of sockets and the windows of streams. */
const BODY = randomBytes(768 * 1_024).toString("base64");

const fleet = new Fleet();
const agents = new Map<string, AgentProcess>();
const echo = net.createServer({ allowHalfOpen: true }, (socket) => socket.pipe(socket));

beforeAll(async () => {
  const port = await fleet.server((incoming, response) => incoming.pipe(response));
  await once(echo.listen(0, "127.0.0.1"), "listening");
  const stream = { protocol: "tcp", ports: [{ port: (echo.address() as net.AddressInfo).port }] };
  for (const { name, loop, threads } of COMBINATIONS) {
    const env = { GRAPEVINE_DATA_LOOP: loop, GRAPEVINE_DATA_THREADS: String(threads) };
    const [first] = agents.values();
    const agent = await fleet.agent(
      name,
      first === undefined ? { env } : { env, join: first.bind },
    );
    agents.set(name, agent);
    await fleet.api(agent, "PUT", `/v1/services/default/${name}/one`, { ports: [{ port }] });
    await fleet.api(agent, "PUT", `/v1/services/tcp/${name}/one`, stream);
  }
  for (const agent of agents.values()) {
    const services = async () => (await fleet.api(agent, "GET", "/v1/services")) as unknown[];
    await eventually("all services", 20_000, services, ({ length }) => length === 2 * agents.size);
  }
});

afterAll(async () => {
  await fleet[Symbol.asyncDispose]();
  echo.close();
});

describe.each(COMBINATIONS)("an agent on $loop with $threads data threads", (combination) => {
  const agent = () => agents.get(combination.name) as AgentProcess;

  it("runs as it was told", async () => {
    expect(await fleet.api(agent(), "GET", "/v1/status")).toMatchObject({
      dataLoop: { loop: combination.loop },
      tlsLoop: { loop: combination.loop, problem: "" },
      dataThreads: { running: combination.threads },
    });
  });

  it.each(NAMES)("carries HTTP/1.1, HTTP/2 and TCP to %s", async (target) => {
    const [host, port] = agent().proxy.split(":");
    const authority = `${target}.mesh`;
    const post = { host, port, method: "POST", path: `http://${authority}/`, body: BODY };
    const answer = await request({ ...post, headers: { host: authority } });
    expect([answer.status, answer.text === BODY]).toEqual([200, true]);

    const session = http2.connect(`http://${agent().proxy}`);
    const call = session.request({ ":method": "POST", ":authority": authority }).end(BODY);
    expect((await text(call)) === BODY).toBe(true);
    session.close();

    const forward = { service: `tcp/${target}`, listen: "127.0.0.1:0" };
    const { listen } = (await fleet.api(agent(), "PUT", "/v1/forwards", forward)) as typeof forward;
    const socket = net.connect(Number(listen.split(":")[1]), "127.0.0.1").end(BODY);
    expect((await text(socket)) === BODY).toBe(true);
  });
});
