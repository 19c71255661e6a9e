/**
 * The part of a request that the caller has sent so far. It is forwarded to the current attempt and
 * kept, up to a limit, so that a retry can start with the same bytes. Between attempts, it is
 * buffered.
 */
import { endLine, memory, SCRATCH } from "../bytes/arena.ts";
import { Kept } from "../bytes/kept.ts";
import type { BodyReader } from "../http/body.ts";
import { head, REFUSED, refuse } from "../http/head.ts";
import { escapeTarget } from "../http/rewrite-head.ts";
import { RETRYABLE_BODY_BYTES_MAX } from "../limits.ts";
import { FLAG_END, FLAG_TUNNEL, FLAG_UNSIZED, OPEN } from "../stream/frames.ts";
import { type Opening, writeOpening } from "../stream/opening.ts";
import type { Stream } from "../stream/stream.ts";
import { isOverlong, OVERLONG } from "./added-fields.ts";

/** Body bytes that go out with the head. */
const FIRST_BODY_BYTES = 16 * 1024;

export class Outgoing {
  #body!: BodyReader;
  readonly #kept = new Kept();
  #word = OPEN | FLAG_TUNNEL;
  #headBytes = 0;
  /** A tunnel, or a request that may become one: each direction ends independently. */
  #staysOpen = true;
  #stream: Stream | undefined;
  #isStarved = false;

  /** Starts over as a tunnel; `begin` turns it into a request. */
  open(body: BodyReader): void {
    this.#body = body;
    this.#kept.clear();
    this.#word = OPEN | FLAG_TUNNEL;
    this.#headBytes = 0;
    this.#staysOpen = true;
    this.#stream = undefined;
    this.#isStarved = false;
  }

  /** Body bytes that the caller has sent. */
  get bytes(): number {
    return this.#body.bytes;
  }

  /** How the caller frames the rest of the body. */
  get bodyKind(): number {
    return this.#body.kind;
  }

  /** Whether everything received so far can be sent again. */
  get isKept(): boolean {
    return this.#kept.isWhole;
  }

  /** Whether the request is complete and can be sent again. */
  get isComplete(): boolean {
    return this.#body.isDone && !this.#staysOpen && this.#kept.isWhole;
  }

  /** The caller has to wait, and will be notified. */
  get isBlocked(): boolean {
    return this.#isStarved || this.#stream?.isWaiting === true;
  }

  /**
   * Takes the neutral head in SCRATCH and what the body has between `at` and `end`. Gives where it
   * stopped, or REFUSED.
   */
  begin(at: number, end: number): number {
    const body = this.#body;
    if (isOverlong()) return refuse("header_too_large", OVERLONG);
    const bodyStart = endLine(head.end);
    this.#word = head.isChunked ? OPEN | FLAG_UNSIZED : OPEN;
    this.#staysOpen = head.upgrade !== 0;
    this.#headBytes = bodyStart - SCRATCH;
    this.#kept.add(SCRATCH, this.#headBytes);
    if (body.isDone) return at;
    const next = body.take(at, end, bodyStart, FIRST_BODY_BYTES);
    if (next !== REFUSED) this.#keep(bodyStart);
    return next;
  }

  /**
   * Starts an attempt with everything received so far. Returns true if the caller may send more.
   */
  openStream(stream: Stream, opening: Opening): boolean {
    const { trailers } = this.#kept;
    const isWhole = this.#body.isDone && trailers === undefined && !this.#staysOpen;
    const start = writeOpening(opening, stream.frame());
    let end = this.#kept.writeTo(start);
    // Agents that know no extensions also refuse raw UTF-8 and fragments in a target.
    if (!stream.carrier.acceptsExtension && this.#headBytes > 0) end = escapeTarget(start, end);
    const length = this.#kept.length - this.#headBytes;
    stream.send(isWhole ? this.#word | FLAG_END : this.#word, end, length);
    if (trailers !== undefined) stream.sendTrailers(trailers);
    const wasStarved = this.#isStarved;
    this.#isStarved = false;
    this.#stream = stream;
    return wasStarved;
  }

  /** The attempt has ended, but its instance reads on. */
  goOn(stream: Stream): void {
    this.#stream = stream;
    this.#isStarved = false;
  }

  /** The attempt has ended; another one may follow. */
  closeStream(): void {
    // The caller may be waiting for the attempt that ended.
    this.#isStarved ||= this.#stream?.isWaiting === true;
    this.#stream = undefined;
  }

  /** Forwards the body between `at` and `end`. Returns the offset where it stopped, or REFUSED. */
  sendBody(at: number, end: number): number {
    const stream = this.#stream;
    if (stream === undefined) return this.#hold(at, end);
    const next = stream.sendBody(this.#body, at, end, this.#kept);
    if (this.bytes > RETRYABLE_BODY_BYTES_MAX) this.release();
    return next;
  }

  /** Ends a body that its sender frames otherwise; its trailer fields lie between `at` and `end`. */
  endBody(at: number, end: number): void {
    const stream = this.#stream;
    this.#body.finish();
    if (end > at) this.#kept.addTrailers(at, end - at);
    if (stream === undefined) return;
    if (end > at) stream.sendTrailers(memory.slice(at, end));
    else stream.sendEnd();
  }

  /** No other attempt will be made. */
  release(): void {
    if (this.#kept.isWhole) this.#kept.drop();
  }

  #hold(first: number, end: number): number {
    const body = this.#body;
    let at = first;
    while (at < end && !body.isDone) {
      const room = RETRYABLE_BODY_BYTES_MAX - body.bytes;
      if (room <= 0) {
        this.#isStarved = true;
        break;
      }
      const next = body.take(at, end, SCRATCH, room);
      if (next === REFUSED) return REFUSED;
      this.#keep(SCRATCH);
      if (next === at) break;
      at = next;
    }
    return at;
  }

  #keep(from: number): void {
    const length = this.#body.end - from;
    if (this.#body.hasTrailers) this.#kept.addTrailers(from, length);
    else this.#kept.add(from, length);
  }
}
