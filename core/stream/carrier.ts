/**
 * Carries the frames of many streams between two nodes, in both directions. Frames sent in one
 * event-loop turn are collected in a page of the arena and leave as one *run*. A link between
 * agents is a carrier, and so is the loopback of a node: requests for local instances take the same
 * path.
 */
import { buffer, PAGE_BYTES, READ, words } from "../bytes/arena.ts";
import { givePage, type PageHolder, takePage } from "../bytes/pages.ts";
import { IdTable } from "../collections/id-table.ts";
import { GrapevineError } from "../errors.ts";
import { HEAD_BYTES_MAX, RETRYABLE_BODY_BYTES_MAX } from "../limits.ts";
import type { NodeId } from "../types.ts";
import {
  closeFrame,
  DATA,
  FLAG_BACK,
  FLAG_END,
  FLAG_TRAILERS,
  FRAME_HEADER_BYTES,
  KIND_MASK,
  OPEN,
} from "./frames.ts";
import { DEAF, Stream, type StreamEnd, WINDOW_BYTES_MAX } from "./stream.ts";

/** Accepts a stream opened by the peer. The bytes are the payload of its OPEN frame. */
export type AcceptStream = (stream: Stream, word: number, at: number, end: number) => void;

export const refuseStream: AcceptStream = (stream) =>
  stream.reset(new GrapevineError("unsupported", "this agent accepts no streams"));

/**
 * A longer run is sent without waiting for the end of the turn. With one more body frame, it still
 * fits into one sealed message.
 */
const RUN_BYTES = 2 * 1024;
/** Room for the longest frame: a retried request with its opening. */
const FRAME_ROOM_BYTES = HEAD_BYTES_MAX + RETRYABLE_BODY_BYTES_MAX + 32 * 1024;
/** Large bodies share this much of a turn, so that small messages never wait for more. */
const BURST_BYTES = 256 * 1024;
/** Bodies up to this size count as small. */
const SMALL_BODY_BYTES = 64 * 1024;

export abstract class Carrier implements PageHolder {
  /** The node at the other end. */
  readonly peer: NodeId;
  /** Its IP address; "" if it is on this host. */
  readonly peerAddress: string;
  /** Id of the last stream that was accepted from the peer. */
  lastServed = 0;
  /** The frames being collected include some of streams that the peer has opened. */
  protected hasAnswers = false;
  readonly #asked = new IdTable<Stream>();
  readonly #served = new IdTable<Stream>();
  #waiting: Stream[] = [];
  #idleAsked = 0;
  #idleServed = 0;
  #lastAsked = 0;
  #lastOpened = 0;
  #page = 0;
  /** Where the next frame begins. */
  #at = 0;
  #burst = 0;

  protected constructor(peer: NodeId, peerAddress = "") {
    this.peerAddress = peerAddress;
    this.peer = peer;
  }

  /** Open streams, in both directions. */
  get size(): number {
    return this.#asked.size + this.#served.size;
  }

  /** Streams that this side has opened, without the idle ones. */
  get activeAsked(): number {
    return this.#asked.size - this.#idleAsked;
  }

  /** The same for those of the peer. */
  get activeServed(): number {
    return this.#served.size - this.#idleServed;
  }

  get servedSize(): number {
    return this.#served.size;
  }

  /** Id of the last stream that the peer has opened. */
  get lastOpened(): number {
    return this.#lastOpened;
  }

  /** Whether the peer reads the extension of an opening. */
  get acceptsExtension(): boolean {
    return true;
  }

  open(end: StreamEnd): Stream {
    this.#lastAsked = this.takeStreamId();
    const stream = new Stream(this, this.#lastAsked, false, end);
    this.#asked.set(stream.id, stream);
    return stream;
  }

  hasRoomFor({ sentBytes }: Stream): boolean {
    return !this.isFull && (sentBytes < SMALL_BODY_BYTES || this.#burst < BURST_BYTES);
  }

  /** Wakes the stream in a later turn, once there is room. */
  wakeLater(stream: Stream): void {
    this.#waiting.push(stream);
    this.flushSoon();
  }

  frame(): number {
    if (this.#page !== 0 && this.#page + PAGE_BYTES - this.#at < FRAME_ROOM_BYTES) this.flush();
    if (this.#page === 0) {
      this.#page = takePage(this);
      this.#at = this.#page;
      this.flushSoon();
    }
    return this.#at + FRAME_HEADER_BYTES;
  }

  /** Completes the frame whose payload was written from `frame()` up to `end`. */
  close(stream: Stream, word: number, end: number): void {
    const { id, isServed, sentBytes } = stream;
    if (isServed) this.hasAnswers = true;
    if (sentBytes >= SMALL_BODY_BYTES) this.#burst += end - this.#at;
    this.#at = closeFrame(this.#at, id, isServed ? word | FLAG_BACK : word, end);
    if (this.#at - this.#page > RUN_BYTES) this.flush();
  }

  /** Sends the collected frames. */
  flush(): void {
    const page = this.#page;
    if (page === 0) return;
    this.#page = 0;
    if (this.#at > page) this.sendRun(page, this.#at);
    givePage(page, this);
  }

  /** Starts a new turn: streams that wait for room continue. */
  beginTurn(): void {
    this.#burst = 0;
    if (this.#waiting.length === 0 || this.isFull) return;
    for (const stream of this.#waiting.splice(0)) stream.wake();
  }

  forget(stream: Stream): void {
    (stream.isServed ? this.#served : this.#asked).delete(stream.id);
    if (!stream.isIdle) return;
    if (stream.isServed) this.#idleServed -= 1;
    else this.#idleAsked -= 1;
  }

  /** Counts the stream as idle. Returns false if there are too many of those. */
  addIdle({ isServed }: Stream): boolean {
    if ((isServed ? this.#idleServed : this.#idleAsked) >= this.idleMax(isServed)) return false;
    if (isServed) this.#idleServed += 1;
    else this.#idleAsked += 1;
    return true;
  }

  protected idleMax(_isServed: boolean): number {
    return Number.POSITIVE_INFINITY;
  }

  /** Reads a run from the peer. Returns the protocol rule that it violates, if any. */
  receive(bytes: Buffer, from = 0, to = bytes.length): string | undefined {
    const stop = READ + bytes.copy(buffer, READ, from, to);
    let at = READ;
    while (at + FRAME_HEADER_BYTES <= stop) {
      const first = at >> 2;
      const payload = at + FRAME_HEADER_BYTES;
      const length = words[first] as number;
      if (length < 0 || length > stop - payload) return "a frame that exceeds its run";
      const end = payload + length;
      const rule = this.#receive(
        words[first + 1] as number,
        words[first + 2] as number,
        payload,
        end,
      );
      if (rule !== undefined) return rule;
      at = (end + 3) & ~3;
    }
    return at === stop ? undefined : "a run that ends with a partial frame";
  }

  /** The peer is no longer reachable: ends all streams. */
  fail(errorOf: (stream: Stream) => GrapevineError): void {
    const asked = this.#asked.list();
    const served = this.#served.list();
    for (const stream of [...asked, ...served]) stream.close();
    for (const stream of asked) this.#lose(stream, errorOf(stream));
    if (served.length > 0) {
      const error = new GrapevineError("canceled", `the link to ${this.peer} ended`);
      for (const stream of served) this.#lose(stream, error);
    }
    if (this.#page !== 0) givePage(this.#page, this);
    this.#page = 0;
  }

  #lose(stream: Stream, error: GrapevineError): void {
    try {
      stream.end.onLost(stream, error);
    } catch (bug) {
      this.throwLater(bug);
    }
  }

  /** Ends one stream because of a bug, which must not cost the others their frames. */
  #onBug(stream: Stream, bug: unknown): undefined {
    const error = new GrapevineError(
      "internal",
      "a bug has ended this request; see the agent's log",
    );
    this.throwLater(bug);
    stream.reset(error);
    this.#lose(stream, error);
  }

  /** Reports a change in the number of body bytes that wait for their reader. */
  hold(_stream: Stream, _bytes: number): void {}

  /** A frame has arrived for a stream whose reader is behind. Returns an error if it must not hold any more. */
  onHeld(_stream: Stream): GrapevineError | undefined {
    return undefined;
  }

  /** The widest window that the stream may grant now. */
  windowLimit(_stream: Stream): number {
    return WINDOW_BYTES_MAX;
  }

  protected servedStreams(): readonly Stream[] {
    return this.#served.list();
  }

  /** Returns how much of `wanted` a window may grow by, out of the pool of all streams. */
  takeFromPool(_stream: Stream, wanted: number): number {
    return wanted;
  }

  giveToPool(_stream: Stream, _bytes: number): void {}

  /** Greater than all previous ids. */
  protected abstract takeStreamId(): number;
  /** True if bodies must wait. */
  abstract readonly isFull: boolean;
  /** Schedules `flush`, and then `beginTurn`, for the end of this turn. */
  protected abstract flushSoon(): void;
  /** The run is in the arena, and only valid during the call. */
  protected abstract sendRun(at: number, end: number): void;
  protected abstract accept(stream: Stream, word: number, at: number, end: number): void;
  /** Throws the error once this turn's frames have been handled. */
  protected abstract throwLater(error: unknown): void;

  #receive(id: number, word: number, at: number, end: number): string | undefined {
    const isAnswer = (word & FLAG_BACK) !== 0;
    const isLastData = (word & (KIND_MASK | FLAG_END)) === (DATA | FLAG_END);
    if ((word & FLAG_TRAILERS) !== 0 && !isLastData) return "trailers that do not end a body";
    if ((word & KIND_MASK) === OPEN && !isAnswer) {
      if (id <= this.#lastOpened) return `stream ${id}, which was opened out of order`;
      this.#lastOpened = id;
      const opened = new Stream(this, id, true, DEAF);
      opened.hasGotEnd = (word & FLAG_END) !== 0;
      try {
        this.accept(opened, word, at, end);
      } catch (bug) {
        this.#onBug(opened, bug);
      }
      if (!opened.isClosed) this.#served.set(id, opened);
      return undefined;
    }
    const stream = (isAnswer ? this.#asked : this.#served).get(id);
    if (stream !== undefined) {
      try {
        return stream.receive(word, at, end);
      } catch (bug) {
        return this.#onBug(stream, bug);
      }
    }
    // The peer may have sent it before it learned that the stream was closed here.
    const wasOpen = id <= (isAnswer ? this.#lastAsked : this.#lastOpened);
    return wasOpen ? undefined : `a frame for stream ${id}, which was never opened`;
  }
}
