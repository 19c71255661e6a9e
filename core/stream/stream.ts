/**
 * One end of a stream. Each direction has a window that bounds the bytes sent but not yet written
 * to the receiver's connection.
 */
import { memory, words } from "../bytes/arena.ts";
import type { Kept } from "../bytes/kept.ts";
import type { GrapevineError } from "../errors.ts";
import type { BodyReader } from "../http/body.ts";
import { REFUSED } from "../http/head.ts";
import type { Carrier } from "./carrier.ts";
import { CREDIT, DATA, FLAG_END, FLAG_TRAILERS, IDLE, KIND_MASK, OPEN, RESET } from "./frames.ts";
import type { Pacer } from "./pacer.ts";
import { encodeError } from "./wire-error.ts";

export interface StreamEnd {
  /** A frame from the peer. The payload is only valid during the call. */
  onFrame(stream: Stream, word: number, at: number, end: number): void;
  /** More can be sent, after `room` was 0. */
  onRoom(stream: Stream): void;
  /** The stream has ended with its link. */
  onLost(stream: Stream, error: GrapevineError): void;
}

/** Learns that the peer has declared a stream idle. */
export interface IdleWatcher {
  onIdle(stream: Stream): void;
}

/** The end of a stream that nobody listens to. */
export const DEAF: StreamEnd = { onFrame() {}, onRoom() {}, onLost() {} };

/** Initial window of each direction. */
const FIRST_WINDOW_BYTES = 64 * 1024;
/** Windows grow up to this size while their reader keeps up and the carrier's pool allows it. */
export const WINDOW_BYTES_MAX = 512 * 1024;
/** Allowed beyond the window: a retried request begins with everything that was kept of it. */
const SLACK_BYTES = 128 * 1024;
/** Longer bodies are split into frames of this size, so that streams take turns. */
export const BODY_FRAME_BYTES = 60 * 1024;

export class Stream {
  readonly id: number;
  readonly carrier: Carrier;
  /** Opened by the peer. */
  readonly isServed: boolean;
  end: StreamEnd;
  /** Position of its first frame in the queue of the link; infinite until it is queued. */
  position = Number.POSITIVE_INFINITY;
  /** Body bytes sent. */
  sentBytes = 0;
  hasSentEnd = false;
  hasGotEnd = false;
  isClosed = false;
  /** Set where a policy limits the bytes of the service. */
  pacer: Pacer | undefined;
  /** It counts towards the limits on idle streams instead of those on requests, until it ends. */
  isIdle = false;
  idleWatcher: IdleWatcher | undefined;
  /** Includes this stream while it is idle. */
  idleTally: { count: number } | undefined;
  #credit = FIRST_WINDOW_BYTES;
  /** The window granted to the peer. */
  #window = FIRST_WINDOW_BYTES;
  /** The widest window so far. The peer may have filled it before it learned of a narrower one. */
  #widest = FIRST_WINDOW_BYTES;
  /** What its window has taken from the carrier's pool. */
  #pooled = 0;
  /** Nothing was received since the last `reclaim`. */
  #isQuiet = false;
  /** Body bytes received for which no credit was returned yet. */
  #owed = 0;
  /** The part of them that was last reported as held. */
  #held = 0;
  #isWaiting = false;
  /** The pacer is withholding credit. */
  #isHeldBack = false;

  constructor(carrier: Carrier, id: number, isServed: boolean, end: StreamEnd) {
    this.carrier = carrier;
    this.id = id;
    this.isServed = isServed;
    this.end = end;
  }

  /** The number of body bytes that the next frame may contain; none if it is negative. */
  get room(): number {
    if (!this.carrier.hasRoomFor(this)) return 0;
    const room = Math.min(this.#credit, BODY_FRAME_BYTES);
    return this.pacer === undefined ? room : Math.min(room, this.pacer.room);
  }

  /** True if `onRoom` will be called. */
  get isWaiting(): boolean {
    return this.#isWaiting;
  }

  /** Received bytes wait in memory for their reader. */
  get isHolding(): boolean {
    return this.#held > 0;
  }

  /** Tells the peer that the stream is idle. Returns false if the peer accepts no more of those. */
  declareIdle(): boolean {
    if (this.isClosed || !this.carrier.addIdle(this)) return false;
    this.isIdle = true;
    this.send(IDLE, this.frame(), 0);
    return true;
  }

  /** Returns the offset at which to write the payload of the next frame. */
  frame(): number {
    return this.carrier.frame();
  }

  /** Sends the frame whose payload ends at `end`; `bodyBytes` of it count towards the window. */
  send(word: number, end: number, bodyBytes: number): void {
    if (this.isClosed) return;
    this.#credit -= bodyBytes;
    this.sentBytes += bodyBytes;
    if (bodyBytes > 0) this.pacer?.spend(bodyBytes);
    if ((word & FLAG_END) !== 0) this.hasSentEnd = true;
    this.carrier.close(this, word, end);
    this.#settle();
  }

  /** Ends this direction. */
  sendEnd(): void {
    if (!this.hasSentEnd && !this.isClosed) this.send(DATA | FLAG_END, this.frame(), 0);
  }

  /**
   * Sends a head that ends at `headEnd`, followed by what `body` read last. Trailers get a frame of
   * their own.
   */
  sendHead(word: number, headEnd: number, body: BodyReader): void {
    const length = body.end - headEnd;
    if (!body.hasTrailers) {
      this.send(body.isDone ? word | FLAG_END : word, body.end, length);
      return;
    }
    const trailers = memory.slice(headEnd, body.end);
    this.send(word, headEnd, 0);
    this.sendTrailers(trailers);
  }

  sendTrailers(trailers: Uint8Array): void {
    const at = this.frame();
    memory.set(trailers, at);
    this.send(DATA | FLAG_END | FLAG_TRAILERS, at + trailers.length, 0);
  }

  /**
   * Sends the part of a body between `at` and `end`, and adds it to `kept` for a retry. Returns the
   * offset up to which it was read, or REFUSED. `isWaiting` is true if it stopped for lack of room.
   */
  sendBody(body: BodyReader, at: number, end: number, kept?: Kept): number {
    while (at < end && !body.isDone && !this.isClosed) {
      const room = this.room;
      if (room <= 0) {
        this.#wait();
        return at;
      }
      const from = this.frame();
      const next = body.take(at, end, from, room);
      if (next === REFUSED) return REFUSED;
      const length = body.end - from;
      if (length > 0 || body.isDone) this.#sendPart(body, from, length, kept);
      if (next === at) return at;
      at = next;
    }
    return at;
  }

  /**
   * Called after `bytes` of the body were written to a connection. Credit is only returned once the
   * kernel has accepted everything (`isThrough`).
   */
  take(bytes: number, isThrough: boolean): void {
    this.#owed += bytes;
    if (bytes > 0) this.pacer?.spend(bytes);
    this.#isHeldBack = this.#isQuiet = false;
    if (!isThrough) {
      this.carrier.hold(this, this.#owed - this.#held);
      this.#held = this.#owed;
      return;
    }
    this.#release();
    if (this.#owed * 4 < this.#window || this.isClosed || this.hasGotEnd) return;
    if (this.pacer !== undefined && this.pacer.room <= 0) {
      this.#isHeldBack = true;
      this.pacer.wait(this);
      return;
    }
    const wanted = Math.min(2 * this.#window, this.carrier.windowLimit(this));
    const missing = wanted - FIRST_WINDOW_BYTES - this.#pooled;
    if (missing > 0) this.#pooled += this.carrier.takeFromPool(this, missing);
    const window = Math.min(wanted, FIRST_WINDOW_BYTES + this.#pooled);
    this.#widest = Math.max(this.#widest, window);
    this.#grant(window, this.#owed);
  }

  /** Returns the growth of its window to the pool if nothing has arrived since the last call. */
  reclaim(): void {
    if (this.#isQuiet && this.#held === 0) {
      this.narrow(FIRST_WINDOW_BYTES);
      this.#leavePool();
    }
    this.#isQuiet = true;
  }

  #leavePool(): void {
    if (this.#pooled > 0) this.carrier.giveToPool(this, this.#pooled);
    this.#pooled = 0;
  }

  /** Takes credit back if the window is wider than this. */
  narrow(windowBytes: number): void {
    if (windowBytes >= this.#window || this.isClosed || this.hasGotEnd) return;
    // What the reader has taken may fill the new window, and nothing else would return its credit.
    this.#grant(windowBytes, this.#isHeldBack ? 0 : this.#owed - this.#held);
  }

  /** Changes the window, and returns the credit for `takenBytes`. */
  #grant(windowBytes: number, takenBytes: number): void {
    const at = this.frame();
    words[at >> 2] = takenBytes + windowBytes - this.#window;
    this.#window = windowBytes;
    this.#owed -= takenBytes;
    this.send(CREDIT, at + 4, 0);
  }

  /** Aborts the stream and sends the reason to the peer. */
  reset(error: GrapevineError): void {
    if (this.isClosed) return;
    const at = this.frame();
    const payload = encodeError(error);
    memory.set(payload, at);
    this.send(RESET, at + payload.length, 0);
    this.close();
  }

  /** Forgets the stream; further frames are ignored. */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#release();
    this.pacer?.forget(this);
    this.#leavePool();
    if (this.isIdle && this.idleTally !== undefined) this.idleTally.count -= 1;
    this.carrier.forget(this);
  }

  /** Handles a frame from the peer. Returns the protocol rule that it violates, if any. */
  receive(word: number, at: number, end: number): string | undefined {
    switch (word & KIND_MASK) {
      case OPEN:
        return "a stream opened twice";
      case CREDIT:
        if (end - at !== 4) return "a malformed credit";
        this.#credit += words[at >> 2] as number;
        if (this.#credit > WINDOW_BYTES_MAX) return "more credit than a window allows";
        if (this.#credit < -WINDOW_BYTES_MAX - SLACK_BYTES) return "more credit taken than given";
        this.wake();
        return undefined;
      case IDLE:
        return this.#onIdle();
      case RESET:
        this.close();
        break;
      default:
        if (this.hasGotEnd) return "a frame after the end of its stream";
        this.hasGotEnd = (word & FLAG_END) !== 0;
    }
    this.end.onFrame(this, word, at, end);
    if (this.#owed > this.#widest + SLACK_BYTES) return "body bytes without credit";
    this.#settle();
    const excess = this.#held > 0 && !this.isClosed ? this.carrier.onHeld(this) : undefined;
    if (excess !== undefined) {
      this.reset(excess);
      this.end.onLost(this, excess);
    }
    return undefined;
  }

  #onIdle(): string | undefined {
    if (!this.isServed || this.isIdle) return "a stream declared idle twice, or by the wrong side";
    if (!this.carrier.addIdle(this)) return undefined;
    this.isIdle = true;
    if (this.idleTally !== undefined) this.idleTally.count += 1;
    this.idleWatcher?.onIdle(this);
    return undefined;
  }

  /** Calls `onRoom` if the stream has waited for room. */
  wake(): void {
    if (!this.#isWaiting || this.isClosed) return;
    this.#isWaiting = false;
    this.end.onRoom(this);
  }

  /** The pacer allows the stream to continue. */
  resume(): void {
    if (this.#isHeldBack) this.take(0, true);
    this.wake();
  }

  #wait(): void {
    if (this.#isWaiting) return;
    this.#isWaiting = true;
    if (this.pacer !== undefined && this.pacer.room <= 0) {
      this.pacer.wait(this);
      return;
    }
    // Without credit, the next CREDIT frame wakes the stream.
    if (this.#credit > 0) this.carrier.wakeLater(this);
  }

  #sendPart(body: BodyReader, from: number, length: number, kept: Kept | undefined): void {
    const end = body.isDone ? FLAG_END : 0;
    if (body.hasTrailers) {
      kept?.addTrailers(from, length);
      this.send(DATA | end | FLAG_TRAILERS, from + length, 0);
      return;
    }
    kept?.add(from, length);
    this.send(DATA | end, from + length, length);
  }

  #release(): void {
    if (this.#held === 0) return;
    this.carrier.hold(this, -this.#held);
    this.#held = 0;
  }

  #settle(): void {
    if (this.hasSentEnd && this.hasGotEnd) this.close();
  }
}
