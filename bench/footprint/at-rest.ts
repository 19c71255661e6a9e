/** The resident memory of packaged agents that have nothing to do, without and with idle client connections. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { type AgentProcess, Fleet } from "../../test/integration/fleet.ts";
import { privateBytes, residentBytes } from "../harness/processes.ts";

const CONNECTIONS = 10_000;
const STARTED_MS = 30_000;
/** V8 returns the garbage of the start to the system after about 100 s. */
const RESTED_MS = 120_000;
const SETTLE_MS = 5_000;

export type Add = (name: string, unit: string, value: number) => void;

export async function measureRest(add: Add): Promise<void> {
  await using fleet = new Fleet();
  const port = await fleet.server((_request, response) => response.end("ok"));
  const agents = new Map<string, AgentProcess>();
  for (const threads of ["0", "1"]) {
    const args = ["--data-threads", threads, "--cluster", `threads${threads}`];
    const agent = await fleet.agent(`threads${threads}`, { args });
    await fleet.api(agent, "PUT", "/v1/services/default/near/_", { ports: [{ port }] });
    agents.set(threads === "0" ? "no data thread" : "one data thread", agent);
  }
  await delay(STARTED_MS);
  for (const [name, { pid }] of agents)
    add(`${name}: after 30 s`, "MB", residentBytes([pid]) / 1e6);
  await delay(RESTED_MS - STARTED_MS);
  for (const [name, agent] of agents) {
    const atRest = residentBytes([agent.pid]);
    add(`${name}: after 2 min`, "MB", atRest / 1e6);
    add(`${name}: private part of that`, "MB", privateBytes(agent.pid) / 1e6);
    const addGrowth = async (what: string) => {
      await delay(SETTLE_MS);
      add(`${name}: ${what}`, "MB", (residentBytes([agent.pid]) - atRest) / 1e6);
    };
    const sockets: Socket[] = [];
    for (let at = 0; at < CONNECTIONS; at += 1) sockets.push(await open(agent));
    await addGrowth(`more for ${CONNECTIONS} idle connections`);
    for (const socket of sockets) await request(socket);
    await addGrowth("the same after a request on each");
    for (const socket of sockets) socket.resetAndDestroy();
  }
}

export async function open({ proxy }: AgentProcess): Promise<Socket> {
  const [host, port] = proxy.split(":");
  const socket = connect({ host, port: Number(port) });
  await once(socket, "connect");
  return socket;
}

export async function request(socket: Socket): Promise<Socket> {
  socket.write("GET / HTTP/1.1\r\nhost: near.mesh\r\n\r\n");
  const [response] = await once(socket, "data");
  if (!String(response).startsWith("HTTP/1.1 200 ")) throw new Error(`a request got ${response}`);
  return socket;
}
