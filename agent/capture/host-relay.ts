/**
 * Passes on the connections to those ports of an XBackend's host that nothing declares. It looks the name up and dials
 * from inside the container, so they reach what they would without the mesh, and gain none of the host's access.
 */
import { once } from "node:events";
import { createServer, isIPv6, type Server, Socket } from "node:net";
import {
  type AddressType,
  type DnsTransport,
  readAddresses,
  writeAddressQuery,
} from "../../core/dns/message.ts";
import { originalDestination } from "../../transport/capture/original-destination.ts";
import type { ParentLink } from "../../transport/capture/parent-link.ts";
import { resetSocket } from "../../transport/reset-socket.ts";
import type { CapturedHosts } from "./captured-hosts.ts";

export interface HostRelayOptions {
  readonly parent: Pick<ParentLink, "ask">;
  readonly path: string;
  readonly hosts: Pick<CapturedHosts, "hostAt">;
  /** Asks the container's own DNS servers. */
  readonly ask: (query: Uint8Array, transport: DnsTransport) => Promise<Uint8Array | undefined>;
}

const CONNECTIONS_MAX = 10_000;
/** For each address of the name. */
const CONNECT_TIMEOUT_MS = 10_000;
const STREAM = { allowHalfOpen: true, noDelay: true, keepAlive: true };
/** Node would otherwise read a given socket before it is connected. */
const UNREAD = { manualStart: true };

export class HostRelay {
  readonly #options: HostRelayOptions;
  readonly #servers: Server[] = [];
  readonly #clients = new Set<Socket>();

  constructor(options: HostRelayOptions) {
    this.#options = options;
  }

  async open(): Promise<void> {
    const { parent, path } = this.#options;
    for (const [index, fd] of (await parent.ask({ kind: "relay", path })).entries()) {
      const server = createServer(STREAM, (client) => void this.#serve(client, index === 1));
      server.maxConnections = CONNECTIONS_MAX;
      // Errors concern single clients; the port stays open.
      this.#servers.push(server.on("error", () => {}).listen({ fd }));
    }
  }

  /** Aborts open connections. */
  close(): void {
    for (const server of this.#servers.splice(0)) server.close();
    for (const client of this.#clients) resetSocket(client);
  }

  async #serve(client: Socket, isSix: boolean): Promise<void> {
    this.#clients.add(client);
    client.on("error", () => {}).on("close", () => this.#clients.delete(client));
    const dialled = originalDestination(client, isSix);
    const host = dialled && this.#options.hosts.hostAt(dialled.host);
    const connecting = dialled && host ? this.#connect(host, dialled.port, client) : undefined;
    const server = await connecting?.catch(() => undefined);
    if (server === undefined) resetSocket(client);
    else if (client.destroyed) resetSocket(server);
    else {
      forward(client, server);
      forward(server, client);
    }
  }

  async #connect(name: string, port: number, client: Socket): Promise<Socket | undefined> {
    const { parent, path } = this.#options;
    for (const type of ["A", "AAAA"] as const) {
      for (const host of await this.#lookUp(name, type)) {
        if (client.destroyed) return undefined;
        const kind = { isTcp: true, isIPv6: isIPv6(host) };
        const [fd = -1] = await parent.ask({ kind: "forwarder", path, ...kind });
        const server = new Socket({ fd, ...STREAM, ...UNREAD }).on("error", () => {});
        try {
          const signal = AbortSignal.timeout(CONNECT_TIMEOUT_MS);
          await once(server.connect({ host, port }), "connect", { signal });
          return server;
        } catch {
          server.destroy();
        }
      }
    }
    return undefined;
  }

  async #lookUp(name: string, type: AddressType): Promise<readonly string[]> {
    for (const transport of ["udp", "tcp"] as const) {
      const response = await this.#options.ask(writeAddressQuery(name, type), transport);
      const addresses = response === undefined ? [] : readAddresses(response, type);
      if (addresses !== "truncated") return addresses;
    }
    return [];
  }
}

/** An end is passed on as an end, and a failure as a reset. */
function forward(from: Socket, to: Socket): void {
  from.pipe(to);
  from.on("close", (hasFailed) => {
    if (hasFailed || !from.readableEnded) resetSocket(to);
    else to.destroySoon();
  });
}
