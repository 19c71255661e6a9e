/**
 * Real sockets from end to end: listeners, the data path, which routes mesh services to the targets of
 * a test and everything else outside the mesh, and raw clients that record the responses.
 */
import http from "node:http";
import net from "node:net";
import type { PoolLimits } from "../../../core/inbound/http1-pool.ts";
import type { OutboundRequest } from "../../../core/router/front.ts";
import type { ServiceKey, ServiceProtocol } from "../../../core/types.ts";
import type { UpstreamTarget } from "../../../transport/http/dial.ts";
import {
  createHttpListener,
  createTcpListener,
  type HttpListenerOptions,
  type Listener,
  type ListenerEvent,
  type ReplaceableListener,
} from "../../../transport/http/listener.ts";

import { LocalPath } from "./local-path.ts";

export class Rig {
  readonly targets = new Map<string, UpstreamTarget>();
  readonly protocols = new Map<string, ServiceProtocol>();
  readonly ports = [1, 80, 443, 5432, 8080];
  readonly path: LocalPath;
  readonly events: ListenerEvent[] = [];
  readonly #cleanups: (() => Promise<void> | void)[] = [];

  constructor(limits: Partial<PoolLimits> = {}) {
    this.path = new LocalPath(this, limits);
    this.#cleanups.push(() => this.path.close());
  }

  get seen(): readonly OutboundRequest[] {
    return this.path.seen;
  }

  get canceled(): readonly { readonly short: string }[] {
    const canceled = this.path.records.filter(({ outcome }) => outcome === "canceled");
    return canceled.map(({ error }) => ({ short: error ?? "" }));
  }

  /** Connections to targets. */
  connections() {
    return this.path.snapshot();
  }

  async listen(options: Partial<HttpListenerOptions> = {}): Promise<ReplaceableListener> {
    const listener = await createHttpListener({
      host: "127.0.0.1",
      port: 0,
      mode: { kind: "proxy" },
      requests: this.path.requests,
      name: "proxy",
      protocolOf: (service) => this.protocols.get(service),
      report: (event) => this.events.push(event),
      isOwn: (socket) => this.path.owns(socket),
      ...options,
    });
    this.#cleanups.push(() => listener.close());
    return listener;
  }

  async forward(service: string): Promise<Listener> {
    const listener = await createTcpListener({
      host: "127.0.0.1",
      port: 0,
      mode: { kind: "service", service: service as ServiceKey, port: 5432 },
      requests: this.path.requests,
      name: "forward",
      report: (event) => this.events.push(event),
      isOwn: (socket) => this.path.owns(socket),
    });
    this.#cleanups.push(() => listener.close());
    return listener;
  }

  /** A node:http server as the service "default/NAME". */
  async serve(name: string, handler: http.RequestListener): Promise<http.Server> {
    const server = http.createServer(handler);
    await this.#start(name, server, "http");
    this.#cleanups.push(() => server.closeAllConnections());
    return server;
  }

  /** A raw server as the service "default/NAME". */
  async serveRaw(
    name: string,
    onSocket: (socket: net.Socket) => void,
    protocol: ServiceProtocol = "http",
  ): Promise<net.Server> {
    const sockets = new Set<net.Socket>();
    const server = net.createServer({ allowHalfOpen: true }, (socket) => {
      sockets.add(socket);
      socket.on("error", () => {});
      socket.on("close", () => sockets.delete(socket));
      onSocket(socket);
    });
    await this.#start(name, server, protocol);
    this.#cleanups.push(() => {
      for (const socket of sockets) socket.destroy();
    });
    return server;
  }

  async #start(name: string, server: net.Server, protocol: ServiceProtocol): Promise<void> {
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    this.targets.set(`default/${name}`, { host: "127.0.0.1", port: portOf(server) });
    this.protocols.set(`default/${name}`, protocol);
    this.#cleanups.push(() => {
      server.close();
    });
  }

  async close(): Promise<void> {
    for (const cleanup of this.#cleanups.reverse()) await cleanup();
  }
}

export function portOf(server: net.Server): number {
  return (server.address() as net.AddressInfo).port;
}

/** A client that sends bytes and records everything that it receives. */
export class RawClient {
  readonly socket: net.Socket;
  received = "";
  hasEnded = false;
  isClosed = false;
  error: NodeJS.ErrnoException | undefined;
  #waiters: (() => void)[] = [];

  constructor(port: number) {
    this.socket = net.connect({ port, host: "127.0.0.1", allowHalfOpen: true });
    this.socket.setEncoding("latin1");
    this.socket.on("data", (text) => {
      this.received += text;
      this.#wake();
    });
    this.socket.on("end", () => {
      this.hasEnded = true;
      this.#wake();
    });
    this.socket.on("error", (error) => {
      this.error = error;
    });
    this.socket.on("close", () => {
      this.isClosed = true;
      this.#wake();
    });
  }

  send(text: string): this {
    this.socket.write(text, "latin1");
    return this;
  }

  async until(condition: (client: this) => boolean): Promise<string> {
    while (!condition(this)) {
      if (this.isClosed)
        throw new Error(`closed before that; got ${JSON.stringify(this.received)}`);
      await new Promise<void>((resolve) => this.#waiters.push(resolve));
    }
    return this.received;
  }

  untilText(text: string): Promise<string> {
    return this.until((client) => client.received.includes(text));
  }

  /** Everything until the other side ends or breaks the connection. */
  untilEnd(): Promise<string> {
    return this.until((client) => client.hasEnded || client.isClosed);
  }

  #wake(): void {
    for (const waiter of this.#waiters.splice(0)) waiter();
  }
}
