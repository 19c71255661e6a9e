/**
 * HTTP/2 connections to one instance. Requests share a connection as long as it accepts more;
 * another is opened when it is full or about to close.
 */

import { SCRATCH } from "../bytes/arena.ts";
import { LinkedList } from "../collections/linked-list.ts";
import { GrapevineError, idleTimeout, isRequestErrorCode } from "../errors.ts";
import { section } from "../http/field-lines.ts";
import { head } from "../http/head.ts";
import { type ConnectionOwner, Http2Connection, STREAMS_MAX } from "../http2/connection.ts";
import { CODE } from "../http2/frames.ts";
import { LIFELESS_MS } from "../http2/liveness.ts";
import type { Conn, ConnHandler, SocketError } from "../sockets.ts";
import { FLAG_END } from "../stream/frames.ts";
import type { Stream } from "../stream/stream.ts";
import type { Millis } from "../types.ts";
import type { LocalInstance } from "../view.ts";
import type { PoolOptions } from "./http1-pool.ts";
import { Http2UpstreamRequest } from "./http2-upstream-request.ts";
import type { InboundAttempt } from "./inbound-attempt.ts";

/** For instances that accept only a few requests on each. */
const CONNECTIONS_MAX = 1_024;
/** Up to this many are opened because an instance does not read a request, which blocks the connection for others. */
const UNBLOCKED_MAX = 32;
/** A body that takes longer is an upload, which others with a body keep away from. */
const UPLOAD_MS = 50;
/** For the rest of a request that was answered early. */
const UNREAD_MS = 60_000;
/** For the first frame of an instance, as in gRPC's own clients. */
const SETTINGS_MS = 20_000;
/** A GOAWAY that has crossed a request arrives well within this time. */
const RECALL_MS = 2_000;
/**
 * Servers close the whole connection if a head is too large for them: nginx from 8 KiB per field, without announcing it.
 * Larger heads therefore do not share a connection with ordinary ones.
 */
const ORDINARY_HEAD_BYTES = 8_000;
/** How HTTP/2 counts the size of a header list (RFC 9113 §6.5.2). */
const FIELD_OVERHEAD_BYTES = 32;
/** The pseudo-header fields, and the caller. */
const ADDED_FIELDS = 5;

export class Http2Pool<Target> {
  readonly name: string;
  readonly target: Target;
  /** The instance that it has served last, as several may share a target. */
  user: LocalInstance | undefined;
  readonly #isSecure: boolean;
  readonly #options: PoolOptions<Target>;
  readonly #connections = new Set<SharedConnection>();
  /** How many requests the instance accepts on a connection, as far as known. */
  #streamsMax = STREAMS_MAX;

  constructor(target: Target, options: PoolOptions<Target>, isSecure: boolean) {
    this.#isSecure = isSecure;
    this.name = options.dialer.nameOf(target);
    this.target = target;
    this.#options = options;
  }

  /** Sends the request whose neutral head is in SCRATCH; its body begins at `at`. */
  start(
    stream: Stream,
    word: number,
    at: number,
    end: number,
    attempt: InboundAttempt,
    hasDeadline: boolean,
  ): Http2UpstreamRequest {
    const served = new Http2UpstreamRequest(stream, this.name, attempt, this.#options.clock);
    served.isSecure = this.#isSecure;
    served.hasDeadline = hasDeadline;
    served.isPatient = hasDeadline || head.isGrpc;
    // nginx closes the whole connection when it gets trailers, as it does for a large head.
    const isRisky = head.announcesTrailers || this.#isHeadLarge();
    const connection = this.#choose((word & FLAG_END) === 0, isRisky);
    if (connection instanceof GrapevineError) served.fail(connection);
    else connection.start(served, word, at, end);
    return served;
  }

  #isHeadLarge(): boolean {
    const [first] = this.#connections;
    const bytes = head.end - SCRATCH + (section.count + ADDED_FIELDS) * FIELD_OVERHEAD_BYTES;
    return bytes > ORDINARY_HEAD_BYTES || (first !== undefined && bytes > first.headerListBytesMax);
  }

  /** Starts the requests held for a new connection, now that its limit is known; others take what exceeds that. */
  #onSettled(connection: SharedConnection, held: readonly Http2UpstreamRequest[]): void {
    this.#streamsMax = connection.streamsMax;
    if (this.#streamsMax === 0) {
      connection.end(new GrapevineError("overloaded", `${this.name} accepts no requests`));
      return;
    }
    this.#place(connection, held);
  }

  /** Starts requests on their connection or, if that has no room, on one like it. */
  #place(connection: SharedConnection, held: readonly Http2UpstreamRequest[]): void {
    for (const served of held) {
      const chosen = connection.hasRoom
        ? connection
        : this.#choose(served.isSending, connection.isRisky);
      if (chosen instanceof GrapevineError) served.fail(chosen);
      else chosen.startHeld(served);
    }
  }

  get isEmpty(): boolean {
    return this.#connections.size === 0;
  }

  get counts(): { readonly active: number; readonly idle: number } {
    const all = [...this.#connections];
    const idle = all.filter(({ size }) => size === 0).length;
    return { active: all.length - idle, idle };
  }

  close(): void {
    const error = new GrapevineError("draining", "the agent is stopping");
    for (const connection of [...this.#connections]) connection.end(error);
  }

  /** The connections to these addresses take no more requests, and close with their last. */
  retire(isOutdated: (address: string) => boolean): void {
    for (const connection of this.#connections) {
      if (isOutdated(connection.address)) connection.retire();
    }
  }

  sweep(now: number): void {
    const { connectTimeoutMs, responseHeadIdleMs, idleMsMax } = this.#options.limits;
    for (const connection of [...this.#connections]) {
      if (!connection.isConnected && now - connection.openedAt > connectTimeoutMs) {
        const message = `${this.name} did not accept a connection within ${connectTimeoutMs} ms`;
        connection.end(new GrapevineError("upstream_refused", message));
      } else if (!connection.isSettled && now - connection.openedAt > SETTINGS_MS) {
        const message = `${this.name} did not begin to speak HTTP/2 within ${SETTINGS_MS} ms`;
        connection.end(new GrapevineError("upstream_refused", message));
      } else if (connection.isUnused(now, idleMsMax)) connection.end(undefined);
      else connection.checkSilence(now, responseHeadIdleMs);
    }
  }

  /** `hasMore`: the rest of a body follows, which an instance that does not read it would let block others. */
  #choose(hasMore: boolean, isRisky: boolean): SharedConnection | GrapevineError {
    let blocked: SharedConnection | undefined;
    for (const connection of this.#connections) {
      if (!connection.hasRoom || connection.isRisky !== isRisky) continue;
      if (!connection.isBlocked && !(hasMore && connection.hasUpload)) return connection;
      blocked ??= connection;
    }
    const { size } = this.#connections;
    if (blocked !== undefined && size >= UNBLOCKED_MAX) return blocked;
    if (size < CONNECTIONS_MAX) return this.#open(isRisky);
    const message = `${CONNECTIONS_MAX} connections to ${this.name} are full`;
    return new GrapevineError("overloaded", message);
  }

  #open(isRisky: boolean): SharedConnection | GrapevineError {
    const { clock, flushSoon } = this.#options;
    const connection = new SharedConnection(this.name, Math.max(1, this.#streamsMax), {
      now: () => clock.now(),
      onSettled: (held) => this.#onSettled(connection, held),
      onRecalled: (held) => this.#place(connection, held),
      onClosed: () => this.#connections.delete(connection),
    });
    connection.isRisky = isRisky;
    try {
      connection.open(this.#options.dialer.dial(this.target, connection), flushSoon);
    } catch (error) {
      const message = `cannot connect to ${this.name}: ${String(error)}`;
      return new GrapevineError("upstream_refused", message);
    }
    this.#connections.add(connection);
    return connection;
  }
}

interface ConnectionHome {
  readonly now: () => Millis;
  readonly onSettled: (held: readonly Http2UpstreamRequest[]) => void;
  readonly onRecalled: (held: readonly Http2UpstreamRequest[]) => void;
  readonly onClosed: () => void;
}

class SharedConnection implements ConnHandler, ConnectionOwner {
  readonly openedAt: number;
  isConnected = false;
  /** Its requests may make the instance close it. */
  isRisky = false;
  readonly #name: string;
  readonly #owner: ConnectionHome;
  readonly #served = new LinkedList<Http2UpstreamRequest>();
  /** Requests that wait for the settings of the instance. */
  #held: Http2UpstreamRequest[] = [];
  readonly #heldMax: number;
  #conn!: Conn;
  #http2!: Http2Connection;
  #isGoing = false;
  #isClosed = false;
  #usedAt: number;

  constructor(name: string, heldMax: number, owner: ConnectionHome) {
    this.#name = name;
    this.#heldMax = heldMax;
    this.#owner = owner;
    this.openedAt = owner.now();
    this.#usedAt = this.openedAt;
  }

  open(conn: Conn, flushSoon: (callback: () => void) => void): void {
    this.#conn = conn;
    const { now } = this.#owner;
    this.#http2 = new Http2Connection(conn, this, { isServer: false, now, flushSoon });
    this.#http2.start();
  }

  get address(): string {
    return this.isConnected ? this.#conn.address : "";
  }

  retire(): void {
    this.#isGoing = true;
  }

  get size(): number {
    return this.#http2.size + this.#held.length;
  }

  get hasRoom(): boolean {
    if (this.#isGoing || this.#isClosed) return false;
    return this.#http2.isSettled ? this.#http2.hasRoom : this.#held.length < this.#heldMax;
  }

  /** A request has been sending its body for a while, so it may last. Short ones share a connection. */
  get hasUpload(): boolean {
    const latest = this.#owner.now() - UPLOAD_MS;
    const oldest = this.#served.find(({ enteredAt, isSending }) => isSending || enteredAt > latest);
    return oldest !== undefined && oldest.enteredAt <= latest;
  }

  get isBlocked(): boolean {
    return this.#http2.isBlocked;
  }

  get headerListBytesMax(): number {
    return this.#http2.headerListBytesMax;
  }

  get isSettled(): boolean {
    return this.#http2.isSettled;
  }

  get streamsMax(): number {
    return this.#http2.streamsMax;
  }

  start(served: Http2UpstreamRequest, word: number, at: number, end: number): void {
    this.#enter(served);
    if (this.#http2.isSettled) {
      served.start(this.#http2, word, at, end);
      return;
    }
    served.hold(word, at, end);
    this.#held.push(served);
  }

  /** Takes a request that another connection has held. */
  startHeld(served: Http2UpstreamRequest): void {
    served.entry?.remove();
    this.#enter(served);
    if (this.#http2.isSettled) served.startHeld(this.#http2);
    else this.#held.push(served);
  }

  #enter(served: Http2UpstreamRequest): void {
    this.#usedAt = served.movedAt = served.enteredAt = this.#owner.now();
    served.entry = this.#served.add(served);
    served.server = this;
  }

  isUnused(now: number, forMs: number): boolean {
    if (this.size > 0) this.#usedAt = now;
    const isRetired = this.#isGoing || this.#http2.isSpent;
    return this.size === 0 && (isRetired || now - this.#usedAt > forMs);
  }

  /** Fails requests whose response does not begin in time, and ends those that are answered but not read. */
  checkSilence(now: number, forMs: number): void {
    if (this.isSettled && this.#http2.isLifeless(now)) this.#onLifeless();
    for (const served of this.#served.list()) {
      if (served.isUnread && now - served.movedAt > UNREAD_MS) served.endUnread();
      if (now - served.enteredAt > RECALL_MS) served.releaseCopy();
      if (served.isPatient || served.hasHead || now - served.movedAt <= forMs) continue;
      const message = `${this.#name} was silent for ${forMs} ms before its response`;
      served.fail(idleTimeout(message));
    }
  }

  /** Requests with timeouts of their own keep waiting. The connection closes with the last of them. */
  #onLifeless(): void {
    this.#isGoing = true;
    const message = `${this.#name} has shown no sign of life for ${LIFELESS_MS} ms`;
    const error = new GrapevineError("upstream_reset", message);
    for (const served of this.#served.list()) if (served.isWatched) served.fail(error);
  }

  /** Closes the connection and fails its requests with `error`. */
  end(error: GrapevineError | undefined): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#held = [];
    const served = this.#served.list();
    for (const { entry } of served) entry?.remove();
    if (error !== undefined) for (const each of served) each.fail(error);
    this.#http2.flush();
    this.#http2.close(CODE.cancel);
    this.#conn.close();
    this.#owner.onClosed();
  }

  onConnect(): void {
    this.isConnected = true;
  }

  onData(at: number, end: number): number {
    return this.#http2.read(at, end);
  }

  onEnd(): void {
    this.#lose(undefined);
  }

  onDrain(): void {
    this.#http2.onDrain();
  }

  onClose(error: SocketError | undefined): void {
    this.#lose(error);
  }

  onRequest(): void {}

  onSettings(): void {
    this.#owner.onSettled(this.#held.splice(0));
  }

  /** Servers end connections routinely, after some requests or some time. That is no failure of a request. */
  onGoAway(lastStream: number): void {
    this.#isGoing = true;
    this.#owner.onRecalled(this.#served.list().filter((served) => served.recall(lastStream)));
  }

  onFault(message: string): void {
    this.end(new GrapevineError("upstream_invalid", `${this.#name} violated HTTP/2: ${message}`));
  }

  #lose(error: SocketError | undefined): void {
    if (error instanceof GrapevineError && isRequestErrorCode(error.short)) {
      this.end(error);
      return;
    }
    const reason = error?.code ?? error?.message ?? "the connection closed";
    this.end(
      this.isConnected
        ? new GrapevineError("upstream_reset", `${this.#name} closed the connection (${reason})`)
        : new GrapevineError("upstream_refused", `cannot connect to ${this.#name}: ${reason}`),
    );
  }
}
