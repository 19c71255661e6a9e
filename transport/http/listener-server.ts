/**
 * What all listeners for applications have in common. A listener limits the number of its connections, enforces their
 * deadlines with a single timer, and lets them finish when it drains.
 */
import net from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { LinkedList } from "../../core/collections/linked-list.ts";
import { GrapevineError } from "../../core/errors.ts";
import { encodeFailure } from "../../core/http/failure.ts";
import {
  type ClientContext,
  CONNECTION_LIMITS,
  type ConnectionLimits,
  type ListenedConnection,
} from "../../core/outbound/client-context.ts";
import type { FixedMode, ListenerMode } from "../../core/outbound/destination.ts";
import type { Requests } from "../../core/router/requests.ts";
import { formatHostPort } from "../addresses.ts";
import { isLastResort } from "../descriptors.ts";
import { Acceptor, SERVER_OPTIONS } from "../loop/acceptor.ts";
import { type AcceptedSocket, asSocket } from "../loop/bare-socket.ts";
import { flushAtTurnEnd } from "../loop/turn-end.ts";
import { resetSocket } from "../reset-socket.ts";
import { clientName } from "./connection-context.ts";
import { acceptLast } from "./last-connections.ts";
import { trustedProxies } from "./trusted-proxies.ts";
import type { WildcardPorts } from "./wildcard-ports.ts";

export type ListenerEvent =
  | {
      readonly kind: "client_fault";
      readonly listener: string;
      readonly remote: string;
      readonly code: string;
      readonly message: string;
    }
  | { readonly kind: "over_capacity"; readonly listener: string; readonly remote: string }
  | { readonly kind: "loop"; readonly listener: string; readonly remote: string }
  | { readonly kind: "listener_failed"; readonly listener: string; readonly message: string };

export interface ListenerLimits extends ConnectionLimits {
  /** Open connections besides idle streams; further ones get a 503 (HTTP) or a reset (TCP). */
  readonly connectionsMax: number;
}

export const LISTENER_LIMITS: ListenerLimits = { ...CONNECTION_LIMITS, connectionsMax: 10_000 };

export interface ListenerOptions {
  /** How long `drain` leaves idle connections open, unless `retire` has warned their clients. */
  readonly noticeMs?: number;
  readonly host: string;
  /** 0 selects a free port. */
  readonly port: number;
  /** A listening socket from the service manager, which keeps it open while the agent restarts. */
  readonly descriptor?: number | undefined;
  /** Whether other threads listen at the same address. */
  readonly isShared?: boolean;
  /** Has listened at this address until now. Its port stays open, and it only has to drain. */
  readonly predecessor?: ReplaceableListener | undefined;
  /** Take the connections to their addresses from this listener, which is on all addresses. */
  readonly guests?: WildcardPorts | undefined;
  /** Binds nothing, and is one of these guests. */
  readonly guestOf?: WildcardPorts | undefined;
  readonly requests: Requests;
  /** For records: "proxy", "forward:127.0.0.1:9000". */
  readonly name: string;
  /** Default LISTENER_LIMITS. */
  readonly limits?: Partial<ListenerLimits>;
  readonly report: (event: ListenerEvent) => void;
  /** Connections that arrive before it resolves are held until then. By default, none are. */
  readonly opened?: Promise<void>;
  /** Whether this process itself has opened the connection, which indicates a loop. */
  readonly isOwn?: (socket: AcceptedSocket) => boolean;
  /** Hosts whose web pages may use a listener for local programs: NAME, *.DOMAIN or *. */
  readonly allowedHosts?: readonly string[];
  /** What a host outside .mesh names in the mesh. By default, nothing. */
  readonly aliasOf?: ClientContext["aliasOf"];
  /** Networks whose forwarding fields are believed, as ADDRESS/BITS. */
  readonly trustedProxies?: readonly string[];
}

export interface CapturedCall {
  readonly mode: FixedMode;
  readonly isHttp: boolean;
  /** The address that was dialled leads there no more. Undefined if that cannot happen. */
  readonly isOver?: boolean;
}

export interface Listener {
  /** HOST:PORT with the actual port. */
  readonly address: string;
  readonly port: number;
  connections(): number;
  /** Keeps serving, but with "Connection: close", so that few connections are left at drain(). */
  retire(): void;
  /** Accepts the connections that are already waiting; resolves once the port is free. */
  stopListening(): Promise<void>;
  /** Stops listening, closes idle connections, and resolves when the last response is sent. */
  drain(): Promise<void>;
  /** Aborts the connections that are still open. */
  close(): Promise<void>;
}

export interface ReplaceableListener extends Listener {
  /** For its successor: stops accepting connections, but leaves the port open. */
  release(): ReleasedPort;
}

/** What a listener tells its connections besides its options. */
type ContextOptions = ListenerOptions & Partial<Pick<ClientContext, "protocolOf" | "userOf">>;

interface OpenConnection {
  readonly connection: ListenedConnection;
  readonly call: CapturedCall | undefined;
}

interface ReleasedPort {
  readonly server: net.Server;
  /** Connections that were accepted, but not served yet. */
  readonly held: readonly net.Socket[];
}

/** A request may be on its way on a connection that looks idle. */
const IN_TRANSIT_MS = 50;
const SWEEP_MS_MAX = 1_000;
const SWEEP_MS_MIN = 10;

export function listenFailure(host: string, port: number, cause: Error): GrapevineError {
  const isInUse = (cause as NodeJS.ErrnoException).code === "EADDRINUSE";
  const message = `cannot listen on ${host}:${port}: ${cause.message}`;
  return new GrapevineError(isInUse ? "address_in_use" : "invalid_argument", message, { cause });
}

export class ListenerServer implements ReplaceableListener {
  readonly #options: ListenerOptions;
  readonly #isHttp: boolean;
  readonly #limits: ListenerLimits;
  /** Creates a connection for the socket and adds it. */
  readonly #accepted: (socket: AcceptedSocket, listener: ListenerServer) => void;
  readonly #server: net.Server;
  readonly #acceptor: Acceptor;
  readonly #open = new LinkedList<OpenConnection>();
  #openCount = 0;
  /** Connections that arrived before `opened` has resolved, or while it stops listening. */
  readonly #held = new Set<net.Socket>();
  #isOpened: boolean;
  #context: ClientContext | undefined;
  #sweeper: NodeJS.Timeout | undefined;
  #isDraining = false;
  #isRetiring = false;
  #isStopping = false;
  #isReleased = false;
  #stopped: Promise<void> | undefined;
  /** Set for a guest. */
  #leave: (() => void) | undefined;
  #onEmpty: (() => void)[] = [];
  address = "";
  port = 0;

  constructor(
    options: ListenerOptions,
    isHttp: boolean,
    accepted: (socket: AcceptedSocket, listener: ListenerServer) => void,
  ) {
    this.#options = options;
    this.#isHttp = isHttp;
    this.#limits = { ...LISTENER_LIMITS, ...options.limits };
    this.#accepted = accepted;
    this.#isOpened = options.opened === undefined;
    void options.opened?.then(() => {
      this.#isOpened = true;
      this.#serveHeld();
    });
    const accept = (socket: AcceptedSocket) => this.#accept(socket);
    this.#server = net.createServer(SERVER_OPTIONS, accept);
    const isContended = options.descriptor !== undefined && options.isShared === true;
    this.#acceptor = new Acceptor(this.#server, isContended, accept);
  }

  async listen(host: string, port: number): Promise<ReplaceableListener> {
    const { descriptor, isShared: reusePort = false, predecessor } = this.#options;
    this.#leave = this.#options.guestOf?.add(host, port, (socket) => this.#accept(socket));
    if (this.#leave !== undefined) {
      this.port = port;
      this.address = `${host}:${port}`;
      return this;
    }
    const released = predecessor?.release();
    await new Promise<void>((resolve, reject) => {
      this.#server.once("error", (error) => reject(listenFailure(host, port, error)));
      const place = descriptor === undefined ? { host, port, reusePort } : { fd: descriptor };
      this.#server.listen(released?.server ?? place, resolve);
    });
    this.#server.removeAllListeners("error");
    // If there are no file descriptors left, for example, the listener continues without the
    // connection.
    this.#server.on("error", (error) => this.#report("listener_failed", error.message));
    const bound = this.#server.address() as net.AddressInfo;
    if (this.#options.descriptor !== undefined) this.#checkInherited(host, port, bound);
    this.port = bound.port;
    this.address = host.includes(":") ? `[${host}]:${bound.port}` : `${host}:${bound.port}`;
    for (const socket of released?.held ?? []) this.#accept(socket);
    return this;
  }

  connections(): number {
    return this.#openCount;
  }

  /** By default, all that are open. */
  connectionsOf(matches = (_call: CapturedCall | undefined) => true): ListenedConnection[] {
    return this.#open
      .list()
      .filter(({ call }) => matches(call))
      .map(({ connection }) => connection);
  }

  retire(): void {
    this.#isRetiring = true;
  }

  release(): ReleasedPort {
    this.#isReleased = true;
    this.#acceptor.stop();
    this.#stopped = Promise.resolve();
    const held = [...this.#held].filter((socket) => !socket.destroyed);
    this.#held.clear();
    return { server: this.#server, held };
  }

  stopListening(): Promise<void> {
    this.#stopped ??= this.#stopListening();
    return this.#stopped;
  }

  async drain(): Promise<void> {
    this.#isDraining = true;
    await this.stopListening();
    for (const socket of this.#held) socket.destroy();
    if (this.#openCount === 0) return;
    await delay(this.#isRetiring ? IN_TRANSIT_MS : (this.#options.noticeMs ?? IN_TRANSIT_MS));
    for (const connection of this.connectionsOf()) connection.drain();
    await this.#whenEmpty();
  }

  async close(): Promise<void> {
    this.#isDraining = true;
    this.#leave?.();
    this.#acceptor.stop();
    if (!this.#isReleased) this.#server.close();
    for (const socket of this.#held) socket.destroy();
    for (const connection of this.connectionsOf()) connection.destroy();
    await this.#whenEmpty();
  }

  /** Shared by all connections; created once. */
  context(options: ContextOptions, mode: ListenerMode): ClientContext {
    const isDraining = () => this.#isDraining;
    const isRetiring = () => this.#isRetiring || this.#isDraining;
    this.#context ??= {
      mode,
      name: options.name,
      limits: this.#limits,
      get isDraining() {
        return isDraining();
      },
      get isRetiring() {
        return isRetiring();
      },
      allowedHosts: options.allowedHosts,
      aliasOf: options.aliasOf,
      isTrustedProxy: trustedProxies(options.trustedProxies ?? [], mode.kind === "gateway"),
      protocolOf: options.protocolOf ?? (() => undefined),
      userOf: options.userOf ?? (() => undefined),
      isOwnAddress: (host, port) => port === this.port && this.#isOwnHost(host),
      onClientFault: (remote, code, message) => {
        const { name: listener } = options;
        options.report({ kind: "client_fault", listener, remote, code, message });
      },
      onClosed: (connection) => this.forget(connection),
      flushSoon: flushAtTurnEnd,
    };
    return this.#context;
  }

  forget(connection: ListenedConnection): void {
    if (connection.entry === undefined) return;
    connection.entry.remove();
    connection.entry = undefined;
    this.#openCount -= 1;
    if (this.#openCount > 0) return;
    for (const resolve of this.#onEmpty.splice(0)) resolve();
  }

  async #stopListening(): Promise<void> {
    // Clients that were served now would connect again for their next request.
    this.#isStopping = true;
    this.#acceptor.stop();
    if (this.#leave === undefined) await acceptLast(this.#server, this.#isRetiring);
    else this.#leave();
    this.#isStopping = false;
    this.#serveHeld();
  }

  #accept(socket: AcceptedSocket): void {
    const { name, isOwn, guests } = this.#options;
    if (guests?.handOver(socket) === true) return;
    if (isLastResort(socket)) {
      asSocket(socket).destroy();
      return;
    }
    if (isOwn?.(socket) === true) {
      const message = `${name} was dialled by its own agent: a service is registered there, or a name resolves to it`;
      this.#turnAway(asSocket(socket), "loop", new GrapevineError("loop_detected", message));
      return;
    }
    const active = this.#openCount + this.#held.size - this.#options.requests.idleAt(name);
    if (active >= this.#limits.connectionsMax) {
      const message = `${name} has ${this.#limits.connectionsMax} connections, its limit`;
      this.#turnAway(asSocket(socket), "over_capacity", new GrapevineError("overloaded", message));
      return;
    }
    if (this.#isOpened && !this.#isStopping) this.#accepted(socket, this);
    else this.#hold(asSocket(socket));
  }

  add(connection: ListenedConnection, call?: CapturedCall): void {
    connection.entry = this.#open.add({ connection, call });
    this.#openCount += 1;
    this.#sweeper ??= setInterval(() => this.#sweep(), this.#sweepMs()).unref();
  }

  #hold(socket: net.Socket): void {
    this.#held.add(socket);
    socket.on("error", () => {});
    socket.once("close", () => this.#held.delete(socket));
  }

  #serveHeld(): void {
    if (!this.#isOpened || this.#isStopping) return;
    const waiting = [...this.#held].filter((socket) => !socket.destroyed);
    this.#held.clear();
    for (const socket of waiting) this.#accepted(socket, this);
  }

  #turnAway(socket: net.Socket, kind: "over_capacity" | "loop", error: GrapevineError): void {
    const { name, report } = this.#options;
    report({ kind, listener: name, remote: clientName(socket) });
    socket.on("error", () => {});
    if (!this.#isHttp) {
      resetSocket(socket);
      return;
    }
    // Reads until the client has received the response: closing with unread input would cause a
    // reset.
    socket.resume();
    socket.end(encodeFailure(error, undefined, undefined, false));
    setTimeout(() => socket.destroy(), SWEEP_MS_MAX).unref();
  }

  /** Otherwise, applications that dial the configured address would find nothing there. */
  #checkInherited(host: string, port: number, bound: net.AddressInfo): void {
    if (bound.address === host && bound.port === port) return;
    this.#server.close();
    throw new GrapevineError(
      "config_invalid",
      `${this.#options.name} is configured as ${formatHostPort(host, port)}, but the service ` +
        `manager listens at ${formatHostPort(bound.address, bound.port)}; make ListenStream= of ` +
        "the socket unit and the configuration match",
    );
  }

  #isOwnHost(host: string): boolean {
    const own = this.#options.host;
    return host === own || host === "localhost" || host === "127.0.0.1" || host === "::1";
  }

  #sweepMs(): number {
    const { headTimeoutMs, idleTimeoutMs, halfCloseGraceMs } = this.#limits;
    const shortest = Math.min(headTimeoutMs, idleTimeoutMs, halfCloseGraceMs);
    return Math.max(SWEEP_MS_MIN, Math.min(SWEEP_MS_MAX, shortest / 4));
  }

  #sweep(): void {
    // Not as soon as the last connection closes: the next one may follow at once.
    if (this.#openCount === 0) {
      clearInterval(this.#sweeper);
      this.#sweeper = undefined;
    }
    const now = this.#options.requests.now();
    // After a stall, a request may be waiting to be read on a connection that looks idle.
    setImmediate(() => {
      for (const connection of this.connectionsOf()) connection.onSweep(now);
    });
  }

  #report(kind: "listener_failed", message: string): void {
    this.#options.report({ kind, listener: this.#options.name, message });
  }

  async #whenEmpty(): Promise<void> {
    if (this.#openCount === 0) return;
    await new Promise<void>((resolve) => {
      this.#onEmpty.push(resolve);
    });
  }
}
