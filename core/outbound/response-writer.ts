/**
 * The response to a client's request, framed for the client's HTTP version. A failure before the
 * head becomes an error response. After the head, it can only be signalled by breaking the
 * connection, so that the client never takes part of a body for the whole.
 */

import { endLine, literal, SCRATCH, writeLiteral, writeText } from "../bytes/arena.ts";
import { ObjectPool } from "../collections/object-pool.ts";
import type { GrapevineError } from "../errors.ts";
import { isWorthInforming } from "../http/answer-framing.ts";
import { BODY_CHUNKED, BODY_NONE, BODY_SIZED, BODY_UNTIL_CLOSE } from "../http/body.ts";
import { type Asked, encodeFailure } from "../http/failure.ts";
import { removeFields } from "../http/field-lines.ts";
import { head, REFUSED } from "../http/head.ts";
import type { RequestHead } from "../http/message.ts";
import type { Clock } from "../seams.ts";
import type { Conn } from "../sockets.ts";
import { BodyWriter } from "../stream/body-writer.ts";
import { FLAG_END, FLAG_UNSIZED } from "../stream/frames.ts";
import type { Millis } from "../types.ts";

/** Later, the listener's sweep checks. */
const RESET_CHECK_MS = { min: 4, max: 128 };
const FIRST_BYTE = literal("H");
const CHUNKED = literal("Transfer-Encoding: chunked\r\n");
const NO_LENGTH = literal("Content-Length: 0\r\n");
const CLOSE = literal("Connection: close\r\n");
const KEEP_ALIVE = literal("Connection: keep-alive\r\n");
const UPGRADE = literal("Connection: Upgrade\r\n");
const REQUEST_ID = literal("grapevine-request-id: ");

/** Writes the field by which a client finds the record of its request. Returns the offset after its line. */
export function writeRequestId(id: string | undefined, to: number): number {
  return endLine(writeText(id ?? "", writeLiteral(REQUEST_ID, to)));
}

/** On loopback, the reset is there at once. From other hosts it takes a round trip. */
function watchForReset(conn: Conn, clock: Clock, pauseMs: number): void {
  if (conn.isClosed) return;
  conn.checkReset();
  if (pauseMs > RESET_CHECK_MS.max) return;
  clock.at((clock.now() + pauseMs) as Millis, () => watchForReset(conn, clock, 2 * pauseMs));
}

const spares = new ObjectPool<ResponseWriter>();

export class ResponseWriter implements Asked {
  /** Undefined if the request never reached the router. */
  requestId: string | undefined;
  /** The connection closes after this response. */
  isLast = false;
  isHead = false;
  isOld = false;
  /** The client waits for a 100 before it sends the body. */
  awaitsBody = false;
  hasHead = false;
  isKeptAlive = false;
  #conn!: Conn;
  /** The protocol that the client has asked for. */
  #upgrade = "";
  /** Of the next head, which `probe` has sent already. */
  #earlyBytes = 0;
  readonly #body = new BodyWriter();

  /** `parsed`: the parsed head of the request. */
  static open(conn: Conn, request: RequestHead, parsed: typeof head): ResponseWriter {
    const reply = spares.take() ?? new ResponseWriter();
    reply.requestId = undefined;
    // After a CONNECT that failed, further input is meant for the tunnel.
    reply.isLast = !parsed.isKeptAlive || request.method === "CONNECT";
    reply.isHead = request.method === "HEAD";
    reply.isOld = parsed.isOld;
    reply.awaitsBody = request.expectContinue;
    reply.hasHead = reply.isKeptAlive = false;
    reply.#conn = conn;
    reply.#earlyBytes = 0;
    reply.#upgrade = request.upgrade ?? "";
    reply.#body.begin(BODY_NONE, 0);
    return reply;
  }

  /** The response is complete, and another one may use this object. */
  release(): void {
    this.#conn = undefined as never;
    spares.give(this);
  }

  /** The body ends with the connection. */
  get isUntilClose(): boolean {
    return this.#body.kind === BODY_UNTIL_CLOSE;
  }

  /**
   * Finds out whether a client that has ended its input still reads, by sending the byte with which every
   * head begins. One that is gone answers with a reset.
   */
  probe(clock: Clock): void {
    if (this.hasHead || this.#earlyBytes > 0) return;
    this.#write(writeLiteral(FIRST_BYTE, SCRATCH));
    this.#earlyBytes = 1;
    watchForReset(this.#conn, clock, RESET_CHECK_MS.min);
  }

  /** Forwards the 1xx head in SCRATCH. */
  inform(): void {
    if (this.isOld || !isWorthInforming(this.#conn)) return;
    if (head.status === 100) this.awaitsBody = false;
    this.#write(endLine(head.end));
  }

  /**
   * Forwards the head in SCRATCH and the beginning of the body. Returns false if the body does not
   * match the head.
   */
  begin(word: number, at: number, end: number, mayKeepAlive: boolean): boolean {
    this.hasHead = true;
    this.isKeptAlive = mayKeepAlive;
    let to = this.#frame(word);
    if (head.upgrade !== 0) to = writeLiteral(UPGRADE, to);
    if (!this.isKeptAlive) to = writeLiteral(CLOSE, to);
    else if (this.isOld) to = writeLiteral(KEEP_ALIVE, to);
    const bodyStart = this.#endHead(to);
    const stop = this.#body.append(word, at, end, bodyStart);
    this.#write(stop === REFUSED ? bodyStart : stop);
    return stop !== REFUSED;
  }

  /** Forwards the 101 in SCRATCH. */
  switchProtocols(): void {
    this.hasHead = true;
    const named =
      head.upgrade === 0 ? writeText(`Upgrade: ${this.#upgrade}\r\n`, head.end) : head.end;
    this.#write(this.#endHead(writeLiteral(UPGRADE, named)));
  }

  /** Returns false if the body does not match the head. */
  goOn(word: number, at: number, end: number): boolean {
    return this.#body.write(this.#conn, word, at, end);
  }

  /** Sends an error response. Only before a head was sent. */
  fail(error: GrapevineError, mayKeepAlive: boolean): void {
    this.hasHead = true;
    this.isKeptAlive = mayKeepAlive;
    this.#write(writeText(encodeFailure(error, this, this.requestId, mayKeepAlive), SCRATCH));
  }

  /** Adds the fields that frame the body. */
  #frame(word: number): number {
    const { status, length, end } = head;
    if (this.isHead || status === 204 || status === 304) {
      this.#body.begin(BODY_NONE, 0);
      return end;
    }
    // HTTP/2 allows trailers after a body of known length; in HTTP/1.1, they need chunks.
    if (head.announcesTrailers && length >= 0 && (word & FLAG_END) === 0 && !this.isOld) {
      removeFields(["content-length"]);
      this.#body.begin(BODY_CHUNKED, length, true);
      return writeLiteral(CHUNKED, head.end);
    }
    if ((word & FLAG_UNSIZED) === 0) {
      this.#body.begin(BODY_SIZED, Math.max(0, length));
      return length < 0 ? writeLiteral(NO_LENGTH, end) : end;
    }
    if (!this.isOld) {
      this.#body.begin(BODY_CHUNKED, 0);
      return writeLiteral(CHUNKED, end);
    }
    this.#body.begin(BODY_UNTIL_CLOSE, 0);
    this.isKeptAlive = false;
    return end;
  }

  #endHead(to: number): number {
    return endLine(writeRequestId(this.requestId, to));
  }

  #write(end: number): void {
    const at = SCRATCH + this.#earlyBytes;
    this.#earlyBytes = 0;
    this.#conn.write(at, end - at);
  }
}
