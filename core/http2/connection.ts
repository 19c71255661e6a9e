/**
 * An HTTP/2 connection, as server or client: frames, settings, flow control and the table of
 * streams. Handlers interpret the streams.
 */
import { memory, SCRATCH } from "../bytes/arena.ts";
import { IdTable } from "../collections/id-table.ts";
import { HEAD_BYTES_MAX } from "../limits.ts";
import type { Conn } from "../sockets.ts";
import type { Millis } from "../types.ts";
import { EndedStreams } from "./ended-streams.ts";
import { frameRule } from "./frame-rules.ts";
import { FrameWriter } from "./frame-writer.ts";
import {
  ACK,
  CODE,
  END_HEADERS,
  END_STREAM,
  FRAME,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  PADDED,
  PREFACE,
  PRIORITY,
  readU31,
  readU32,
  SETTING,
  streamsReset,
} from "./frames.ts";
import { BlockReader } from "./hpack.ts";
import { writeTableSize } from "./hpack-writer.ts";
import { Http2Stream, STREAM_WINDOW_BYTES, type StreamHandler } from "./http2-stream.ts";
import { Liveness } from "./liveness.ts";
import { PeerBudget } from "./peer-budget.ts";

export interface ConnectionOwner {
  /** The peer has sent the head of a request. */
  onRequest(stream: Http2Stream, isLast: boolean): void;
  /** The peer accepts no streams after this one. */
  onGoAway(lastStream: number): void;
  /** The server has announced how many streams it accepts. */
  onSettings?(): void;
  /** The client has had its turn, or has exceeded a budget. `read` continues after `resume`. */
  onPause?(pauseMs: number): void;
  /** The peer has violated or abused the protocol, and was sent a GOAWAY with the reason. */
  onFault(message: string): void;
}

/** Refilled immediately, because the windows of the streams already bound what is buffered. */
const CONNECTION_WINDOW_BYTES = 4 * 1024 * 1024;
const WINDOW_BYTES_MAX = 0x7fff_ffff;
/** Concurrent requests on one connection. */
export const STREAMS_MAX = 256;
/** Idle streams that a client may have on it besides. */
const IDLE_PER_CONNECTION_MAX = 16_384;
/** The limit that a client is told changes in steps of this size. */
const IDLE_STEP = 32;
/** A compressed header block. Most of one that exceeds HEAD_BYTES_MAX is read and dropped. */
const BLOCK_BYTES_MAX = 4 * HEAD_BYTES_MAX;
/** With less than this left, new requests should use another connection. */
const WINDOW_BYTES_LOW = 16 * 1024;
/** Bodies wait while the kernel has more than this left to accept. */
const QUEUED_BYTES_MAX = 256 * 1024;
/**
 * Resets by this side on one connection. Servers disconnect clients that reset too many requests, Node's after
 * 1,000. The requests of many callers share a connection, so some would fail because others were canceled.
 */
const OWN_RESETS_MAX = 500;

/**
 * The work that a client may cause before others get their turn. A frame counts as 1; those that are short but costly
 * count as more.
 */
const TURN_WORK = 512;
const HEAD_BYTES_PER_WORK = 128;
const STREAMS_PER_WORK = 4;

const UNUSED: StreamHandler = {
  onHeaders() {},
  onData() {},
  onWindow() {},
  onReset() {},
};

export interface Http2Options {
  readonly isServer: boolean;
  readonly now: () => Millis;
  /** Runs the callback once, at the end of the event-loop turn. */
  readonly flushSoon: (callback: () => void) => void;
}

export class Http2Connection {
  /** As announced by the peer. */
  headerListBytesMax = Number.POSITIVE_INFINITY;
  readonly #conn: Conn;
  readonly #owner: ConnectionOwner;
  readonly #options: Http2Options;
  readonly #blocks = new BlockReader();
  readonly #streams = new IdTable<Http2Stream>();
  readonly #writer: FrameWriter;
  readonly #ended = new EndedStreams();
  /** Counts the turns that waiting streams have had. */
  #turns = 0;
  #isPrefaceRead: boolean;
  /** The last stream opened by the peer, and the next one to be opened by this side. */
  #lastStream = 0;
  #nextStream = 1;
  #window = STREAM_WINDOW_BYTES;
  #streamWindow = STREAM_WINDOW_BYTES;
  #peerStreamsMax = STREAMS_MAX;
  #ownStreamsMax = STREAMS_MAX;
  /** Received on all streams since the connection's window was last refilled. */
  #receivedBytes = 0;
  /** Streams that the client has reset by the time their request is read. */
  #withdrawn: ReadonlySet<number> = new Set();
  /** A header block that continues in the next frame. */
  #partial: { readonly stream: number; readonly flags: number; bytes: Buffer } | undefined;
  #isOver = false;
  #hasSentHeaders = false;
  /** The server's settings have arrived. */
  #isSettled = false;
  /** The client was asked to open no new streams. */
  #isDraining = false;
  #hasLeft = false;
  readonly #budget: PeerBudget;
  readonly #liveness: Liveness;
  #ownResets = 0;
  /** The server has turned a request away because of the connection as a whole. */
  #isOverstrained = false;
  /** Streams wait for the socket. */
  #isCongested = false;
  /** Undefined while input is read; 0 until the next turn. */
  #pauseMs: number | undefined;
  #work = 0;
  /** When the last pause has ended. */
  #resumedAt = Number.NEGATIVE_INFINITY;

  constructor(conn: Conn, owner: ConnectionOwner, options: Http2Options) {
    this.#conn = conn;
    this.#owner = owner;
    this.#options = options;
    this.#writer = new FrameWriter(conn, options.flushSoon);
    this.#isPrefaceRead = !options.isServer;
    this.#budget = new PeerBudget(options.now());
    this.#liveness = new Liveness(options.now());
  }

  get size(): number {
    return this.#streams.size;
  }

  /** Whether this side can open another stream. */
  get hasRoom(): boolean {
    return this.#streams.size < this.#peerStreamsMax && !this.isSpent;
  }

  /** Whether `hasRoom` knows the limit of the peer. */
  get isSettled(): boolean {
    return this.#isSettled;
  }

  /** How many streams the peer accepts. */
  get streamsMax(): number {
    return this.#peerStreamsMax;
  }

  /** Bodies wait here because the peer does not read those of other streams. */
  get isBlocked(): boolean {
    return this.#window < WINDOW_BYTES_LOW;
  }

  /** No more streams are accepted, and the client knows which ones were. */
  get hasLeft(): boolean {
    return this.#hasLeft;
  }

  /** This side should open its next stream on another connection. */
  get isSpent(): boolean {
    const hasNumbers = this.#nextStream < WINDOW_BYTES_MAX - 2;
    return this.#isOverstrained || this.#ownResets >= OWN_RESETS_MAX || !hasNumbers;
  }

  /** Sends this side's connection preface (RFC 9113 §3.4). */
  start(): void {
    const { isServer } = this.#options;
    if (!isServer) this.#writer.preface();
    const own = isServer ? [SETTING.streamsMax, STREAMS_MAX] : [SETTING.push, 0];
    this.#writer.settings([...own, SETTING.headerListBytesMax, HEAD_BYTES_MAX]);
    this.#writer.window(0, CONNECTION_WINDOW_BYTES - STREAM_WINDOW_BYTES);
  }

  /** Lets the client open as many further streams as it has idle ones. Called periodically. */
  makeRoomForIdle(): void {
    if (this.#isOver || (this.size < IDLE_STEP && this.#ownStreamsMax === STREAMS_MAX)) return;
    let idle = 0;
    this.#streams.each(({ isIdle }) => {
      if (isIdle) idle += 1;
    });
    const streamsMax = STREAMS_MAX + Math.min(idle - (idle % IDLE_STEP), IDLE_PER_CONNECTION_MAX);
    if (streamsMax === this.#ownStreamsMax) return;
    this.#ownStreamsMax = streamsMax;
    this.#writer.settings([SETTING.streamsMax, streamsMax]);
  }

  /**
   * Called periodically. Returns true if the peer has stopped while a stream is watched. The probe is an empty SETTINGS
   * frame, which every peer acknowledges: gRPC servers close a quiet connection that is pinged within five minutes.
   */
  isLifeless(now: number): boolean {
    if (this.#isOver) return false;
    const verdict = this.#liveness.check(now, () => this.#hasWatched());
    if (verdict === "probe") this.#writer.settings([]);
    return verdict === "lifeless";
  }

  #hasWatched(): boolean {
    let hasWatched = false;
    this.#streams.each(({ handler }) => {
      hasWatched ||= handler.isWatched === true;
    });
    return hasWatched;
  }

  open(handler: StreamHandler): Http2Stream {
    const stream = this.#add(this.#nextStream, handler);
    this.#nextStream += 2;
    return stream;
  }

  /** `write` encodes the header block at the given offset and returns the offset after it. */
  writeHeaders(stream: Http2Stream, write: (to: number) => number, isLast: boolean): void {
    if (this.#isOver || stream.hasSentEnd) return;
    const isFirst = !this.#hasSentHeaders;
    this.#hasSentHeaders = true;
    const encode = isFirst ? (to: number) => write(writeTableSize(to)) : write;
    this.#writer.headers(stream.id, encode, isLast);
    if (isLast) this.#endOwn(stream);
  }

  /**
   * Sends the bytes between `at` and `end` as far as the windows allow. Returns the offset up to
   * which they were sent; `onWindow` follows if that is not `end`.
   */
  writeData(stream: Http2Stream, at: number, end: number, isLast: boolean): number {
    if (this.#isOver || stream.hasSentEnd || (at === end && !isLast)) return end;
    do {
      const room = Math.min(stream.window, this.#window, FRAME_BYTES_MAX);
      if (at < end && (room <= 0 || this.#isBusy())) {
        stream.isWaiting = true;
        return at;
      }
      const length = Math.max(0, Math.min(end - at, room));
      const isEnd = isLast && at + length === end;
      this.#writer.data(stream.id, at, length, isEnd);
      this.#budget.onDataSent();
      at += length;
      stream.window -= length;
      this.#window -= length;
      if (isEnd) this.#endOwn(stream);
    } while (at < end);
    return at;
  }

  /** Resets a stream; its handler is not called again. */
  reset(stream: Http2Stream, code: number): void {
    if (this.#isOver || !this.#streams.delete(stream.id)) return;
    stream.handler = UNUSED;
    this.#ownResets += 1;
    this.#ended.addReset(stream.id);
    this.#writer.reset(stream.id, code);
  }

  /** Drops a stream that the peer ignores; its handler is not called again. */
  forget(stream: Http2Stream): void {
    this.#streams.delete(stream.id);
  }

  /** Like `reset`, for a fault of the peer. Otherwise a client could evade its limit by provoking resets. */
  reject(stream: Http2Stream, code: number): void {
    this.reset(stream, code);
    if (this.#options.isServer) this.#pauseFor(this.#budget.takeReset(this.#options.now()));
  }

  /** Returns bytes that were forwarded to the peer's window. */
  take(stream: Http2Stream, bytes: number): void {
    stream.owedBytes += bytes;
    if (stream.hasGotEnd || stream.owedBytes * 2 < STREAM_WINDOW_BYTES) return;
    if (this.#streams.get(stream.id) === undefined) return;
    this.#writer.window(stream.id, stream.owedBytes);
    stream.ownWindow += stream.owedBytes;
    stream.owedBytes = 0;
  }

  /**
   * Asks the client to open no new streams (RFC 9113 §6.8). Those that are on their way are served, too: once the
   * client has answered the ping, it has opened its last one.
   */
  drain(): void {
    if (this.#isDraining) return;
    this.#isDraining = true;
    this.#writer.goAway(WINDOW_BYTES_MAX, CODE.none, "");
    this.#writer.ping();
  }

  /** Refuses all streams from now on. */
  leave(): void {
    if (this.#hasLeft) return;
    this.#hasLeft = true;
    this.#goAway(CODE.none, "");
  }

  #goAway(code: number, message: string): void {
    this.#writer.goAway(this.#lastStream, code, message);
  }

  /** Sends the collected frames. */
  flush(): void {
    this.#writer.flush();
  }

  /** Resumes the streams that wait to send. They take turns. */
  onDrain(): void {
    this.#isCongested = false;
    for (let ready = this.#ready(); ready.length > 0; ready = this.#ready()) {
      for (const stream of ready) {
        if (!this.#canSend(stream) || this.#streams.get(stream.id) === undefined) continue;
        this.#turns += 1;
        stream.lastTurn = this.#turns;
        this.#wake(stream);
      }
    }
  }

  /** Waiting streams that can send now. The one that has waited longest is first. */
  #ready(): Http2Stream[] {
    const ready: Http2Stream[] = [];
    this.#work += Math.floor(this.#streams.size / STREAMS_PER_WORK);
    this.#streams.each((stream) => {
      if (this.#canSend(stream)) ready.push(stream);
    });
    return ready.sort((one, other) => one.lastTurn - other.lastTurn || one.id - other.id);
  }

  #add(id: number, handler: StreamHandler): Http2Stream {
    const stream = new Http2Stream(id, this.#streamWindow, handler);
    stream.lastTurn = this.#turns;
    this.#streams.set(id, stream);
    return stream;
  }

  /** The connection has ended. */
  close(code: number): void {
    this.#writer.close();
    this.#isOver = true;
    const streams = this.#streams.list();
    this.#streams.clear();
    for (const { handler } of streams) handler.onReset(code);
  }

  /** Reads complete frames. Returns the offset after the last one. */
  read(at: number, end: number): number {
    this.#liveness.hear();
    if (!this.#isPrefaceRead) {
      if (end - at < PREFACE.length) return at;
      this.#isPrefaceRead = true;
      at += PREFACE.length;
    }
    if (this.#options.isServer) this.#withdrawn = streamsReset(at, end);
    this.#work = 0;
    while (!this.#isOver && !this.isPaused && end - at >= FRAME_HEADER_BYTES) {
      this.#work += 1;
      if (this.#work > TURN_WORK && this.#options.isServer) {
        this.#pause(0);
        break;
      }
      const length = readU32(at) >>> 8;
      const next = at + FRAME_HEADER_BYTES + length;
      if (length > FRAME_BYTES_MAX)
        this.#fail(CODE.frameSize, "a frame that exceeds the maximum size");
      else if (next > end) return at;
      else this.#readFrame(at, at + FRAME_HEADER_BYTES, next);
      at = next;
    }
    return this.#isOver ? end : at;
  }

  get isPaused(): boolean {
    return this.#pauseMs !== undefined;
  }

  /** Continues after `onPause`. */
  resume(): void {
    if (this.#pauseMs !== 0) this.#resumedAt = this.#options.now();
    this.#pauseMs = undefined;
  }

  #readFrame(header: number, at: number, end: number): void {
    const type = memory[header + 3] as number;
    const flags = memory[header + 4] as number;
    const id = readU31(header + 5);
    const isContinued = type === FRAME.continuation && this.#partial?.stream === id;
    if ((this.#partial !== undefined || type === FRAME.continuation) && !isContinued) {
      this.#fail(CODE.protocol, "a header block interrupted by another frame");
      return;
    }
    const rule = frameRule(type, id, flags, end - at);
    if (rule !== undefined) {
      this.#fail(rule.code, rule.message);
      return;
    }
    switch (type) {
      case FRAME.data:
        this.#readData(id, flags, at, end);
        return;
      case FRAME.headers:
      case FRAME.continuation:
        this.#readHeaders(id, type, flags, at, end);
        return;
      case FRAME.priority:
        if (readU31(at) === id) this.#turnDown(id, CODE.protocol);
        return;
      case FRAME.reset:
        this.#readReset(id, readU32(at));
        return;
      case FRAME.settings:
        if ((flags & ACK) === 0) this.#readSettings(at, end);
        return;
      case FRAME.ping:
        if ((flags & ACK) !== 0) {
          if (this.#isDraining) this.leave();
        } else if (this.#budget.takeEarnedPing() || !this.#isNuisance()) this.#writer.pong(at);
        return;
      case FRAME.goAway:
        this.#readGoAway(readU31(at));
        return;
      case FRAME.window:
        this.#readWindow(id, readU31(at));
    }
  }

  #readReset(id: number, code: number): void {
    if (this.#isIdle(id)) {
      this.#fail(CODE.protocol, "a RST_STREAM for a stream that was never opened");
      return;
    }
    this.#isOverstrained ||= code === CODE.calmDown;
    const now = this.#options.now();
    const stream = this.#streams.get(id);
    this.#close(id, code);
    if (this.#withdrawn.has(id)) this.#ended.addClosed(id);
    if (!this.#options.isServer || stream === undefined) return;
    // A pause may itself have been the reason why the client gave up.
    const isDelayed = stream.openedAt < this.#resumedAt;
    this.#pauseFor(isDelayed ? this.#budget.takeDelayed(now) : this.#budget.takeReset(now));
  }

  /** Reads nothing for a while, if a budget demands it. */
  #pauseFor(pauseMs: number): void {
    if (pauseMs > 0) this.#pause(pauseMs);
  }

  #pause(pauseMs: number): void {
    if (this.isPaused) return;
    this.#pauseMs = pauseMs;
    this.#owner.onPause?.(pauseMs);
  }

  /** Answers a frame with a reset, without a request being affected. */
  #turnDown(id: number, code: number): void {
    this.#writer.reset(id, code);
    if (this.#options.isServer) this.#pauseFor(this.#budget.takeDelayed(this.#options.now()));
    else this.#isNuisance();
  }

  #readData(id: number, flags: number, at: number, end: number): void {
    const length = end - at;
    const padding = (flags & PADDED) === 0 ? 0 : 1 + (memory[at] as number);
    if (padding > length) {
      this.#fail(CODE.protocol, "a DATA frame with excessive padding");
      return;
    }
    // The windows of the streams bound what is buffered; that of the connection must never block a
    // stream.
    this.#receivedBytes += length;
    if (this.#receivedBytes * 2 >= CONNECTION_WINDOW_BYTES) {
      this.#writer.window(0, this.#receivedBytes);
      this.#receivedBytes = 0;
    }
    const stream = this.#streams.get(id);
    if (stream === undefined) {
      if (this.#isIdle(id)) this.#fail(CODE.protocol, "DATA for a stream that was never opened");
      else if (!this.#ended.isReset(id)) this.#turnDown(id, CODE.streamClosed);
      return;
    }
    stream.ownWindow -= length;
    if (stream.ownWindow < 0 || stream.hasGotEnd) {
      this.#breakOff(stream, stream.hasGotEnd ? CODE.streamClosed : CODE.flowControl);
      return;
    }
    const isLast = (flags & END_STREAM) !== 0;
    const from = padding === 0 ? at : at + 1;
    if (this.#options.isServer && !isLast) {
      this.#pauseFor(this.#budget.takeData(length - padding, this.#options.now()));
    }
    if (padding > 0) this.take(stream, padding);
    stream.hasGotEnd = isLast;
    stream.handler.onData(from, end - Math.max(0, padding - 1), isLast);
    this.#settle(stream);
  }

  #readHeaders(id: number, type: number, flags: number, at: number, end: number): void {
    if (type === FRAME.headers) {
      const padding = (flags & PADDED) === 0 ? 0 : (memory[at] as number);
      at += ((flags & PADDED) === 0 ? 0 : 1) + ((flags & PRIORITY) === 0 ? 0 : 5);
      end -= padding;
      if (at > end) {
        this.#fail(CODE.protocol, "a HEADERS frame with excessive padding");
        return;
      }
      if ((flags & PRIORITY) !== 0 && readU31(at - 5) === id) {
        this.#fail(CODE.protocol, `stream ${id} depends on itself`);
        return;
      }
    }
    const before = this.#partial;
    if (before === undefined && (flags & END_HEADERS) !== 0) {
      this.#readBlock(id, flags, at, end);
      return;
    }
    const bytes = Buffer.concat([before?.bytes ?? Buffer.alloc(0), memory.subarray(at, end)]);
    const all = before?.flags ?? flags;
    // Clients split a block only because a frame is full.
    const isShort = (flags & END_HEADERS) === 0 && end - at < FRAME_BYTES_MAX / 2;
    if (isShort && this.#isNuisance()) return;
    if (bytes.length > BLOCK_BYTES_MAX) {
      this.#fail(CODE.calmDown, `a header block of more than ${BLOCK_BYTES_MAX} bytes`);
    } else if ((flags & END_HEADERS) === 0) this.#partial = { stream: id, flags: all, bytes };
    else {
      this.#partial = undefined;
      memory.set(bytes, SCRATCH);
      this.#readBlock(id, all, SCRATCH, SCRATCH + bytes.length);
    }
  }

  /** Reads the whole block even if its message is refused, because it changes the header table. */
  #readBlock(id: number, flags: number, at: number, end: number): void {
    const rule = this.#blocks.read(at, end);
    this.#work += Math.floor(this.#blocks.decodedBytes / HEAD_BYTES_PER_WORK);
    if (rule !== undefined) {
      this.#fail(CODE.compression, rule);
      return;
    }
    const isLast = (flags & END_STREAM) !== 0;
    const known = this.#streams.get(id);
    if (known !== undefined) {
      const isClosed = known.hasGotEnd;
      known.hasGotEnd ||= isLast;
      if (isClosed) this.#breakOff(known, CODE.streamClosed);
      else known.handler.onHeaders(isLast);
      this.#settle(known);
    } else if (this.#options.isServer) this.#begun(id, isLast);
  }

  #begun(id: number, isLast: boolean): void {
    if (id <= this.#lastStream || id % 2 === 0) {
      // The peer may have sent it before it learned of the reset.
      if (this.#ended.isReset(id)) return;
      const code = this.#ended.isClosed(id) ? CODE.streamClosed : CODE.protocol;
      this.#fail(code, `a request on stream ${id}, which cannot be opened`);
      return;
    }
    this.#lastStream = id;
    if (this.#withdrawn.has(id)) {
      // What the client has sent before the reset is ignored.
      this.#ended.addReset(id);
      this.#pauseFor(this.#budget.takeDelayed(this.#options.now()));
      return;
    }
    if (this.#hasLeft || this.#streams.size >= this.#ownStreamsMax) {
      this.#ended.addReset(id);
      this.#turnDown(id, CODE.refusedStream);
      return;
    }
    const stream = this.#add(id, UNUSED);
    stream.openedAt = this.#options.now();
    stream.hasGotEnd = isLast;
    this.#owner.onRequest(stream, isLast);
    this.#settle(stream);
  }

  #readSettings(at: number, end: number): void {
    const formerWindow = this.#streamWindow;
    for (; at < end && !this.#isOver; at += 6) {
      this.#work += 1;
      const setting = ((memory[at] as number) << 8) | (memory[at + 1] as number);
      this.#applySetting(setting, readU32(at + 2));
    }
    if (this.#isOver || this.#isNuisance()) return;
    this.#streams.each((stream) => {
      stream.window += this.#streamWindow - formerWindow;
    });
    this.#writer.acknowledgeSettings();
    const isFirst = !this.#isSettled;
    this.#isSettled = true;
    if (isFirst) this.#owner.onSettings?.();
    this.onDrain();
  }

  #applySetting(setting: number, value: number): void {
    switch (setting) {
      case SETTING.push:
        if (value > 1) this.#fail(CODE.protocol, "an ENABLE_PUSH that is neither 0 nor 1");
        return;
      case SETTING.streamsMax:
        this.#peerStreamsMax = Math.min(STREAMS_MAX, value);
        return;
      case SETTING.headerListBytesMax:
        this.headerListBytesMax = value;
        return;
      case SETTING.frameBytesMax:
        if (value < FRAME_BYTES_MAX || value >= 2 ** 24) {
          this.#fail(CODE.protocol, "a MAX_FRAME_SIZE that is out of range");
        }
        return;
      case SETTING.windowBytes:
        if (value > WINDOW_BYTES_MAX) this.#fail(CODE.flowControl, "a window that is too large");
        this.#streamWindow = value;
    }
  }

  /** Ends this side's requests that the peer has not processed as refused. */
  #readGoAway(lastStream: number): void {
    this.#owner.onGoAway(lastStream);
    if (this.#options.isServer) return;
    for (const { id } of this.#streams.list()) {
      if (id > lastStream) this.#close(id, CODE.refusedStream);
    }
  }

  #readWindow(id: number, bytes: number): void {
    if (this.#isIdle(id)) {
      this.#fail(CODE.protocol, "a WINDOW_UPDATE for a stream that was never opened");
      return;
    }
    if (bytes === 0) {
      this.#fail(CODE.protocol, "a WINDOW_UPDATE of 0");
      return;
    }
    if (id === 0) {
      this.#window += bytes;
      if (this.#window > WINDOW_BYTES_MAX)
        this.#fail(CODE.flowControl, "a window that is too large");
      else this.onDrain();
      return;
    }
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    stream.window += bytes;
    if (stream.window > WINDOW_BYTES_MAX) this.#breakOff(stream, CODE.flowControl);
    else while (this.#canSend(stream)) this.#wake(stream);
  }

  #canSend({ isWaiting, window }: Http2Stream): boolean {
    return isWaiting && window > 0 && this.#window > 0 && !this.#isBusy();
  }

  #wake(stream: Http2Stream): void {
    stream.isWaiting = false;
    stream.handler.onWindow();
  }

  /** The socket has enough to send. Until it has sent that, no stream may overtake those that wait. */
  #isBusy(): boolean {
    this.#isCongested ||= this.#conn.queuedBytes > QUEUED_BYTES_MAX;
    return this.#isCongested;
  }

  /** Resets a stream on which the peer has violated the protocol, and notifies its handler. */
  #breakOff(stream: Http2Stream, code: number): void {
    const { handler } = stream;
    this.reject(stream, code);
    handler.onReset(code);
  }

  #close(id: number, code: number): void {
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    this.#streams.delete(id);
    this.#ended.addClosed(id);
    stream.handler.onReset(code);
  }

  #endOwn(stream: Http2Stream): void {
    stream.hasSentEnd = true;
    this.#settle(stream);
  }

  #settle(stream: Http2Stream): void {
    const isOver = stream.hasSentEnd && stream.hasGotEnd;
    if (isOver && this.#streams.delete(stream.id)) this.#ended.addClosed(stream.id);
  }

  /** An idle stream may only receive HEADERS. */
  #isIdle(id: number): boolean {
    const isOwn = (id % 2 === 1) !== this.#options.isServer;
    return id !== 0 && (isOwn ? id >= this.#nextStream : id > this.#lastStream);
  }

  #isNuisance(): boolean {
    if (this.#budget.takeNuisance(this.#options.now())) return false;
    this.#fail(CODE.calmDown, "too many control frames");
    return true;
  }

  #fail(code: number, message: string): void {
    if (this.#isOver) return;
    this.#goAway(code, message);
    this.flush();
    this.#isOver = true;
    this.#owner.onFault(message);
  }
}
