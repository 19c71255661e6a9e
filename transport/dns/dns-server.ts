/**
 * Receives DNS queries over UDP and TCP on one port and responds with the result of `answer`.
 * Serves only clients on this host, so that it cannot be abused for amplification attacks.
 */
import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import { createServer, isIPv6, type Server, type Socket } from "node:net";
import type { DnsTransport } from "../../core/dns/message.ts";
import { GrapevineError } from "../../core/errors.ts";
import { formatHostPort, type HostPort, isLoopback } from "../addresses.ts";
import { readMessages, writeMessage } from "./message-stream.ts";

/** UDP queries in flight; further ones are dropped, and clients retry. */
const DNS_QUERIES_MAX = 1_024;
/** TCP connections; further ones are closed immediately. */
const DNS_CONNECTIONS_MAX = 256;
const DNS_IDLE_MS_MAX = 10_000;
/** Attempts to find a port that is free for both protocols when port 0 was given. */
const PORT_TRIES = 10;

/** Undefined: no response is sent. */
export type AnswerDns = (
  message: Uint8Array,
  transport: DnsTransport,
) => Promise<Uint8Array | undefined>;

export class DnsServer {
  readonly #isLocalAddress: (address: string) => boolean;
  readonly #udp: UdpSocket;
  readonly #tcp: Server;
  readonly #host: string;
  readonly #port: number;
  readonly #answer: AnswerDns;
  readonly #connections = new Set<Socket>();
  #queries = 0;
  #isClosed = false;

  private constructor(
    udp: UdpSocket,
    tcp: Server,
    host: string,
    port: number,
    answer: AnswerDns,
    isLocal: (address: string) => boolean,
  ) {
    this.#isLocalAddress = isLocal;
    this.#udp = udp;
    this.#tcp = tcp;
    this.#host = host;
    this.#port = port;
    this.#answer = answer;
    udp.on("message", (message, { address, port: from }) => {
      if (this.#isServed(address)) void this.#onDatagram(message, from, address);
    });
    // Errors concern single clients; the port stays open.
    udp.on("error", () => undefined);
    tcp.on("connection", (socket) => this.#onConnection(socket));
    tcp.on("error", () => undefined);
  }

  /** Rejects with `address_in_use` or `invalid_argument`. */
  static async open(
    host: string,
    port: number,
    answer: AnswerDns,
    isLocal = isLoopback,
  ): Promise<DnsServer> {
    for (let tries = 1; ; tries += 1) {
      const tcp = await listenTcp(host, port);
      const { port: bound } = tcp.address() as { port: number };
      try {
        return new DnsServer(await bindUdp(host, bound), tcp, host, bound, answer, isLocal);
      } catch (error) {
        tcp.close();
        if (port !== 0 || tries === PORT_TRIES) throw error;
      }
    }
  }

  /** Serves sockets that are bound to loopback already, whatever address their clients have. */
  static inherit(tcp: number, udp: number, { host, port }: HostPort, answer: AnswerDns): DnsServer {
    const datagrams = createSocket(isIPv6(host) ? "udp6" : "udp4");
    const streams = createServer({ noDelay: true });
    const server = new DnsServer(datagrams, streams, host, port, answer, () => true);
    datagrams.bind({ fd: udp, exclusive: true });
    streams.listen({ fd: tcp });
    return server;
  }

  /** HOST:PORT with the actual port. */
  get address(): string {
    return formatHostPort(this.#host, this.#port);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const socket of this.#connections) socket.destroy();
    await Promise.all([
      new Promise<void>((resolve) => this.#udp.close(() => resolve())),
      new Promise<void>((resolve) => this.#tcp.close(() => resolve())),
    ]);
  }

  /** Clients on this host have a loopback address, or the one that the server is bound to. */
  #isServed(address: string): boolean {
    const plain = address.replace(/^::ffff:/, "");
    return this.#isLocalAddress(plain) || plain === this.#host;
  }

  async #onDatagram(message: Uint8Array, port: number, address: string): Promise<void> {
    if (this.#queries >= DNS_QUERIES_MAX) return;
    this.#queries += 1;
    try {
      const answer = await this.#answer(message, "udp");
      if (answer === undefined || this.#isClosed) return;
      this.#udp.send(answer, port, address, () => undefined);
    } finally {
      this.#queries -= 1;
    }
  }

  #onConnection(socket: Socket): void {
    socket.on("error", () => undefined);
    const isFull = this.#connections.size >= DNS_CONNECTIONS_MAX;
    if (isFull || !this.#isServed(socket.remoteAddress ?? "")) {
      socket.destroy();
      return;
    }
    this.#connections.add(socket);
    socket.on("close", () => this.#connections.delete(socket));
    socket.setTimeout(DNS_IDLE_MS_MAX, () => socket.destroy());
    void this.#serve(socket);
  }

  /** One query at a time, so that a client which does not read its responses is not read either. */
  async #serve(socket: Socket): Promise<void> {
    try {
      for await (const message of readMessages(socket)) {
        const answer = await this.#answer(message, "tcp");
        if (answer !== undefined) await writeMessage(socket, answer);
      }
    } catch {
      // The client has reset the connection.
    }
    socket.destroy();
  }
}

function listenTcp(host: string, port: number): Promise<Server> {
  const server = createServer({ noDelay: true });
  return once(server.listen({ host, port, exclusive: true }), "listening").then(
    () => server,
    (cause) => Promise.reject(cannotListen(host, port, cause)),
  );
}

function bindUdp(host: string, port: number): Promise<UdpSocket> {
  const socket = createSocket(isIPv6(host) ? "udp6" : "udp4");
  return new Promise((resolve, reject) => {
    socket.once("error", (cause) => {
      socket.close();
      reject(cannotListen(host, port, cause));
    });
    socket.bind({ address: host, port, exclusive: true }, () => {
      socket.removeAllListeners("error");
      resolve(socket);
    });
  });
}

function cannotListen(host: string, port: number, cause: NodeJS.ErrnoException): GrapevineError {
  const code = cause.code === "EADDRINUSE" ? "address_in_use" : "invalid_argument";
  const message = `cannot listen on ${formatHostPort(host, port)}: ${cause.message}`;
  return new GrapevineError(code, message, { cause });
}
