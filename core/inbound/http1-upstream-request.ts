/**
 * A request or TCP connection that an instance serves: a stream on one side, a connection to the
 * instance on the other.
 */

import {
  buffer,
  endLine,
  literal,
  memory,
  SCRATCH,
  writeLiteral,
  writeText,
} from "../bytes/arena.ts";
import { Kept } from "../bytes/kept.ts";
import { ObjectPool } from "../collections/object-pool.ts";
import { GrapevineError } from "../errors.ts";
import { BODY_CHUNKED, BODY_SIZED, BODY_TUNNEL } from "../http/body.ts";
import { head, METHOD_HEAD, REFUSED } from "../http/head.ts";
import { isIdempotentMethod } from "../http/idempotence.ts";
import type { Conn } from "../sockets.ts";
import { BodyWriter } from "../stream/body-writer.ts";
import { DATA, FLAG_END, FLAG_TUNNEL, FLAG_UNSIZED, KIND_MASK, RESET } from "../stream/frames.ts";
import { DEAF, type Stream, type StreamEnd } from "../stream/stream.ts";
import { decodeError } from "../stream/wire-error.ts";
import { HANDSHAKE_RECORD } from "../tls/client-hello.ts";
import type { InboundAttempt } from "./inbound-attempt.ts";
import type { ReadAhead } from "./read-ahead.ts";

/** The connection that currently has the request. */
export interface Server {
  readonly conn: Conn;
  /** "" until it is open. */
  readonly address: string;
  /** The caller has canceled the request or sent an invalid body. */
  abandon(): void;
  /** The caller has sent the whole request. */
  onWhole(): void;
  /** More of the response can be sent. */
  onRoom(): void;
}

const PLAIN_TEXT =
  "a TCP connection to a service that speaks HTTP must use TLS; register the service as tcp, or " +
  "send it requests";
const CHUNKED = literal("Transfer-Encoding: chunked\r\n");
/** An empty send buffer accepts a write up to this size whole or not at all. */
const ONE_WRITE_BYTES = 16 * 1024;

const spares = new ObjectPool<Http1UpstreamRequest>();

export class Http1UpstreamRequest implements StreamEnd {
  stream!: Stream;
  isTunnel = false;
  isHead = false;
  /** Whether it may run twice. */
  isIdempotent = false;
  /** The client asks for another protocol. */
  asksUpgrade = false;
  /**
   * A TCP connection to an instance that speaks HTTP: only TLS may pass. Requests in plain text would
   * bypass the checks of agents, and could contain the identity of another caller.
   */
  isTlsOnly = false;
  /** The client connection that its connection to the instance belongs to; "" if none. */
  owner = "";
  /** It may log its connection in, which no other client must then use. */
  logsIn = false;
  /** Its caller decides how long to wait for the response. */
  isPatient = false;
  /** Set once the instance has answered with an error and will close the connection. The rest of the body is dropped. */
  rejection: ReadAhead | undefined;
  server: Server | undefined;
  /** When bytes were last transferred. */
  movedAt = 0;
  /** The whole request, as long as it may have to be sent again on another connection. */
  readonly sent = new Kept();
  /** Number of writes to the connection. */
  writes = 0;
  readonly #body = new BodyWriter();
  /** Body bytes that arrived with the head. */
  bodyBytes = 0;
  #clock!: { now(): number };
  #attempt!: InboundAttempt;
  #isOutside = false;
  #isOver = false;

  /** Returns the end of a stream that was just accepted. `encode` must follow. */
  static open(
    stream: Stream,
    word: number,
    clock: { now(): number },
    attempt: InboundAttempt,
    isOutside: boolean,
  ): Http1UpstreamRequest {
    const served = spares.take() ?? new Http1UpstreamRequest();
    served.stream = stream;
    served.isTunnel = (word & FLAG_TUNNEL) !== 0;
    served.isHead = served.isIdempotent = served.asksUpgrade = false;
    served.isTlsOnly = served.logsIn = served.isPatient = served.#isOver = false;
    served.writes = served.bodyBytes = 0;
    served.movedAt = clock.now();
    served.#clock = clock;
    served.#attempt = attempt;
    served.#isOutside = isOutside;
    stream.end = served;
    return served;
  }

  /** Call after `finish`, once its connection has forgotten it. It is reused if its stream is closed, too. */
  release(): void {
    if (!this.stream.isClosed || this.isTunnel || this.asksUpgrade) return;
    this.stream.end = DEAF;
    // A spare must not keep a link, or all of a simulated node, in memory.
    this.stream = this.#clock = this.#attempt = undefined as never;
    spares.give(this);
  }

  /** The instance has received the whole request. */
  get isWhole(): boolean {
    return this.stream.hasGotEnd || this.asksUpgrade;
  }

  /**
   * Completes the request whose neutral head is in SCRATCH as HTTP/1.1; its body begins at `at`.
   * Returns the offset after it, or why that is impossible.
   */
  encode(word: number, at: number, end: number): number | GrapevineError {
    if (this.isTunnel) {
      this.#body.begin(BODY_TUNNEL, 0);
      return SCRATCH;
    }
    const isUnsized = (word & FLAG_UNSIZED) !== 0;
    this.logsIn = head.hasConnectionLogin;
    this.isHead = head.method === METHOD_HEAD;
    this.isIdempotent = isIdempotentMethod(head.method);
    this.asksUpgrade = head.upgrade !== 0 && !isUnsized;
    if (isUnsized) this.#body.begin(BODY_CHUNKED, 0);
    else this.#body.begin(BODY_SIZED, Math.max(0, head.length));
    this.bodyBytes = end - at;
    const start = endLine(this.#addConnection(isUnsized));
    const stop = this.#body.append(word, at, end, start);
    return stop === REFUSED ? this.#misframed("no") : stop;
  }

  /** Writes the request in SCRATCH to its connection. */
  start(server: Server, end: number, isReused: boolean): void {
    this.server = server;
    this.writes = 1;
    const length = end - SCRATCH;
    if (isReused && length <= ONE_WRITE_BYTES) this.sent.add(SCRATCH, length);
    server.conn.write(SCRATCH, length);
    this.stream.take(this.bodyBytes, server.conn.queuedBytes === 0);
    this.bodyBytes = 0;
  }

  /** Sends the request again, on a new connection. */
  startAgain(server: Server): void {
    const end = this.sent.writeTo(SCRATCH);
    this.sent.clear();
    this.start(server, end, false);
  }

  onFrame(stream: Stream, word: number, at: number, end: number): void {
    const { server } = this;
    const kind = word & KIND_MASK;
    if (kind === RESET) {
      const error = decodeError(buffer.subarray(at, end));
      this.onLost(stream, error ?? new GrapevineError("canceled", "the caller gave up"));
      return;
    }
    if (kind !== DATA || server === undefined) return;
    if (this.isTlsOnly && at < end) {
      if (memory[at] !== HANDSHAKE_RECORD) {
        this.abort(new GrapevineError("unsupported", PLAIN_TEXT, { executed: "no" }));
        return;
      }
      this.isTlsOnly = false;
    }
    if (this.rejection !== undefined) {
      // Some clients read only once they have sent everything.
      stream.take(end - at, true);
      return;
    }
    this.movedAt = this.#clock.now();
    this.writes += 1;
    if (!this.#body.write(server.conn, word, at, end)) {
      this.abort(this.#misframed("unknown"));
      return;
    }
    stream.take(end - at, server.conn.queuedBytes === 0);
    if ((word & FLAG_END) === 0) return;
    if (this.#body.kind === BODY_TUNNEL) server.conn.end();
    else server.onWhole();
  }

  onRoom(): void {
    this.server?.onRoom();
  }

  onLost(_stream: Stream, error: GrapevineError): void {
    this.#abandon(error);
  }

  /**
   * The response head has arrived, or the connection of a tunnel is open. Returns the flags that its
   * frame gets on top.
   */
  answered(status: number): number {
    return this.#attempt.answered(status);
  }

  /** The instance has switched protocols. */
  becomeTunnel(): void {
    this.#body.begin(BODY_TUNNEL, 0);
    if (this.stream.hasGotEnd) this.server?.conn.end();
  }

  fail(error: GrapevineError): void {
    this.stream.reset(this.#isOutside ? outsideError(error) : error);
    this.finish(error);
  }

  /** Ends the request on both sides. */
  abort(error: GrapevineError): void {
    this.stream.reset(error);
    this.#abandon(error);
  }

  /** The instance is done with the request. */
  finish(error?: GrapevineError): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.server = undefined;
    this.rejection?.release();
    this.rejection = undefined;
    this.sent.clear();
    this.#attempt.end(error);
  }

  #abandon(error: GrapevineError): void {
    const { server } = this;
    this.finish(error);
    server?.abandon();
  }

  /** Adds the fields that concern the connection to the instance. */
  #addConnection(isUnsized: boolean): number {
    let to = head.end;
    if (head.takesTrailers && this.asksUpgrade) to = writeText("Connection: TE, Upgrade\r\n", to);
    else if (head.takesTrailers) to = writeText("Connection: TE\r\n", to);
    else if (this.asksUpgrade) to = writeText("Connection: Upgrade\r\n", to);
    return isUnsized ? writeLiteral(CHUNKED, to) : to;
  }

  #misframed(executed: "no" | "unknown"): GrapevineError {
    const message = `the request body cannot be passed to the instance: ${head.message}`;
    return new GrapevineError("bad_request", message, { executed });
  }
}

/** Lets applications tell an unreachable server outside the mesh from an instance of the mesh. */
function outsideError(error: GrapevineError): GrapevineError {
  if (error.short !== "upstream_refused") return error;
  return new GrapevineError("egress_failed", error.message, { cause: error });
}
