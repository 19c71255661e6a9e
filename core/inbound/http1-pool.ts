/**
 * Connections to one instance, kept open between requests and shared by all callers. The idle
 * connection that was used last is reused first, so that the others age and close. Servers close
 * idle connections too, and if a request crosses that close on the wire, it is unknown whether it
 * ran. An idle connection is therefore only reused well within the time that servers keep it open
 * (5 s in Node, unless Keep-Alive says otherwise). Some close it sooner, without saying when
 * (Gunicorn after 2 s), so requests that must not run twice use it for an even shorter time.
 *
 * NTLM and Negotiate log in a connection. Such a one belongs to the client connection that logged
 * in, and stays open as long as that one does.
 */
import { GrapevineError, idleTimeout } from "../errors.ts";
import { RESPONSE_HEAD_IDLE_MS } from "../limits.ts";
import type { Clock } from "../seams.ts";
import type { Dialer } from "../sockets.ts";
import type { LocalInstance } from "../view.ts";
import { type ConnectionPool, Http1Upstream } from "./http1-upstream.ts";
import type { Http1UpstreamRequest } from "./http1-upstream-request.ts";

export interface PoolLimits {
  /** For a connection to be accepted. Default 5,000. */
  readonly connectTimeoutMs: number;
  /** Silence before the response head. Default RESPONSE_HEAD_IDLE_MS. */
  readonly responseHeadIdleMs: number;
  /** Idle time after which a connection is not reused. Default 4,000. */
  readonly idleMs: number;
  /** Upper limit if the server's Keep-Alive grants more. Default 60,000. */
  readonly idleMsMax: number;
  /** Idle connections kept per target. Default 128. */
  readonly idlePerTargetMax: number;
  /** Open connections per target; further requests fail as "overloaded". Default 4,096. */
  readonly connectionsPerTargetMax: number;
}

export const POOL_DEFAULTS: PoolLimits = {
  connectTimeoutMs: 5_000,
  responseHeadIdleMs: RESPONSE_HEAD_IDLE_MS,
  idleMs: 4_000,
  idleMsMax: 60_000,
  idlePerTargetMax: 128,
  connectionsPerTargetMax: 4_096,
};

/** Idle time after which a connection takes only idempotent requests, unless its server says how long it stays open. */
const SURE_MS = 1_000;
/** Closes a tunnel whose server has half-closed it and whose client is silent. */
const HALF_OPEN_IDLE_MS = 60_000;
/**
 * A server that is silent this long in the middle of rejecting an upload may be waiting for the rest, which is dropped.
 * Its connection is then half-closed. Doing so at once would make some servers, such as Node's, abort the response.
 */
const REJECTION_IDLE_MS = 5_000;

/** Closes a logged-in connection if the end of its client was never reported. Idle clients last 75 s. */
const OWNED_IDLE_MS = 90_000;

export interface PoolOptions<Target> {
  readonly clock: Clock;
  readonly dialer: Dialer<Target>;
  readonly limits: PoolLimits;
  /** Runs the callback once, at the end of the event-loop turn. */
  readonly flushSoon: (callback: () => void) => void;
}

export class Http1Pool<Target> implements ConnectionPool {
  readonly name: string;
  readonly target: Target;
  /** The instance that it has served last, as several may share a target. */
  user: LocalInstance | undefined;
  readonly #options: PoolOptions<Target>;
  readonly #all = new Set<Http1Upstream>();
  /** The most recently used is last. */
  #idle: Http1Upstream[] = [];
  /** Idle connections that are logged in, by their owner. The least recently used is first. */
  readonly #owned = new Map<string, Http1Upstream>();

  constructor(target: Target, options: PoolOptions<Target>) {
    this.name = options.dialer.nameOf(target);
    this.target = target;
    this.#options = options;
  }

  get clock(): object {
    return this.#options.clock;
  }

  now(): number {
    return this.#options.clock.now();
  }

  /** Sends the request that was encoded in SCRATCH, up to `end`. */
  start(served: Http1UpstreamRequest, end: number): void {
    const idle = served.isTunnel ? undefined : this.#takeIdle(served);
    const connection = idle ?? this.#connect(served);
    if (connection === undefined) return;
    connection.begin(served, idle !== undefined);
    served.start(connection, end, idle !== undefined);
  }

  again(served: Http1UpstreamRequest): void {
    const connection = this.#connect(served);
    if (connection === undefined) return;
    connection.begin(served, false);
    served.startAgain(connection);
  }

  released(connection: Http1Upstream): void {
    connection.idleSince = this.now();
    connection.conn.resume();
    if (connection.owner !== "") {
      this.#owned.get(connection.owner)?.abandon();
      this.#owned.set(connection.owner, connection);
      return;
    }
    this.#idle.push(connection);
    if (this.#idle.length > this.#options.limits.idlePerTargetMax) this.#idle[0]?.abandon();
  }

  /** Closes the connection of a client that has gone. One that is in use ends with its request. */
  disown(owner: string): void {
    this.#owned.get(owner)?.abandon();
  }

  closed(connection: Http1Upstream): void {
    this.#all.delete(connection);
    if (this.#owned.get(connection.owner) === connection) this.#owned.delete(connection.owner);
    const at = this.#idle.indexOf(connection);
    if (at >= 0) this.#idle.splice(at, 1);
  }

  close(): void {
    for (const connection of [...this.#all]) connection.break("draining", "the agent is stopping");
  }

  /** Closes the connections to these addresses as soon as they are idle. */
  retire(isOutdated: (address: string) => boolean): void {
    for (const connection of [...this.#all]) {
      if (!isOutdated(connection.address)) continue;
      if (connection.served === undefined) connection.abandon();
      else connection.isSpent = true;
    }
  }

  sweep(now: number): void {
    for (const connection of [...this.#all]) this.#sweep(connection, now);
  }

  get isEmpty(): boolean {
    return this.#all.size === 0;
  }

  get counts(): { readonly active: number; readonly idle: number } {
    const idle = this.#idle.length + this.#owned.size;
    return { active: this.#all.size - idle, idle };
  }

  #sweep(connection: Http1Upstream, now: number): void {
    const { connectTimeoutMs, responseHeadIdleMs } = this.#options.limits;
    const { served } = connection;
    if (!connection.isConnected) {
      if (now - connection.openedAt <= connectTimeoutMs) return;
      const message = `${this.name} did not accept a connection within ${connectTimeoutMs} ms`;
      connection.break("upstream_refused", message);
    } else if (served === undefined) {
      if (now - connection.idleSince > this.#reuseMs(connection)) connection.abandon();
    } else if (served.stream.hasSentEnd) {
      if (now - served.movedAt > HALF_OPEN_IDLE_MS) connection.expire();
    } else if (served.rejection?.isEmpty === true) {
      if (now - served.movedAt > REJECTION_IDLE_MS) connection.conn.end();
    } else if (
      !connection.hasHead &&
      !served.isPatient &&
      now - served.movedAt > responseHeadIdleMs
    ) {
      const message = `${this.name} was silent for ${responseHeadIdleMs} ms before its response`;
      connection.break("idle_timeout", idleTimeout(message).message);
    }
  }

  #takeOwned(owner: string): Http1Upstream | undefined {
    const connection = this.#owned.get(owner);
    this.#owned.delete(owner);
    if (connection === undefined || !(connection.isRetired || connection.conn.isClosed)) {
      return connection;
    }
    connection.abandon();
    return undefined;
  }

  #takeIdle({ isIdempotent, owner }: Http1UpstreamRequest): Http1Upstream | undefined {
    if (owner !== "") return this.#takeOwned(owner);
    const now = this.now();
    for (let last = this.#idle.at(-1); last !== undefined; last = this.#idle.at(-1)) {
      const idleMs = now - last.idleSince;
      const isUsable = !last.isRetired && !last.conn.isClosed && idleMs <= this.#reuseMs(last);
      // It stays for others.
      const isUnsure = last.keepAliveMs === undefined && idleMs > SURE_MS;
      if (isUsable && isUnsure && !isIdempotent) return undefined;
      this.#idle.pop();
      if (isUsable) return last;
      last.abandon();
    }
    return undefined;
  }

  #reuseMs({ keepAliveMs, owner }: Http1Upstream): number {
    if (owner !== "") return OWNED_IDLE_MS;
    const { idleMs, idleMsMax } = this.#options.limits;
    if (keepAliveMs === undefined) return idleMs;
    // Leaves a margin, because the server's timeout started earlier.
    return Math.min(idleMsMax, Math.max(keepAliveMs / 2, keepAliveMs - 1_000));
  }

  /** Opens a connection. If that fails, fails the request and returns undefined. */
  #connect(served: Http1UpstreamRequest): Http1Upstream | undefined {
    const { dialer, limits } = this.#options;
    if (this.#all.size >= limits.connectionsPerTargetMax) {
      // Its client logs in again.
      this.#owned.values().next().value?.abandon();
    }
    if (this.#all.size >= limits.connectionsPerTargetMax) {
      const message = `${limits.connectionsPerTargetMax} connections to ${this.name} are in use`;
      served.fail(new GrapevineError("overloaded", message));
      return undefined;
    }
    const connection = new Http1Upstream(this);
    try {
      connection.conn = dialer.dial(this.target, connection);
    } catch (error) {
      // Node throws for invalid ports and paths, which come from the registration.
      const message = `cannot connect to ${this.name}: ${String(error)}`;
      served.fail(new GrapevineError("upstream_refused", message));
      return undefined;
    }
    this.#all.add(connection);
    return connection;
  }
}
