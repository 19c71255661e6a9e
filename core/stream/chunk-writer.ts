/** Sends a body that code in this process produces, as far as its stream has room. */
import { copyRange, memory, SCRATCH, writeBytes, writeText } from "../bytes/arena.ts";
import { ByteQueue } from "../bytes/byte-queue.ts";
import { BODY_TUNNEL, BodyReader } from "../http/body.ts";
import type { RawHeaders } from "../http/message.ts";
import { DATA, FLAG_END, FLAG_TRAILERS } from "./frames.ts";
import type { Stream } from "./stream.ts";

export class ChunkWriter {
  readonly #stream: Stream;
  readonly #body = new BodyReader();
  /** Chunks that wait for room. */
  readonly #waiting = new ByteQueue();
  /** Trailer fields as lines, possibly empty, if the end of the body has to wait. */
  #trailers: Uint8Array | undefined;

  constructor(stream: Stream) {
    this.#stream = stream;
    this.#body.begin(BODY_TUNNEL, 0);
  }

  get waitingBytes(): number {
    return this.#waiting.length;
  }

  /** Always accepts the chunk. Returns false if the caller should wait for `flush`. */
  write(chunk: Uint8Array): boolean {
    this.#waiting.adopt(chunk);
    return this.flush();
  }

  /** Like `write`, for bytes in the arena. Only those that have to wait are copied out of it. */
  writeRange(at: number, end: number): boolean {
    const next = this.#waiting.length === 0 ? this.#stream.sendBody(this.#body, at, end) : at;
    if (next < end && !this.#stream.isClosed) this.#waiting.add(next, end);
    return this.#waiting.length === 0;
  }

  end(trailers: RawHeaders): void {
    this.endWith(SCRATCH, writeFields(trailers, SCRATCH));
  }

  /** Like `end`, with trailers as field lines in the arena. */
  endWith(at: number, end: number): void {
    if (this.#waiting.length === 0) this.#end(at, end);
    else {
      this.#trailers ??= memory.slice(at, end);
      this.flush();
    }
  }

  /** Sends waiting chunks. Returns true if none are left. */
  flush(): boolean {
    const stream = this.#stream;
    if (stream.isClosed) this.#waiting.clear();
    while (this.#waiting.length > 0) {
      const end = this.#waiting.peek();
      const next = stream.sendBody(this.#body, SCRATCH, end);
      this.#waiting.drop(next - SCRATCH);
      if (next < end) return false;
    }
    if (this.#trailers !== undefined) this.#end(SCRATCH, writeBytes(this.#trailers, SCRATCH));
    return true;
  }

  #end(at: number, end: number): void {
    const stream = this.#stream;
    if (stream.hasSentEnd || stream.isClosed) return;
    if (at === end) stream.sendEnd();
    else stream.send(DATA | FLAG_END | FLAG_TRAILERS, copyRange(at, end, stream.frame()), 0);
  }
}

/** Writes the fields as lines. Returns the offset after them. */
export function writeFields(fields: RawHeaders, to: number): number {
  for (let at = 0; at < fields.length; at += 2) {
    to = writeText(`${fields[at]}: ${fields[at + 1]}\r\n`, to);
  }
  return to;
}
