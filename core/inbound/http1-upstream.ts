/**
 * A connection to an instance, or to a server outside the mesh, and the request that currently uses
 * it. It reads the responses. When a request fails, it determines whether the request may have run:
 * it surely did not if no byte of it left this process.
 */
import { endLine } from "../bytes/arena.ts";
import { GrapevineError, isRequestErrorCode, type RequestErrorCode } from "../errors.ts";
import {
  answerBodyKind,
  InformationalRate,
  keepAliveMs,
  TOO_MANY_INFORMATIONAL,
} from "../http/answer-framing.ts";
import { BODY_NONE, BODY_TUNNEL, BODY_UNTIL_CLOSE, BodyReader } from "../http/body.ts";
import { head, MORE, REFUSED } from "../http/head.ts";
import { SWITCHING_PROTOCOLS } from "../http/message.ts";
import { parseServerResponse } from "../http/repair.ts";
import type { Conn, ConnHandler, SocketError } from "../sockets.ts";
import { FLAG_TUNNEL, FLAG_UNREAD, FLAG_UNSIZED, INFORM, REPLY } from "../stream/frames.ts";
import type { Http1UpstreamRequest, Server } from "./http1-upstream-request.ts";
import { ReadAhead } from "./read-ahead.ts";

/** The pool that the connection belongs to. */
export interface ConnectionPool {
  readonly name: string;
  readonly clock: object;
  /** The response is complete, and the connection can take another request. */
  released(connection: Http1Upstream): void;
  closed(connection: Http1Upstream): void;
  /** Sends the request again on a new connection. */
  again(served: Http1UpstreamRequest): void;
  now(): number;
}

/** The status of a TCP connection that is open. */
const CONNECTED = 200;
const CLIENT_ERROR = 400;

export class Http1Upstream implements ConnHandler, Server {
  conn!: Conn;
  isConnected = false;
  /** Must not be used for another request. */
  isRetired = false;
  /** The client connection whose requests alone it takes; "" while it is shared. */
  owner = "";
  /** It takes no further request: its target is outdated, or it may be logged in for an unknown client. */
  isSpent = false;
  hasHead = false;
  openedAt: number;
  idleSince = 0;
  /** The idle timeout announced by the server. */
  keepAliveMs: number | undefined;
  served: Http1UpstreamRequest | undefined;
  readonly #pool: ConnectionPool;
  readonly #body = new BodyReader(true);
  #isReused = false;
  #hasBytes = false;
  /** The response is complete, but not the request, which the server may read on. */
  #isAnswered = false;
  #isKeptAlive = false;
  #informed: InformationalRate | undefined;

  constructor(pool: ConnectionPool) {
    this.#pool = pool;
    this.openedAt = pool.now();
  }

  get address(): string {
    return this.isConnected ? this.conn.address : "";
  }

  /** Assigns a request, which the caller then writes. */
  begin(served: Http1UpstreamRequest, isReused: boolean): void {
    this.served = served;
    this.owner = served.owner;
    this.isSpent = served.logsIn && served.owner === "";
    this.#isReused = isReused;
    this.#hasBytes = this.hasHead = this.#isAnswered = false;
    this.#informed = undefined;
  }

  abandon(): void {
    const isTunnel = this.#body.kind === BODY_TUNNEL || this.served?.isTunnel === true;
    this.served = undefined;
    // What still waits for the server no longer counts as held, so it must not linger.
    this.#leave(isTunnel || this.conn.queuedBytes > 0);
  }

  onWhole(): void {
    const { served } = this;
    if (this.#isAnswered && served !== undefined) this.#complete(served, false);
  }

  onRoom(): void {
    const { served } = this;
    if (served?.rejection === undefined) {
      this.conn.resume();
      return;
    }
    const { rejection } = served;
    served.movedAt = this.#pool.now();
    rejection.flush();
    if (this.conn.isClosed) this.#endRejected(served);
    else if (!rejection.isFull) this.conn.resume();
  }

  /** The whole response was read ahead. The request ends once all of it was passed on. */
  #endRejected(served: Http1UpstreamRequest): void {
    this.#leave(false);
    if (served.stream.hasSentEnd) this.#endAnswered(served);
  }

  /** The server has ended its direction long ago, and the caller is silent. */
  expire(): void {
    if (this.#isAnswered && this.served !== undefined) this.#endAnswered(this.served);
    this.served = undefined;
    // A reset would discard what the kernel has not delivered yet.
    this.#leave(false);
  }

  /** Ends a request whose rest the server does not read. */
  #endAnswered(served: Http1UpstreamRequest): void {
    this.served = undefined;
    served.stream.reset(new GrapevineError("canceled", "the instance has read enough"));
    served.finish();
    this.#leave(false);
  }

  /** Closes the connection and fails its request, if any. */
  break(code: RequestErrorCode, message: string): void {
    const { served } = this;
    const executed = this.#isSurelyUnsent(undefined) ? "no" : "unknown";
    this.served = undefined;
    this.#leave(false);
    served?.fail(new GrapevineError(code, message, { executed }));
  }

  onConnect(): void {
    this.isConnected = true;
    const { served } = this;
    if (served === undefined) return;
    served.movedAt = this.#pool.now();
    if (!served.isTunnel) return;
    const { stream } = served;
    this.hasHead = true;
    this.#body.begin(BODY_TUNNEL, 0);
    served.answered(CONNECTED);
    stream.send(REPLY | FLAG_TUNNEL, stream.frame(), 0);
  }

  onData(first: number, end: number): number {
    let at = first;
    let next = this.#read(at, end);
    while (next > at && next < end && !this.conn.isClosed) {
      at = next;
      next = this.#read(at, end);
    }
    return this.conn.isClosed ? end : next;
  }

  onEnd(error?: SocketError): void {
    const { served } = this;
    this.isRetired = true;
    if (served === undefined) {
      this.#leave(false);
    } else if (this.#isAnswered) {
      this.#endAnswered(served);
    } else if (this.hasHead && this.#body.kind === BODY_TUNNEL) {
      // The other direction stays open until its own end, as in TCP.
      served.stream.sendEnd();
    } else if (served.rejection !== undefined && this.#body.kind === BODY_UNTIL_CLOSE) {
      served.rejection.end();
      this.#endRejected(served);
    } else if (this.hasHead && this.#body.kind === BODY_UNTIL_CLOSE) {
      served.stream.sendEnd();
      this.#complete(served, true);
    } else this.#onLost(error);
  }

  onDrain(): void {
    this.served?.stream.take(0, true);
  }

  onClose(error: SocketError | undefined): void {
    this.isRetired = true;
    this.#pool.closed(this);
    if (this.served === undefined) return;
    if (this.#isAnswered) this.#endAnswered(this.served);
    else this.#onLost(error);
  }

  #read(at: number, end: number): number {
    const { served } = this;
    if (served === undefined) {
      // An unsolicited response would be taken for that of the next request.
      this.#leave(false);
      return end;
    }
    if (this.#isAnswered) {
      this.#endAnswered(served);
      return end;
    }
    this.#hasBytes = true;
    served.movedAt = this.#pool.now();
    served.sent.clear();
    const next = this.hasHead ? this.#readBody(served, at, end) : this.#readHead(served, at, end);
    if (next !== REFUSED) return next;
    this.break("upstream_invalid", `${this.#pool.name} sent an invalid response: ${head.message}`);
    return end;
  }

  #readHead(served: Http1UpstreamRequest, at: number, end: number): number {
    const { stream } = served;
    const next = parseServerResponse(at, end, stream.frame());
    if (next === MORE) return at;
    if (next === REFUSED) return REFUSED;
    const { status } = head;
    if (status < 200 && status !== SWITCHING_PROTOCOLS) return this.#inform(served, next);
    if (status === SWITCHING_PROTOCOLS && !served.asksUpgrade) {
      return refuse("an unsolicited 101");
    }
    this.hasHead = true;
    const flags = served.answered(status);
    this.#isKeptAlive = head.isKeptAlive;
    this.keepAliveMs = keepAliveMs();
    const { length, isChunked } = head;
    const kind = answerBodyKind(served.isHead);
    const headEnd = endLine(head.end);
    this.#body.begin(kind, length);
    this.#body.end = headEnd;
    let rest = next;
    if (kind === BODY_TUNNEL) served.becomeTunnel();
    if (!this.#body.isDone) rest = this.#body.take(next, end, headEnd, Math.max(0, stream.room));
    if (rest === REFUSED) return REFUSED;
    const isUnsized = kind === BODY_UNTIL_CLOSE || (isChunked && kind !== BODY_NONE);
    const isUnread = !served.isWhole && !this.#isKeptAlive;
    // More input could make the server's kernel reset the connection, and discard the response (RFC 9112 §9.5).
    if (isUnread && status >= CLIENT_ERROR)
      served.rejection = new ReadAhead(stream, this.#pool.clock);
    const word = REPLY | flags | (isUnsized ? FLAG_UNSIZED : 0) | (isUnread ? FLAG_UNREAD : 0);
    stream.sendHead(word, headEnd, this.#body);
    if (this.#body.isDone) this.#complete(served, rest < end);
    return rest;
  }

  #inform({ stream }: Http1UpstreamRequest, next: number): number {
    this.#informed ??= new InformationalRate();
    if (!this.#informed.admits(this.#pool.now())) return refuse(TOO_MANY_INFORMATIONAL);
    stream.send(INFORM, endLine(head.end), 0);
    return next;
  }

  #readBody(served: Http1UpstreamRequest, at: number, end: number): number {
    const { stream, rejection } = served;
    if (rejection !== undefined) {
      const next = rejection.read(this.#body, at, end);
      if (rejection.isFull) this.conn.pause();
      if (next !== REFUSED && this.#body.isDone) this.#endRejected(served);
      return next;
    }
    const next = stream.sendBody(this.#body, at, end);
    if (stream.isWaiting) this.conn.pause();
    if (next !== REFUSED && this.#body.isDone) this.#complete(served, next < end);
    return next;
  }

  /** The connection can be reused if the server has received the whole request. */
  #complete(served: Http1UpstreamRequest, hasExcess: boolean): void {
    const canGoOn = !hasExcess && this.#isKeptAlive && !this.isRetired && !this.#body.isBent;
    this.#isAnswered = !served.isWhole;
    if (this.#isAnswered) {
      if (!canGoOn) this.#endAnswered(served);
      return;
    }
    this.served = undefined;
    served.finish();
    served.release();
    if (canGoOn && !this.isSpent && !this.conn.isClosed) this.#pool.released(this);
    else this.#leave(false);
  }

  /** The connection was lost, or became unusable, before the response was complete. */
  #onLost(error: SocketError | undefined): void {
    const { served } = this;
    const { name } = this.#pool;
    if (served === undefined) return;
    if (served.stream.isClosed) {
      // Both directions of a tunnel have ended.
      this.served = undefined;
      served.finish();
      this.#leave(false);
      return;
    }
    if (!this.isConnected) {
      this.#onRefused(error);
      return;
    }
    if (served.sent.length > 0 && this.#isSurelyUnsent(error)) {
      this.served = undefined;
      this.#leave(false);
      this.#pool.again(served);
      return;
    }
    const when = this.hasHead ? "in the middle of its response" : "before it responded";
    const how = error?.code ?? "closed";
    this.break("upstream_reset", `${name} closed the connection ${when} (${how})`);
  }

  #onRefused(error: SocketError | undefined): void {
    if (error instanceof GrapevineError && isRequestErrorCode(error.short)) {
      this.break(error.short, error.message);
      return;
    }
    const reason = error?.code ?? error?.message ?? "the connection closed";
    this.break("upstream_refused", `cannot connect to ${this.#pool.name}: ${reason}`);
  }

  /**
   * True if no byte of the request can have reached the server: the connection was never
   * established, or it was reused and the only write failed.
   */
  #isSurelyUnsent(error: SocketError | undefined): boolean {
    const { served } = this;
    if (served === undefined || this.#hasBytes) return false;
    if (!this.isConnected) return true;
    return this.#isReused && served.writes <= 1 && error?.syscall === "write";
  }

  #leave(hard: boolean): void {
    if (this.conn.isClosed) return;
    this.isRetired = true;
    if (hard) this.conn.reset();
    else this.conn.close();
    this.#pool.closed(this);
  }
}

function refuse(message: string): number {
  head.message = message;
  return REFUSED;
}
