/** One end of an HTTP/2 connection that says and does only what its owner wants: frames, without their meaning. */
import { FRAME, PREFACE } from "../../core/http2/frames.ts";
import type { SimSocket } from "./socket.ts";

export interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly stream: number;
  readonly payload: Buffer;
}

export function u32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

export function encodeFrame(
  type: number,
  flags: number,
  stream: number,
  payload: Uint8Array = Buffer.alloc(0),
): Buffer {
  const header = Buffer.alloc(9);
  header.writeUIntBE(payload.length, 0, 3);
  header[3] = type;
  header[4] = flags;
  header.writeUInt32BE(stream, 5);
  return Buffer.concat([header, payload]);
}

export class Http2Peer {
  readonly #socket: SimSocket;
  #rest = Buffer.alloc(0);
  #skip: number;

  /** `isServer`: a preface precedes the frames that arrive. */
  constructor(socket: SimSocket, isServer: boolean, onFrame: (frame: Frame) => void) {
    this.#socket = socket;
    this.#skip = isServer ? PREFACE.length : 0;
    if (!isServer) socket.write(PREFACE);
    socket.onData = (piece) => this.#read(piece, onFrame);
  }

  /** Sends settings and their values alternately. */
  settings(...pairs: readonly number[]): void {
    const entries: Buffer[] = [];
    for (let at = 0; at < pairs.length; at += 2) {
      entries.push(Buffer.of(0, pairs[at] as number), u32(pairs[at + 1] as number));
    }
    this.send(FRAME.settings, 0, 0, Buffer.concat(entries));
  }

  send(type: number, flags: number, stream: number, payload: Uint8Array = Buffer.alloc(0)): void {
    this.#socket.write(encodeFrame(type, flags, stream, payload));
  }

  #read(piece: Buffer, onFrame: (frame: Frame) => void): void {
    this.#rest = Buffer.concat([this.#rest, piece]);
    const skipped = Math.min(this.#skip, this.#rest.length);
    this.#skip -= skipped;
    this.#rest = this.#rest.subarray(skipped);
    while (this.#rest.length >= 9) {
      const end = 9 + this.#rest.readUIntBE(0, 3);
      if (this.#rest.length < end) return;
      const [type = 0, flags = 0] = this.#rest.subarray(3, 5);
      const stream = this.#rest.readUInt32BE(5);
      const payload = this.#rest.subarray(9, end);
      this.#rest = this.#rest.subarray(end);
      onFrame({ type, flags, stream, payload });
    }
  }
}
