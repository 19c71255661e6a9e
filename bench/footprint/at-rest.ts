/** The resident memory of packaged agents that have nothing to do, without and with idle client connections. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { type AgentProcess, Fleet } from "../../test/support/fleet.ts";
import { privateBytes, residentBytes } from "../harness/processes.ts";

const CONNECTIONS = 10_000;
const STARTED_MS = 30_000;
/** V8 returns the garbage of the start to the system after about 100 s. */
const RESTED_MS = 120_000;
/** Until the thread that writes the state has ended. */
const SETTLE_MS = 11_000;

export type Add = (name: string, unit: string, value: number) => void;

export async function measureRest(dataThreads: number, add: Add): Promise<void> {
  await using fleet = new Fleet();
  const port = await fleet.server((_request, response) => response.end("ok"));
  const start = async (name: string) => {
    const agent = await fleet.agent(name, {
      args: ["--data-threads", `${dataThreads}`, "--cluster", name],
    });
    await fleet.api(agent, "PUT", "/v1/services/default/near/_", { ports: [{ port }] });
    return agent;
  };
  const note = (what: string, bytes: number) =>
    add(`--data-threads ${dataThreads}: ${what}`, "MB", bytes / 1e6);
  const idle = await start("idle");
  await delay(STARTED_MS);
  note("after 30 s", residentBytes([idle.pid]));
  await delay(RESTED_MS - STARTED_MS);
  note("after 2 min", residentBytes([idle.pid]));
  note("private part of that", privateBytes(idle.pid));
  note(`${CONNECTIONS} silent connections add`, await growth(idle, () => open(idle)));
  // Traffic takes memory for compiled code, records and garbage, however few connections carry it.
  const busy = await start("busy");
  const socket = await open(busy);
  for (let at = 0; at < 2 * CONNECTIONS; at += 1) await request(socket);
  socket.destroy();
  await delay(SETTLE_MS);
  note(`after ${2 * CONNECTIONS} requests on one connection`, residentBytes([busy.pid]));
  note(
    `${CONNECTIONS} used connections add`,
    await growth(busy, async () => await request(await open(busy))),
  );
}

async function growth({ pid }: AgentProcess, connection: () => Promise<Socket>): Promise<number> {
  const before = residentBytes([pid]);
  const sockets: Socket[] = [];
  for (let at = 0; at < CONNECTIONS; at += 1) sockets.push(await connection());
  await delay(SETTLE_MS);
  const grown = residentBytes([pid]) - before;
  for (const socket of sockets) socket.resetAndDestroy();
  return grown;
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
