/**
 * Runs in a pod, knows nothing of the mesh, and never retries. Port 7777 takes a list of probes:
 *
 *   /look    answers with what each has seen; connections stay open between lists
 *   /start   repeats them in the background
 *   /stop    ends that, and answers with how often each has seen what
 *   /forget  closes all connections
 */
import { once } from "node:events";
import { Agent, createServer, get, type IncomingMessage } from "node:http";
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect as connectHttp2,
} from "node:http2";
import { connect, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import { json, text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";

export interface Probe {
  readonly kind: keyof typeof KINDS;
  readonly host: string;
  readonly port: number;
}

const CONNECT_MS_MAX = 8_000;
const ANSWER_MS_MAX = 30_000;
const PAUSE_MS = 40;
/** An empty message of gRPC. */
const MESSAGE = "\0\0\0\0\0";

const agents = new Map<string, Agent>();
const sessions = new Map<string, ClientHttp2Session>();
const streams = new Map<string, { readonly stream: Duplex; readonly ending: Promise<string> }>();
const keyOf = ({ kind, host, port }: Probe) => `${kind} ${host} ${port}`;

function dial({ host, port }: Probe): Socket {
  const socket = connect({ host, port, autoSelectFamily: false });
  const giveUp = () => socket.connecting && socket.destroy(new Error("ETIMEDOUT"));
  setTimeout(giveUp, CONNECT_MS_MAX).unref();
  return socket;
}

function problemOf(error: NodeJS.ErrnoException): string {
  return error.cause instanceof Error ? problemOf(error.cause) : (error.code ?? error.message);
}

function agentFor(probe: Probe, keepAlive: boolean): Agent {
  return Object.assign(new Agent({ keepAlive, maxSockets: 1 }), {
    createConnection: () => dial(probe),
  });
}

async function request({ host, port }: Probe, agent: Agent): Promise<string> {
  const [response] = (await once(get({ host, port, agent }), "response")) as [IncomingMessage];
  const body = await text(response);
  return response.statusCode === 200 ? body : `status ${response.statusCode}`;
}

function openSession(probe: Probe): ClientHttp2Session {
  const options = { createConnection: () => dial(probe) };
  return connectHttp2(`http://${probe.host}:${probe.port}`, options).on("error", () => {});
}

async function requestOn(session: ClientHttp2Session): Promise<string> {
  let status = 0;
  const stream = session.request({ ":path": "/" });
  const body = await text(stream.on("response", (head) => (status = head[":status"] ?? 0)));
  return status === 200 ? body : `status ${status}`;
}

/** As a channel of gRPC does, it dials again once its connection has ended. */
function keptSession(probe: Probe): ClientHttp2Session {
  const known = sessions.get(keyOf(probe));
  const session =
    known === undefined || known.closed || known.destroyed ? openSession(probe) : known;
  sessions.set(keyOf(probe), session);
  return session;
}

function endingOfSocket(socket: Socket): Promise<string> {
  return new Promise((resolve) => {
    socket.on("end", () => resolve("ended")).on("error", (error) => resolve(problemOf(error)));
  });
}

/** The libraries of gRPC report a call that has lost its connection as UNAVAILABLE. */
function endingOfCall(stream: ClientHttp2Stream): Promise<string> {
  return new Promise((resolve) => {
    let hasBegun = false;
    stream.on("response", (head) => {
      hasBegun = true;
      if (head["grpc-status"] !== undefined) resolve(`grpc-status ${head["grpc-status"]}`);
    });
    stream.on("trailers", (trailers) => resolve(`grpc-status ${trailers["grpc-status"]}`));
    stream.on("error", (error) => resolve(hasBegun ? "grpc-status 14" : problemOf(error)));
    stream.on("close", () => resolve("grpc-status 14"));
  });
}

function openCall(probe: Probe) {
  const session = openSession(probe);
  const head = { ":method": "POST", ":path": "/a.B/C", "content-type": "application/grpc" };
  const stream = session.request({ ...head, te: "trailers" }).on("close", () => session.close());
  stream.write(MESSAGE);
  return { stream, ending: endingOfCall(stream) };
}

function openSocket(probe: Probe) {
  const stream = dial(probe);
  return { stream, ending: endingOfSocket(stream) };
}

/** A stream that has ended says how, and the next probe opens another. */
async function converse(probe: Probe, open: typeof openCall | typeof openSocket): Promise<string> {
  const known = streams.get(keyOf(probe));
  const { stream, ending } = known ?? open(probe);
  streams.set(keyOf(probe), { stream, ending });
  if (known?.stream.writable === true) stream.write(MESSAGE);
  const data = new Promise<Buffer>((resolve) => stream.once("data", resolve));
  const answer = await Promise.race([ending, data]);
  if (typeof answer === "string") {
    streams.delete(keyOf(probe));
    stream.destroy();
  }
  return `${answer}`;
}

const KINDS = {
  http: (probe: Probe) => request(probe, agentFor(probe, false)),
  "keep-alive": (probe: Probe) => {
    const agent = agents.get(keyOf(probe)) ?? agentFor(probe, true);
    agents.set(keyOf(probe), agent);
    return request(probe, agent);
  },
  http2: (probe: Probe) => {
    const session = openSession(probe);
    return requestOn(session).finally(() => session.close());
  },
  "kept http2": (probe: Probe) => requestOn(keptSession(probe)),
  grpc: (probe: Probe) => converse(probe, openCall),
  /** The answer is what the server says after the client has closed its half. */
  tcp: async (probe: Probe) => {
    const socket = dial(probe);
    await once(socket, "readable");
    const [, last] = (await text(socket.end())).split("\n");
    return last || "ended";
  },
  "kept tcp": (probe: Probe) => converse(probe, openSocket),
};

function look(probe: Probe): Promise<string> {
  const late = delay(ANSWER_MS_MAX, "silent", { ref: false });
  return Promise.race([KINDS[probe.kind](probe).catch(problemOf), late]);
}

let isRepeating = false;
let tallies: Promise<Record<string, number>>[] = [];

async function repeat(probe: Probe): Promise<Record<string, number>> {
  const tally: Record<string, number> = {};
  while (isRepeating) {
    const answer = await look(probe);
    tally[answer] = (tally[answer] ?? 0) + 1;
    await delay(PAUSE_MS);
  }
  return tally;
}

function forget(): void {
  for (const each of [...agents.values(), ...sessions.values()]) each.destroy();
  for (const { stream } of streams.values()) stream.destroy();
  for (const known of [agents, sessions, streams]) known.clear();
}

async function obey(command: string | undefined, probes: readonly Probe[]): Promise<unknown[]> {
  if (command === "/look") return Promise.all(probes.map(look));
  isRepeating = command === "/start";
  if (command === "/stop") return Promise.all(tallies);
  if (command === "/start") tallies = probes.map(repeat);
  else forget();
  return [];
}

createServer(async (incoming, response) => {
  const probes = (await json(incoming)) as Probe[];
  response.end(JSON.stringify(await obey(incoming.url, probes)));
}).listen(7777, "127.0.0.1");

// Beside a server, it stays for as long as that does, so that their pod remains ready.
process.on("SIGTERM", () => {
  const socket = connect(7000, "127.0.0.1").resume();
  socket.on("error", () => {}).on("close", () => process.exit());
});
