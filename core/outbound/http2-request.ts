/** A request on a client's HTTP/2 connection, and its response. */

import {
  copyRange,
  endLine,
  literal,
  memory,
  NO_BYTES,
  readInternedText,
  SCRATCH,
  writeBytes,
  writeLiteral,
  writeText,
} from "../bytes/arena.ts";
import { ByteQueue } from "../bytes/byte-queue.ts";
import { GrapevineError } from "../errors.ts";
import { isWorthInforming } from "../http/answer-framing.ts";
import { BODY_NONE, BODY_TUNNEL, BodyReader } from "../http/body.ts";
import { encodeFailure, failureBodyBytes } from "../http/failure.ts";
import { removeFields, section } from "../http/field-lines.ts";
import { head, REFUSED } from "../http/head.ts";
import { parseCarriedTrailers, parseRequest, parseTrailers } from "../http/parse.ts";
import { type ParsedRequest, readParsedRequest } from "../http/parsed-request.ts";
import type { Http2Connection } from "../http2/connection.ts";
import { CODE } from "../http2/frames.ts";
import { grpcStatusLines } from "../http2/grpc.ts";
import { block } from "../http2/hpack.ts";
import { writeLines, writeStatus } from "../http2/hpack-writer.ts";
import type { Http2Stream, StreamHandler } from "../http2/http2-stream.ts";
import { UNREAD_BODY_BYTES_MAX } from "../limits.ts";
import type { Caller } from "../router/caller.ts";
import type { ProxyUser } from "../router/front.ts";
import type { Request } from "../router/request.ts";
import type { Requests } from "../router/requests.ts";
import type { Conn } from "../sockets.ts";
import { FLAG_END, FLAG_TRAILERS } from "../stream/frames.ts";
import { type ClientContext, endsConnection } from "./client-context.ts";
import type { ListenerMode } from "./destination.ts";
import { readDestination, readOutboundRequest, readUser } from "./read-request.ts";
import { writeRequestId } from "./response-writer.ts";

/** Heads are converted to text here, clear of the header block they are read from. */
const TEXT = SCRATCH + 256 * 1024;
const SPACE = literal(" ");
const HOST = literal(" HTTP/1.1\r\nHost: ");
const GRPC_FAILURE = "content-type: application/grpc\r\n";
/** Time for a client to read an early response before its stream is reset. */
const DROPPING_MS = 1_000;

/** Shared by the requests of a connection. */
export interface Http2RequestOwner {
  readonly conn: Conn;
  readonly connection: Http2Connection;
  readonly requests: Requests;
  readonly context: ClientContext;
  readonly mode: ListenerMode;
  readonly user: ProxyUser | undefined;
  /** Requests that were answered early, and whose rest is still being forwarded or dropped. */
  readonly unfinished: Set<Http2Request>;
  /** Asks the client to open no further streams. */
  drain(): void;
}

/** Body chunks that wait to be sent, and what follows them. */
interface Waiting {
  readonly chunks: ByteQueue;
  /** Trailer fields, possibly empty; undefined until the body has ended. */
  end: Uint8Array | undefined;
}

export class Http2Request implements Caller, StreamHandler {
  readonly #owner: Http2RequestOwner;
  readonly #stream: Http2Stream;
  readonly #body = new BodyReader();
  /** Undefined once it has ended. */
  #request: Request | undefined;
  #requestId: string | undefined;
  #isGrpc = false;
  #isHead = false;
  #hasHead = false;
  /** Body bytes that must follow, according to Content-Length; undefined without one. */
  #leftBytes: number | undefined;
  /** Body bytes that were discarded because nobody reads them. */
  #droppedBytes = 0;
  /** When a sweep first found the request answered and its body unread. */
  #droppingSince: number | undefined;
  readonly #unsent: Waiting = { chunks: new ByteQueue(), end: undefined };
  readonly #unanswered: Waiting = { chunks: new ByteQueue(), end: undefined };

  constructor(owner: Http2RequestOwner, stream: Http2Stream) {
    this.#owner = owner;
    this.#stream = stream;
    stream.handler = this;
  }

  /** Other clients stop reading for good reasons, such as a download that is paused. */
  get isWatched(): boolean {
    return this.#isGrpc;
  }

  /** Starts the request whose head is in `block`. */
  start(isLast: boolean): void {
    if (block.isTooLong) {
      this.onFail(new GrapevineError("header_too_large", block.fault));
      return;
    }
    const fault = malformation();
    if (fault !== undefined) {
      this.#breakOff(fault);
      return;
    }
    const parsed = this.#parse(isLast);
    if (parsed instanceof GrapevineError) {
      this.onFail(parsed);
      return;
    }
    const { context, requests, conn, mode } = this.#owner;
    const user = readUser(context) ?? this.#owner.user;
    const destination = readDestination(parsed, mode, context, user);
    if (destination instanceof GrapevineError) {
      this.onFail(destination);
      return;
    }
    const front = readOutboundRequest(parsed, destination, conn, mode, context, user, true);
    const created = requests.create(front, this.#body, this);
    this.#request = created;
    this.#requestId = created.id;
    created.begin(0, 0);
  }

  onHeaders(isLast: boolean): void {
    const end = endLine(block.linesEnd);
    const isFine = isLast && block.fault === "" && block.status.at === 0;
    if (!isFine || parseTrailers(block.lines, end, SCRATCH) < 0) {
      this.#breakOff(`invalid trailers: ${block.fault || head.message}`);
      return;
    }
    this.#unsent.end = memory.slice(SCRATCH, head.end);
    this.onRoom();
  }

  onData(at: number, end: number, isLast: boolean): void {
    const { connection } = this.#owner;
    if (this.#request === undefined) {
      connection.take(this.#stream, end - at);
      this.#droppedBytes += end - at;
      if (this.#stream.hasSentEnd) this.#over();
      return;
    }
    if (this.#leftBytes !== undefined) this.#leftBytes -= end - at;
    if ((this.#leftBytes ?? 0) < 0) {
      this.#breakOff("a body that is longer than its Content-Length");
      return;
    }
    const next = this.#unsent.chunks.length === 0 ? this.#take(at, end) : at;
    if (next < end) this.#unsent.chunks.add(next, end);
    if (!isLast) return;
    this.#unsent.end = NO_BYTES;
    this.#sendOn();
  }

  /** Sends one chunk, so that the streams of the connection take turns. */
  onWindow(): void {
    const { chunks } = this.#unanswered;
    if (chunks.length > 0) {
      const end = chunks.peek();
      chunks.drop(this.#write(SCRATCH, end, chunks.length === end - SCRATCH) - SCRATCH);
      this.#stream.isWaiting = chunks.length > 0;
      if (this.#stream.isWaiting) return;
    }
    this.#endAnswer();
    this.#request?.take(0, true);
  }

  onReset(code: number): void {
    const request = this.#request;
    this.#request = undefined;
    this.#owner.unfinished.delete(this);
    const message = `the client reset the stream (${code})`;
    request?.cancel(new GrapevineError("canceled", message));
  }

  onRoom(): void {
    this.#sendOn();
    if (this.#stream.hasSentEnd) this.#over();
  }

  onIdle(): void {
    this.#stream.isIdle = true;
  }

  onInform(): void {
    const { status, end } = head;
    const { connection, conn } = this.#owner;
    if (!isWorthInforming(conn)) return;
    connection.writeHeaders(
      this.#stream,
      (to) => writeLines(section.start, end, writeStatus(status, to)),
      false,
    );
  }

  onReply(word: number, at: number, end: number): void {
    const isWhole = (word & FLAG_END) !== 0 && at === end;
    if (head.upgrade !== 0) removeFields(["upgrade"]);
    const { status, end: headEnd } = head;
    this.#hasHead = true;
    const fieldsEnd = writeRequestId(this.#requestId, headEnd);
    this.#owner.connection.writeHeaders(
      this.#stream,
      (to) => writeLines(section.start, fieldsEnd, writeStatus(status, to)),
      isWhole,
    );
    if (isWhole) this.#over();
    else this.onBody(word, at, end);
  }

  onBody(word: number, at: number, end: number): void {
    const { chunks } = this.#unanswered;
    if ((word & FLAG_TRAILERS) !== 0) {
      if ((word & FLAG_END) !== 0) this.#onTrailers(at, end);
      return;
    }
    if ((word & FLAG_END) !== 0) this.#unanswered.end = NO_BYTES;
    if (end > at) {
      const next = chunks.length === 0 ? this.#write(at, end, true) : at;
      if (next < end) chunks.add(next, end);
      const isThrough = next === end && this.#owner.conn.queuedBytes === 0;
      this.#request?.take(end - at, isThrough);
      // Credit is returned once the kernel has accepted everything.
      if (next === end && !isThrough) this.#stream.isWaiting = true;
    }
    if (chunks.length === 0) this.#endAnswer();
  }

  /** They come from another agent, and the encoder relies on well-formed lines. */
  #onTrailers(at: number, end: number): void {
    const fieldsEnd = parseCarriedTrailers(at, end, SCRATCH);
    if (fieldsEnd !== REFUSED) {
      this.#endWith(SCRATCH, fieldsEnd);
      return;
    }
    const error = new GrapevineError("upstream_invalid", `invalid trailers: ${head.message}`);
    this.#request?.cancel(error);
    this.onFail(error);
  }

  /** Sends trailer fields after the chunks that wait. */
  #endWith(at: number, end: number): void {
    if (this.#unanswered.chunks.length === 0) this.#writeEnd(at, end);
    else this.#unanswered.end = memory.slice(at, end);
  }

  failureBytes(error: GrapevineError): number {
    return this.#isGrpc ? 0 : failureBodyBytes(error, this.#isHead);
  }

  onFail(error: GrapevineError): void {
    const { connection } = this.#owner;
    const stream = this.#stream;
    this.#request = undefined;
    if (endsConnection(this.#owner.context, error)) this.#owner.drain();
    if (this.#isGrpc && this.#hasHead) {
      // The status of a call follows the messages that have arrived.
      this.#endWith(TEXT, writeText(grpcStatusLines(error), TEXT));
    } else if (this.#isGrpc) {
      const end = writeText(GRPC_FAILURE + grpcStatusLines(error), TEXT);
      connection.writeHeaders(stream, (to) => writeLines(TEXT, end, writeStatus(200, to)), true);
      this.#over();
    } else if (this.#hasHead) connection.reset(stream, CODE.internal);
    else this.#refuse(error);
  }

  /** Converts the head in `block` to text and parses it like any other. */
  #parse(isLast: boolean): ParsedRequest | GrapevineError {
    const { method, path, authority } = block;
    let to = copy(method, TEXT);
    to = copy(path, writeLiteral(SPACE, to));
    if (authority.at === 0) to = writeText(" HTTP/1.1\r\n", to);
    else to = endLine(copy(authority, writeLiteral(HOST, to)));
    const end = endLine(copyRange(block.lines, block.linesEnd, to));
    if (parseRequest(TEXT, end, SCRATCH) < 0) return new GrapevineError(head.code, head.message);
    // Without a Content-Length, the last frame ends the body.
    head.isChunked = !isLast && head.length < 0;
    this.#isGrpc = head.isGrpc;
    const parsed = readParsedRequest(SCRATCH);
    if ("code" in parsed) return new GrapevineError(parsed.code, parsed.message);
    if (isLast && head.length > 0) {
      return new GrapevineError("bad_request", "a body that is shorter than its Content-Length");
    }
    this.#isHead = parsed.request.method === "HEAD";
    this.#leftBytes = head.length < 0 ? undefined : head.length;
    // Trailers may follow the last byte.
    this.#body.begin(isLast ? BODY_NONE : BODY_TUNNEL, 0);
    return parsed;
  }

  #take(at: number, end: number): number {
    const request = this.#request;
    if (request === undefined || this.#body.isDone) return end;
    const next = request.sendBody(at, end);
    if (next === REFUSED) return end;
    this.#owner.connection.take(this.#stream, next - at);
    return next;
  }

  /** Forwards as much of the body as the request accepts. */
  #sendOn(): void {
    const { chunks, end } = this.#unsent;
    while (chunks.length > 0) {
      const stop = chunks.peek();
      const next = this.#take(SCRATCH, stop);
      chunks.drop(next - SCRATCH);
      if (next < stop) return;
    }
    if (end === undefined || this.#request === undefined) return;
    this.#unsent.end = undefined;
    if ((this.#leftBytes ?? 0) > 0) {
      this.#breakOff("a body that is shorter than its Content-Length");
    } else if (!this.#body.isDone) {
      memory.set(end, SCRATCH);
      this.#request.endBody(SCRATCH, SCRATCH + end.length);
      // Of a request that was answered early, this was the last part.
      if (this.#stream.hasSentEnd) this.#over();
    }
  }

  /** Aborts a request that cannot be forwarded. */
  #breakOff(message: string): void {
    const request = this.#request;
    const { context, conn } = this.#owner;
    this.#request = undefined;
    context.onClientFault(conn.remote, "bad_request", message);
    request?.cancel(new GrapevineError("bad_request", message));
    this.#owner.connection.reject(this.#stream, CODE.protocol);
  }

  /** Writes body bytes. The last of them end the stream unless trailers follow. */
  #write(at: number, end: number, isLastChunk: boolean): number {
    const { end: trailers } = this.#unanswered;
    const isLast = isLastChunk && trailers?.length === 0;
    return this.#owner.connection.writeData(this.#stream, at, end, isLast);
  }

  #endAnswer(): void {
    const { end } = this.#unanswered;
    if (end !== undefined) this.#writeEnd(SCRATCH, writeBytes(end, SCRATCH));
  }

  /** Ends the response with the trailer fields between `at` and `end`, if there are any. */
  #writeEnd(at: number, end: number): void {
    const { connection } = this.#owner;
    if (at === end) connection.writeData(this.#stream, at, end, true);
    else connection.writeHeaders(this.#stream, (to) => writeLines(at, end, to), true);
    this.#over();
  }

  /** The client is gone. Its connection has forgotten the stream if both directions had ended. */
  abandon(): void {
    this.onReset(CODE.cancel);
  }

  /** The response is complete. The rest of the request may still be needed. */
  #over(): void {
    const { unfinished } = this.#owner;
    if (this.#request?.isReadOn === true) {
      unfinished.add(this);
      return;
    }
    this.#request?.release();
    this.#request = undefined;
    // Some clients, such as curl 7.88, lose a response that arrives together with a reset.
    const isWorthWaiting = !this.#isGrpc && this.#droppedBytes <= UNREAD_BODY_BYTES_MAX;
    if (this.#stream.hasGotEnd || !isWorthWaiting) {
      this.#leave();
      return;
    }
    unfinished.add(this);
    const { chunks } = this.#unsent;
    this.#owner.connection.take(this.#stream, chunks.length);
    chunks.clear();
  }

  /** Ends a request that was answered, and whose client neither ends nor resets it. */
  onSweep(now: number): void {
    if (this.#request !== undefined) return;
    this.#droppingSince ??= now;
    if (now - this.#droppingSince >= DROPPING_MS) this.#leave();
  }

  #leave(): void {
    this.#owner.unfinished.delete(this);
    if (!this.#stream.hasGotEnd) this.#owner.connection.reset(this.#stream, CODE.none);
  }

  #refuse(error: GrapevineError): void {
    const { connection } = this.#owner;
    const asked = { isHead: this.#isHead, isOld: false };
    const text = encodeFailure(error, asked, this.#requestId, true);
    const fields = text.indexOf("\r\n") + 2;
    const body = text.indexOf("\r\n\r\n") + 4;
    const end = writeText(text, TEXT);
    const status = error.status === 0 ? 500 : error.status;
    const isWhole = body === text.length;
    this.#hasHead = true;
    connection.writeHeaders(
      this.#stream,
      (to) => writeLines(TEXT + fields, TEXT + body - 2, writeStatus(status, to)),
      isWhole,
    );
    if (isWhole) {
      this.#over();
      return;
    }
    this.#unanswered.chunks.add(TEXT + body, end);
    this.#unanswered.end = NO_BYTES;
    this.onWindow();
  }
}

const SLASH = 47;
const ASTERISK = 42;

/** Returns why the head in `block` is not a valid request (RFC 9113 §8.3.1), if it is not. */
function malformation(): string | undefined {
  const { method, path, scheme, fault } = block;
  if (fault !== "") return fault;
  if (block.status.at !== 0) return "a request with :status";
  if (method.at === 0 || readInternedText(method.at, method.end) === "CONNECT")
    return "a missing or unsupported method";
  if (path.at === 0 || scheme.at === 0) return "a request without :path or :scheme";
  const isPath = path.end > path.at && (memory[path.at] === SLASH || memory[path.at] === ASTERISK);
  return isPath ? undefined : "an invalid :path";
}

function copy({ at, end }: { readonly at: number; readonly end: number }, to: number): number {
  return copyRange(at, end, to);
}
