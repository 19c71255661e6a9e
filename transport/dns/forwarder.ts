/**
 * Forwards queries for names outside the mesh to other servers and returns their responses, both
 * unchanged except for the id. Each query has its own socket and a random id, so that a forged response
 * must guess both. Nothing is cached: the servers do that.
 */
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { isIPv6, Socket } from "node:net";
import type { DnsTransport } from "../../core/dns/message.ts";
import type { HostPort } from "../addresses.ts";
import { readMessages, writeMessage } from "./message-stream.ts";

/** Queries in flight, each with a socket; further ones fail. */
const FORWARDED_QUERIES_MAX = 512;
/** Per server; clients usually give up after 5 s. */
const SERVER_TIMEOUT_MS = 2_000;
const SERVERS_ASKED_MAX = 3;
/** Node would otherwise read a given socket before it is connected. */
const UNREAD = { manualStart: true };
const HEADER_BYTES = 12;
/** SERVFAIL, NOTIMP and REFUSED: another server may know better. */
const INCONCLUSIVE: ReadonlySet<number> = new Set([2, 4, 5]);

/** Yields the descriptor of an unconnected socket, such as one in another network namespace. */
export type OpenSocket = (transport: DnsTransport, isIPv6: boolean) => Promise<number>;

export class Forwarder {
  readonly #openSocket: OpenSocket | undefined;
  readonly #servers: () => readonly HostPort[];
  readonly #timeoutMs: number;
  #inFlight = 0;
  /** The server that answered last goes first, so that a dead one costs its timeout only once. */
  #preferred = "";

  constructor(
    servers: () => readonly HostPort[],
    timeoutMs = SERVER_TIMEOUT_MS,
    openSocket?: OpenSocket,
  ) {
    this.#openSocket = openSocket;
    this.#servers = servers;
    this.#timeoutMs = timeoutMs;
  }

  /** Undefined if no server responds. */
  async ask(query: Uint8Array, transport: DnsTransport): Promise<Uint8Array | undefined> {
    if (this.#inFlight >= FORWARDED_QUERIES_MAX) return undefined;
    this.#inFlight += 1;
    try {
      return await this.#askEach(query, transport);
    } finally {
      this.#inFlight -= 1;
    }
  }

  async #askEach(query: Uint8Array, transport: DnsTransport): Promise<Uint8Array | undefined> {
    let inconclusive: Uint8Array | undefined;
    const askOne = transport === "udp" ? askUdp : askTcp;
    for (const server of this.#inOrder()) {
      const fd = await this.#openSocket?.(transport, isIPv6(server.host));
      const answer = await askOne(query, server, this.#timeoutMs, fd);
      if (answer === undefined) continue;
      if (!INCONCLUSIVE.has((answer[3] as number) & 15)) {
        this.#preferred = keyOf(server);
        return answer;
      }
      inconclusive = answer;
    }
    return inconclusive;
  }

  #inOrder(): readonly HostPort[] {
    const servers = this.#servers();
    const preferred = servers.filter((server) => keyOf(server) === this.#preferred);
    const others = servers.filter((server) => keyOf(server) !== this.#preferred);
    return [...preferred, ...others].slice(0, SERVERS_ASKED_MAX);
  }
}

function keyOf({ host, port }: HostPort): string {
  return `${host} ${port}`;
}

/** The query with a random id, and the function that restores the client's id in the response. */
function withRandomId(query: Uint8Array) {
  const asked = Uint8Array.from(query);
  const id = randomInt(2 ** 16);
  asked[0] = id >> 8;
  asked[1] = id & 255;
  const readResponse = (message: Uint8Array): Uint8Array | undefined => {
    const isResponse = message.length >= HEADER_BYTES && (message[2] as number) >= 0x80;
    if (!isResponse || message[0] !== asked[0] || message[1] !== asked[1]) return undefined;
    const answer = Uint8Array.from(message);
    answer.set(query.subarray(0, 2));
    return answer;
  };
  return { asked, readResponse };
}

function askUdp(
  query: Uint8Array,
  { host, port }: HostPort,
  timeoutMs: number,
  fd: number | undefined,
): Promise<Uint8Array | undefined> {
  const { asked, readResponse } = withRandomId(query);
  return new Promise((resolve) => {
    const socket = createSocket(isIPv6(host) ? "udp6" : "udp4");
    const end = (answer: Uint8Array | undefined) => {
      clearTimeout(timer);
      socket.removeAllListeners();
      socket.on("error", () => undefined);
      socket.close();
      resolve(answer);
    };
    const timer = setTimeout(() => end(undefined), timeoutMs);
    socket.on("error", () => end(undefined));
    socket.on("message", (message) => {
      const answer = readResponse(message);
      if (answer !== undefined) end(answer);
    });
    // A connected socket receives only from this server, and fails immediately if the port is
    // closed.
    socket.once("connect", () => socket.send(asked, () => undefined));
    if (fd !== undefined) socket.bind({ fd, exclusive: true });
    socket.connect(port, host);
  });
}

async function askTcp(
  query: Uint8Array,
  { host, port }: HostPort,
  timeoutMs: number,
  fd: number | undefined,
): Promise<Uint8Array | undefined> {
  const { asked, readResponse } = withRandomId(query);
  const socket = new Socket(fd === undefined ? {} : { fd, ...UNREAD }).connect({ host, port });
  const timer = setTimeout(() => socket.destroy(), timeoutMs);
  socket.on("error", () => undefined);
  try {
    void writeMessage(socket, asked);
    for await (const message of readMessages(socket)) {
      const answer = readResponse(message);
      if (answer !== undefined) return answer;
    }
  } catch {
    // Refused, reset or timed out: the next server is asked.
  } finally {
    clearTimeout(timer);
    socket.destroy();
  }
  return undefined;
}
