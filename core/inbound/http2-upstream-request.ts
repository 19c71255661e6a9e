/** A request to an instance that speaks HTTP/2, and its response. */
import {
  buffer,
  copyRange,
  endLine,
  literal,
  memory,
  NO_BYTES,
  SCRATCH,
  writeBytes,
  writeLiteral,
  writeText,
} from "../bytes/arena.ts";
import { ByteQueue } from "../bytes/byte-queue.ts";
import type { ListEntry } from "../collections/linked-list.ts";
import { type Executed, GrapevineError, type RequestErrorCode } from "../errors.ts";
import { InformationalRate, TOO_MANY_INFORMATIONAL } from "../http/answer-framing.ts";
import { removeFields, section } from "../http/field-lines.ts";
import { decimal, head, REFUSED } from "../http/head.ts";
import { SWITCHING_PROTOCOLS } from "../http/message.ts";
import { parseCarriedTrailers, parseResponse, parseTrailers } from "../http/parse.ts";
import type { Http2Connection } from "../http2/connection.ts";
import { CODE } from "../http2/frames.ts";
import { block } from "../http2/hpack.ts";
import { writeLines, writeRequestLine } from "../http2/hpack-writer.ts";
import type { Http2Stream, StreamHandler } from "../http2/http2-stream.ts";
import { ChunkWriter } from "../stream/chunk-writer.ts";
import {
  DATA,
  FLAG_END,
  FLAG_TRAILERS,
  FLAG_UNSIZED,
  INFORM,
  KIND_MASK,
  REPLY,
  RESET,
} from "../stream/frames.ts";
import type { Stream, StreamEnd } from "../stream/stream.ts";
import { decodeError } from "../stream/wire-error.ts";
import type { InboundAttempt } from "./inbound-attempt.ts";
import { RequestCopy } from "./request-copy.ts";

const TEXT = SCRATCH + 256 * 1024;
const VERSION = literal("HTTP/1.1 ");
const STATUS_DIGITS = 3;

const RECALLS_MAX = 8;

export class Http2UpstreamRequest implements StreamEnd, StreamHandler {
  readonly #stream: Stream;
  readonly #name: string;
  readonly #attempt: InboundAttempt;
  readonly #clock: { now(): number };
  readonly #answer: ChunkWriter;
  /** Undefined until the request has an HTTP/2 stream. */
  #connection: Http2Connection | undefined;
  /** The header block of a request that waits for its stream. */
  #heldBlock: Uint8Array | undefined;
  #http2!: Http2Stream;
  server: { readonly address: string } | undefined;
  /** Its place among the requests on its connection. */
  entry: ListEntry<Http2UpstreamRequest> | undefined;
  /** Parts of the request body that wait for the instance's window. */
  readonly #unsent = new ByteQueue();
  /** Set once the request has ended: trailer fields, possibly empty. */
  #end: Uint8Array | undefined;
  /** Response bytes that were received but not yet returned to the instance's window. */
  #heldBytes = 0;
  /** The header block and the body, as long as they may have to be sent again on another connection. */
  readonly #sent: RequestCopy;
  #blockBytes = 0;
  #recalls = 0;
  #informed: InformationalRate | undefined;
  /** Its caller decides how long to wait for the response. */
  isPatient = false;
  hasDeadline = false;
  /** Its connection uses TLS. */
  isSecure = false;
  #hasHead = false;
  #isOver = false;
  #hasReadEnough = false;
  /** When it got its connection. */
  enteredAt = 0;
  /** When a part of the request or response was last transferred. */
  movedAt = 0;

  /** `name`: the instance, for error messages. */
  constructor(stream: Stream, name: string, attempt: InboundAttempt, clock: { now(): number }) {
    this.#stream = stream;
    this.#name = name;
    this.#attempt = attempt;
    this.#clock = clock;
    this.#sent = new RequestCopy(clock);
    this.#answer = new ChunkWriter(stream);
    stream.end = this;
  }

  get isSending(): boolean {
    return !this.#isOver && !this.#stream.hasGotEnd;
  }

  /** The response is complete, but the instance does not read the rest of the request. */
  get isUnread(): boolean {
    return this.#isOver && this.#unsent.length > 0;
  }

  get hasHead(): boolean {
    return this.#hasHead;
  }

  /** A whole request has a timeout of its own, within which a busy instance may well be silent. */
  get isWatched(): boolean {
    if (this.#isOver) return false;
    return this.#hasHead || (this.isPatient && (!this.hasDeadline || this.isSending));
  }

  /** Sends the request whose neutral head is in SCRATCH; its body begins at `at`. */
  start(connection: Http2Connection, word: number, at: number, end: number): void {
    const isLast = isLastFrame(word);
    this.#open(connection, this.isSecure ? writeSecureHead : writeHead, isLast && at === end);
    if (at < end) this.#send(at, end, isLast);
    else if (isLast) this.#end = NO_BYTES;
  }

  /** Keeps the same until `startHeld`. */
  hold(word: number, at: number, end: number): void {
    const isLast = isLastFrame(word);
    this.#heldBlock = memory.slice(TEXT, writeHead(TEXT, this.isSecure));
    this.#send(at, end, isLast);
  }

  startHeld(connection: Http2Connection): void {
    const held = this.#heldBlock;
    if (held === undefined || this.#isOver) {
      this.entry?.remove();
      return;
    }
    const isWhole = this.#unsent.length === 0 && this.#end?.length === 0;
    this.#heldBlock = undefined;
    this.#open(connection, (to) => writeBytes(held, to), isWhole);
    this.onWindow();
  }

  #open(connection: Http2Connection, write: (to: number) => number, isWhole: boolean): void {
    this.#connection = connection;
    this.#http2 = connection.open(this);
    const writeAndKeep = (to: number) => {
      this.#blockBytes = write(to) - to;
      this.#sent.add(to, this.#blockBytes);
      return to + this.#blockBytes;
    };
    connection.writeHeaders(this.#http2, writeAndKeep, isWhole);
  }

  /**
   * Takes the request back if it follows the last stream that its connection serves. Returns true if it now waits for
   * `startHeld`.
   */
  recall(lastStream: number): boolean {
    if (this.#connection === undefined || this.#http2.id <= lastStream) return false;
    if (!this.#sent.isWhole || this.#recalls === RECALLS_MAX) return false;
    this.#recalls += 1;
    this.#connection.forget(this.#http2);
    this.#connection = undefined;
    const rest = this.#unsent.take();
    const body = SCRATCH + this.#blockBytes;
    this.#unsent.add(body, this.#sent.writeTo(SCRATCH));
    for (const chunk of rest) this.#unsent.adopt(chunk);
    this.#heldBlock = memory.slice(SCRATCH, body);
    this.#sent.clear();
    return true;
  }

  /** The instance has accepted the request by now. */
  releaseCopy(): void {
    this.#sent.drop();
  }

  onFrame(stream: Stream, word: number, at: number, end: number): void {
    const kind = word & KIND_MASK;
    this.movedAt = this.#clock.now();
    if (kind === RESET) {
      const error = decodeError(buffer.subarray(at, end));
      this.onLost(stream, error ?? new GrapevineError("canceled", "the caller gave up"));
    } else if (kind === DATA && (word & FLAG_TRAILERS) !== 0) {
      const fieldsEnd = parseCarriedTrailers(at, end, SCRATCH);
      if (fieldsEnd === REFUSED) {
        this.fail(new GrapevineError("bad_request", `invalid trailers: ${head.message}`));
        return;
      }
      this.#end = memory.slice(SCRATCH, fieldsEnd);
      this.onWindow();
    } else if (kind === DATA) this.#send(at, end, (word & FLAG_END) !== 0);
  }

  onRoom(): void {
    this.#passOn(this.#answer.flush());
    this.#endRequest();
  }

  /** Tells the caller that the instance reads no more, once it has the whole response. */
  #endRequest(): void {
    if (!this.#hasReadEnough || !this.#stream.hasSentEnd) return;
    this.#stream.reset(new GrapevineError("canceled", `${this.#name} has read enough`));
  }

  onLost(_stream: Stream, error: GrapevineError): void {
    // After an early response, the instance may still wait for the rest of the request.
    this.#connection?.reset(this.#http2, CODE.cancel);
    this.entry?.remove();
    this.#finish(error);
  }

  onWindow(): void {
    const connection = this.#connection;
    this.movedAt = this.#clock.now();
    if (connection === undefined) return;
    while (this.#unsent.length > 0) {
      const stop = this.#unsent.peek();
      const isLast = this.#unsent.length === stop - SCRATCH && this.#end?.length === 0;
      const next = connection.writeData(this.#http2, SCRATCH, stop, isLast);
      this.#sent.add(SCRATCH, next - SCRATCH);
      this.#unsent.drop(next - SCRATCH);
      if (next < stop) return;
    }
    this.#stream.take(0, true);
    const end = this.#end;
    if (end === undefined || this.#http2.hasSentEnd) return;
    memory.set(end, SCRATCH);
    const write = (to: number) => writeLines(SCRATCH, SCRATCH + end.length, to);
    if (end.length > 0) connection.writeHeaders(this.#http2, write, true);
    else connection.writeData(this.#http2, SCRATCH, SCRATCH, true);
    this.#leave();
  }

  onHeaders(isLast: boolean): void {
    if (this.#hasHead) {
      this.#onTrailers(isLast);
      return;
    }
    this.releaseCopy();
    const { status, lines, linesEnd } = block;
    let to = writeLiteral(VERSION, TEXT);
    to = writeText(" \r\n", copyRange(status.at, status.end, to));
    const end = endLine(copyRange(lines, linesEnd, to));
    const stream = this.#stream;
    const fault = malformation();
    const next = fault === undefined ? parseResponse(TEXT, end, stream.frame()) : -1;
    if (next < 0 || head.isChunked) {
      this.#blame("upstream_invalid", `sent an invalid response: ${fault ?? head.message}`);
      return;
    }
    const headEnd = endLine(head.end);
    this.movedAt = this.#clock.now();
    if (head.status < 200 && isLast) {
      this.#blame("upstream_invalid", "ended the stream with a 1xx response");
      return;
    }
    if (head.status < 200) {
      this.#informed ??= new InformationalRate();
      if (this.#informed.admits(this.movedAt)) stream.send(INFORM, headEnd, 0);
      else this.#blame("upstream_invalid", `sent ${TOO_MANY_INFORMATIONAL}`);
      return;
    }
    this.#hasHead = true;
    const isUnsized = !isLast && head.length < 0;
    const word = REPLY | this.#attempt.answered(head.status) | (isUnsized ? FLAG_UNSIZED : 0);
    stream.send(isLast ? word | FLAG_END : word, headEnd, 0);
    if (isLast) this.#finish();
  }

  onData(at: number, end: number, isLast: boolean): void {
    if (!this.#hasHead) {
      this.#blame("upstream_invalid", "sent a body before its head");
      return;
    }
    this.#heldBytes += end - at;
    this.#passOn(this.#answer.writeRange(at, end));
    if (!isLast) return;
    this.#answer.end([]);
    this.#finish();
  }

  onReset(code: number): void {
    if (this.#isOver) {
      // The end of its response may still wait for room.
      this.#connection = undefined;
      this.#unsent.clear();
      this.#hasReadEnough = true;
      this.entry?.remove();
      this.#endRequest();
      return;
    }
    // No other code promises that the request has not run.
    if (code === CODE.refusedStream && !this.#hasHead)
      this.#blame("upstream_refused", "refused the request", "no");
    else this.#blame("upstream_reset", `reset the stream (${code})`);
  }

  /** Gives up the rest of a request that was answered long ago and is not being read. */
  endUnread(): void {
    this.#connection?.reset(this.#http2, CODE.cancel);
    this.onReset(CODE.none);
  }

  /** Aborts the request with `error`. */
  fail(reason: GrapevineError): void {
    if (this.#isOver) return;
    const error = this.#connection === undefined ? neverSent(reason) : reason;
    this.#stream.reset(error);
    this.#connection?.reset(this.#http2, CODE.cancel);
    this.#finish(error);
  }

  /** Aborts the request with an error that names the instance. */
  #blame(code: RequestErrorCode, how: string, executed: Executed = "unknown"): void {
    this.fail(new GrapevineError(code, `${this.#name} ${how}`, { executed }));
  }

  #onTrailers(isLast: boolean): void {
    const end = endLine(block.linesEnd);
    if (!isLast || block.fault !== "" || parseTrailers(block.lines, end, SCRATCH) < 0) {
      this.#blame("upstream_invalid", "sent invalid trailers");
      return;
    }
    this.#answer.endWith(SCRATCH, head.end);
    this.#finish();
  }

  #send(at: number, end: number, isLast: boolean): void {
    if (isLast) this.#end = NO_BYTES;
    const connection = this.#unsent.length === 0 ? this.#connection : undefined;
    const next = connection?.writeData(this.#http2, at, end, isLast) ?? at;
    this.#sent.add(at, next - at);
    if (next < end) this.#unsent.add(next, end);
    this.#stream.take(end - at, next === end);
    this.#leave();
  }

  /** Extends the instance's window once the whole response so far was forwarded. */
  #passOn(isTaken: boolean): void {
    if (!isTaken) return;
    this.#connection?.take(this.#http2, this.#heldBytes);
    this.#heldBytes = 0;
  }

  /** Stays with its connection until the instance has both answered and received everything. */
  #leave(): void {
    if (this.#isOver && this.#http2.hasSentEnd) this.entry?.remove();
  }

  #finish(error?: GrapevineError): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.releaseCopy();
    if (error === undefined) this.#leave();
    else {
      this.entry?.remove();
      // Its connection may still list it as held.
      this.#unsent.clear();
      this.#heldBlock = undefined;
    }
    this.#attempt.end(error);
  }
}

/** Returns why the head in `block` is not a valid response (RFC 9113 §8.3.2, §8.6), if it is not. */
function malformation(): string | undefined {
  const { fault, method, status } = block;
  if (fault !== "") return fault;
  if (method.at !== 0) return "a response with :method";
  if (status.end - status.at !== STATUS_DIGITS) return "a missing or invalid :status";
  const isSwitch = decimal(status.at, status.end) === SWITCHING_PROTOCOLS;
  return isSwitch ? "the status 101, which HTTP/2 does not have" : undefined;
}

/** Encodes the neutral head in SCRATCH. */
function writeHead(to: number, isSecure = false): number {
  const { authority, authorityEnd } = head;
  // HTTP/2 has neither this field nor the 101 that it asks for.
  if (head.upgrade !== 0) removeFields(["upgrade"]);
  return writeLines(
    section.start,
    head.end,
    writeRequestLine(SCRATCH, authority, authorityEnd, isSecure, to),
  );
}

function writeSecureHead(to: number): number {
  return writeHead(to, true);
}

/** A request that asks for an upgrade has no body, but its stream stays open. */
function isLastFrame(word: number): boolean {
  return (word & FLAG_END) !== 0 || head.upgrade !== 0;
}

function neverSent({ short, message, retryable }: GrapevineError): GrapevineError {
  return new GrapevineError(short, message, { executed: "no", retryable });
}
