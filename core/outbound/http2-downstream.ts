/**
 * A client's HTTP/2 connection to a listener: with prior knowledge, on the same ports as HTTP/1, or
 * inside CONNECT. Each request is routed individually.
 */

import { type ConnectionOwner, Http2Connection } from "../http2/connection.ts";
import { CODE } from "../http2/frames.ts";
import type { Http2Stream } from "../http2/http2-stream.ts";
import { LIFELESS_MS } from "../http2/liveness.ts";
import type { ProxyUser } from "../router/front.ts";
import type { Requests } from "../router/requests.ts";
import type { Timer } from "../seams.ts";
import type { Conn } from "../sockets.ts";
import type { Millis } from "../types.ts";
import type { ClientContext } from "./client-context.ts";
import type { ListenerMode } from "./destination.ts";
import { Http2Request, type Http2RequestOwner } from "./http2-request.ts";

/** How long to wait for the answer to a ping. */
const PING_MS_MAX = 1_000;

export class Http2Downstream implements ConnectionOwner {
  readonly #conn: Conn;
  readonly #context: ClientContext;
  readonly #connection: Http2Connection;
  readonly #owner: Http2RequestOwner;
  readonly #onDone: () => void;
  #idleSince: number;
  /** The client was asked to open no new streams. */
  #drainingSince: number | undefined;
  /** The client has said that it opens no new streams. */
  #isLeft = false;
  #pause: Timer | undefined;

  /**
   * `user`: the user of the proxy that opened the tunnel around this connection, if known. `onDone`: no request will
   * follow.
   */
  constructor(
    conn: Conn,
    requests: Requests,
    context: ClientContext,
    mode: ListenerMode,
    user: ProxyUser | undefined,
    onDone: () => void,
  ) {
    const { flushSoon } = context;
    this.#conn = conn;
    this.#context = context;
    this.#onDone = onDone;
    this.#idleSince = requests.now();
    const now = () => requests.now();
    this.#connection = new Http2Connection(conn, this, { isServer: true, now, flushSoon });
    const unfinished = new Set<Http2Request>();
    const connection = this.#connection;
    const drain = () => this.drain();
    this.#owner = { conn, connection, requests, context, mode, user, unfinished, drain };
    this.#connection.start();
  }

  onData(at: number, end: number): number {
    const next = this.#connection.read(at, end);
    // The socket may have been resumed for another reason.
    if (this.#connection.isPaused) this.#conn.pause();
    this.#closeIfDone();
    return next;
  }

  /** A client that has half-closed can neither acknowledge pings nor extend windows. */
  onEnd(): void {
    this.#connection.flush();
    this.#close();
    this.#conn.end();
  }

  onDrain(): void {
    this.#connection.onDrain();
  }

  onClose(): void {
    this.#pause?.cancel();
    this.#close();
  }

  #close(): void {
    this.#connection.close(CODE.cancel);
    for (const request of [...this.#owner.unfinished]) request.abandon();
  }

  drain(): void {
    this.#drainingSince ??= this.#owner.requests.now();
    this.#connection.drain();
  }

  /** Ends a connection that has had no requests for longer than the idle timeout, or whose client has stopped. */
  onSweep(now: number): void {
    if (this.#connection.isLifeless(now)) {
      this.#onLifeless();
      return;
    }
    for (const request of this.#owner.unfinished) request.onSweep(now);
    this.#connection.makeRoomForIdle();
    if (this.#isInUse()) this.#idleSince = now;
    if (now - this.#idleSince > this.#context.limits.idleTimeoutMs) this.drain();
    // Some clients do not answer pings.
    if (now - (this.#drainingSince ?? now) > PING_MS_MAX) this.#connection.leave();
    this.#closeIfDone();
  }

  #onLifeless(): void {
    const message = `the client has shown no sign of life for ${LIFELESS_MS} ms`;
    this.#context.onClientFault(this.#conn.remote, "request_timeout", message);
    this.#close();
    this.#onDone();
  }

  #isInUse(): boolean {
    return this.#connection.size + this.#owner.unfinished.size > 0;
  }

  onRequest(stream: Http2Stream, isLast: boolean): void {
    this.#idleSince = this.#owner.requests.now();
    if (this.#context.isRetiring) this.drain();
    new Http2Request(this.#owner, stream).start(isLast);
  }

  onGoAway(): void {
    this.#isLeft = true;
  }

  onPause(pauseMs: number): void {
    const { clock } = this.#owner.requests.options;
    this.#conn.pause();
    this.#pause = clock.at((clock.now() + pauseMs) as Millis, () => {
      this.#connection.resume();
      this.#conn.resume();
    });
  }

  onFault(message: string): void {
    this.#context.onClientFault(this.#conn.remote, "bad_request", message);
    this.#connection.close(CODE.protocol);
    this.#conn.end();
  }

  #closeIfDone(): void {
    const isLast = this.#isLeft || this.#connection.hasLeft;
    if (!isLast || this.#isInUse()) return;
    this.#connection.flush();
    this.#onDone();
  }
}
