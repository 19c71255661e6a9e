/**
 * HTTP/2 for simulated applications, as client or server. Of the data path that it checks, it only
 * uses the decoder of header blocks. Windows are refilled when they are empty, so that a peer that
 * ignores them is noticed.
 */
import { readText, SCRATCH, writeBytes } from "../../core/bytes/arena.ts";
import type { RawHeaders } from "../../core/http/message.ts";
import {
  ACK,
  CODE,
  END_HEADERS,
  END_STREAM,
  FRAME,
  FRAME_BYTES_MAX,
  SETTING,
} from "../../core/http2/frames.ts";
import { BlockReader, block } from "../../core/http2/hpack.ts";
import { type Frame, Http2Peer, u32 } from "./http2-peer.ts";
import {
  type Fields,
  fieldsOf,
  guarded,
  ProtocolError,
  type Reader,
  readLines,
  type Sink,
} from "./message.ts";
import type { SimSocket } from "./socket.ts";

const FIRST_WINDOW_BYTES = 65_535;
const STREAM_ID_MAX = 0x7fff_ffff;

export interface Http2Options {
  /** For each stream that it receives. */
  readonly windowBytes: number;
  readonly streamsMax: number;
  /** Set for a server. */
  readonly accept?: (stream: Http2Stream) => Reader;
  readonly onFlaw: (flaw: string) => void;
}

/** Takes the message that this side sends. */
export interface Http2Stream extends Sink {
  reset(code: number): void;
  /** Resets the stream without an error once the response is sent, if the request is incomplete. */
  stopReading(): void;
}

class StreamState {
  readonly id: number;
  reader: Reader | undefined;
  readonly unsent: Uint8Array[] = [];
  /** Set once the end follows what is unsent. */
  trailers: RawHeaders | undefined;
  sendWindow = FIRST_WINDOW_BYTES;
  receiveWindow: number;
  hasHead = false;
  hasSentEnd = false;
  hasGotEnd = false;
  hasReadEnough = false;

  constructor(id: number, receiveWindow: number) {
    this.id = id;
    this.receiveWindow = receiveWindow;
  }
}

export class Http2Session {
  /** No more streams are opened, and the connection ends with the last one. */
  isGoing = false;
  readonly #socket: SimSocket;
  readonly #options: Http2Options;
  readonly #peer: Http2Peer;
  readonly #blocks = new BlockReader();
  readonly #streams = new Map<number, StreamState>();
  #lastStream = -1;
  #sendWindow = FIRST_WINDOW_BYTES;
  #receiveWindow = FIRST_WINDOW_BYTES;

  constructor(socket: SimSocket, options: Http2Options) {
    const { accept, windowBytes, streamsMax, onFlaw } = options;
    this.#socket = socket;
    this.#options = options;
    this.#peer = new Http2Peer(socket, accept !== undefined, (frame) => this.#onFrame(frame));
    this.#peer.settings(SETTING.windowBytes, windowBytes, SETTING.streamsMax, streamsMax);
    socket.onData = guarded(socket.onData, onFlaw);
    socket.onEnd = () => this.close("closed");
    socket.onReset = () => this.close("reset");
  }

  get size(): number {
    return this.#streams.size;
  }

  open(reader: Reader): Http2Stream {
    const state = this.#add(this.#lastStream + 2);
    state.reader = reader;
    return this.#sinkOf(state);
  }

  /** Serves the streams that are on their way, too (RFC 9113 §6.8). */
  drain(): void {
    if (this.isGoing) return;
    this.#peer.send(FRAME.goAway, 0, 0, Buffer.concat([u32(STREAM_ID_MAX), u32(CODE.none)]));
    this.#peer.send(FRAME.ping, 0, 0, Buffer.alloc(8));
  }

  /** Ignores all further streams of the peer. */
  goAway(): void {
    if (this.isGoing) return;
    const last = this.#options.accept === undefined ? 0 : this.#lastStream;
    this.#peer.send(FRAME.goAway, 0, 0, Buffer.concat([u32(last), u32(CODE.none)]));
    this.isGoing = true;
    this.#endIfDone();
  }

  close(how: "closed" | "reset"): void {
    this.isGoing = true;
    if (how === "closed") this.#socket.close();
    else this.#socket.reset();
    for (const state of this.#streams.values()) this.#lose(state, how);
  }

  #add(id: number): StreamState {
    const state = new StreamState(id, this.#options.windowBytes);
    this.#lastStream = id;
    this.#streams.set(id, state);
    return state;
  }

  #sinkOf(state: StreamState): Http2Stream {
    return {
      head: (fields) => this.#sendHeaders(state, fields, fields[":method"] === "GET"),
      body: (chunk) => {
        state.unsent.push(chunk);
        this.#flush(state);
      },
      end: (trailers) => {
        state.trailers = trailers;
        this.#flush(state);
      },
      reset: (code) => this.#reset(state, code),
      stopReading: () => {
        state.hasReadEnough = true;
      },
    };
  }

  /** Encodes literal fields; names and values are shorter than 127 bytes. */
  #sendHeaders(state: StreamState, fields: Fields, isLast: boolean): void {
    if (!this.#streams.has(state.id)) return;
    const text = (value: string) => String.fromCharCode(value.length) + value;
    const list = Object.entries(fields).map(([name, value]) => {
      return `\0${text(name.toLowerCase())}${text(value)}`;
    });
    const flags = END_HEADERS | (isLast ? END_STREAM : 0);
    this.#peer.send(FRAME.headers, flags, state.id, Buffer.from(list.join(""), "latin1"));
    state.hasSentEnd = isLast;
  }

  #flush(state: StreamState): void {
    const { id, unsent, trailers } = state;
    if (!this.#streams.has(id) || state.hasSentEnd) return;
    for (let chunk = unsent[0]; chunk !== undefined; chunk = unsent[0]) {
      const length = Math.min(chunk.length, state.sendWindow, this.#sendWindow, FRAME_BYTES_MAX);
      if (length <= 0) return;
      if (length === chunk.length) unsent.shift();
      else unsent[0] = chunk.subarray(length);
      state.sendWindow -= length;
      this.#sendWindow -= length;
      state.hasSentEnd = unsent.length === 0 && trailers?.length === 0;
      this.#peer.send(FRAME.data, state.hasSentEnd ? END_STREAM : 0, id, chunk.subarray(0, length));
    }
    if (trailers === undefined) return;
    if (trailers.length > 0) this.#sendHeaders(state, fieldsOf(trailers), true);
    else if (!state.hasSentEnd) this.#peer.send(FRAME.data, END_STREAM, id);
    state.hasSentEnd = true;
    if (state.hasGotEnd) this.#forget(state);
    else if (state.hasReadEnough) this.#reset(state, CODE.none);
  }

  #onFrame(frame: Frame): void {
    const { type, flags, stream, payload } = frame;
    const state = this.#streams.get(stream);
    if (this.#socket.isClosed) return;
    if (type === FRAME.data) this.#onData(state, frame);
    else if (type === FRAME.headers) this.#onHeaders(state, frame);
    else if (type === FRAME.reset && state !== undefined) {
      this.#lose(state, payload.readUInt32BE(0) === CODE.refusedStream ? "refused" : "reset");
    } else if (type === FRAME.settings && flags !== ACK) this.#peer.send(type, ACK, 0);
    else if (type === FRAME.ping && flags !== ACK) this.#peer.send(type, ACK, 0, payload);
    else if (type === FRAME.ping) this.goAway();
    else if (type === FRAME.goAway) this.#onGoAway(payload);
    else if (type === FRAME.window) {
      if (stream === 0) this.#sendWindow += payload.readUInt32BE(0);
      else if (state !== undefined) state.sendWindow += payload.readUInt32BE(0);
      for (const each of this.#streams.values()) this.#flush(each);
    }
  }

  #onHeaders(known: StreamState | undefined, { flags, stream, payload }: Frame): void {
    const { pseudo, lines } = this.#decode(payload);
    const state = known ?? this.#accept(stream);
    if (state === undefined || pseudo[":status"]?.[0] === "1") return;
    const isTrailers = state.hasHead;
    if (state.hasGotEnd || (isTrailers && (flags & END_STREAM) === 0)) {
      throw new ProtocolError(`unexpected HEADERS on stream ${stream}`);
    }
    state.hasHead = true;
    if (!isTrailers) state.reader?.head({ ...pseudo, ...fieldsOf(lines) });
    if ((flags & END_STREAM) !== 0) this.#onEnd(state, isTrailers ? lines : []);
  }

  #accept(id: number): StreamState | undefined {
    const { accept, streamsMax } = this.#options;
    if (accept === undefined || id <= this.#lastStream || this.isGoing) return undefined;
    if (this.size >= streamsMax) throw new ProtocolError(`more than ${streamsMax} streams`);
    const state = this.#add(id);
    state.reader = accept(this.#sinkOf(state));
    return state;
  }

  #decode(payload: Buffer): { pseudo: Fields; lines: string[] } {
    const fault = this.#blocks.read(SCRATCH, writeBytes(payload, SCRATCH)) ?? block.fault;
    if (fault !== "") throw new ProtocolError(fault);
    const names = (["method", "path", "status"] as const).filter((name) => block[name].at !== 0);
    const pseudo = names.flatMap((name) => [`:${name}`, readText(block[name].at, block[name].end)]);
    const lines = readText(block.lines, block.linesEnd).split("\r\n").slice(0, -1);
    return { pseudo: fieldsOf(pseudo), lines: readLines(lines) };
  }

  #onData(state: StreamState | undefined, { flags, stream, payload }: Frame): void {
    this.#receiveWindow = this.#consume(0, this.#receiveWindow - payload.length);
    if (state === undefined) return;
    if (!state.hasHead || state.hasGotEnd) {
      throw new ProtocolError(`unexpected DATA on stream ${stream}`);
    }
    state.receiveWindow = this.#consume(stream, state.receiveWindow - payload.length);
    state.reader?.body(payload);
    if ((flags & END_STREAM) !== 0) this.#onEnd(state, []);
  }

  /** Returns the new window. */
  #consume(stream: number, leftBytes: number): number {
    if (leftBytes < 0) throw new ProtocolError(`DATA beyond the window of stream ${stream}`);
    if (leftBytes > 0) return leftBytes;
    const bytes = Math.max(this.#options.windowBytes, stream === 0 ? FIRST_WINDOW_BYTES : 0);
    this.#peer.send(FRAME.window, 0, stream, u32(bytes));
    return bytes;
  }

  #onEnd(state: StreamState, trailers: RawHeaders): void {
    if (!this.#streams.has(state.id)) return;
    state.hasGotEnd = true;
    state.reader?.end(trailers);
    if (state.hasSentEnd) this.#forget(state);
  }

  #onGoAway(payload: Buffer): void {
    if (payload.readUInt32BE(4) !== CODE.none) {
      throw new ProtocolError(`a GOAWAY without cause: ${payload.subarray(8)}`);
    }
    if (this.#options.accept !== undefined) return;
    this.isGoing = true;
    for (const state of this.#streams.values()) {
      if (state.id > payload.readUInt32BE(0)) this.#lose(state, "refused");
    }
    this.#endIfDone();
  }

  #reset(state: StreamState, code: number): void {
    if (!this.#streams.has(state.id)) return;
    this.#peer.send(FRAME.reset, 0, state.id, u32(code));
    this.#lose(state, "reset");
  }

  #lose(state: StreamState, why: Parameters<Reader["lost"]>[0]): void {
    this.#forget(state);
    state.reader?.lost(why);
  }

  #forget({ id }: StreamState): void {
    this.#streams.delete(id);
    this.#endIfDone();
  }

  #endIfDone(): void {
    if (this.isGoing && this.size === 0) this.#socket.end();
  }
}
