/**
 * A queue of encoded frames: a buffer that grows to the size of a batch and is then followed by
 * others, each containing whole frames. There is no object per frame. Positions count all bytes
 * ever queued, which tells later whether a frame has left.
 */
import { buffer as arena } from "../bytes/arena.ts";
import { BATCH_BYTES } from "./config.ts";
import { FRAME, FRAME_HEADER_BYTES, writeHeader } from "./frames.ts";

const FIRST_BYTES = 1024;
/** Buffers of past bursts, shared by all lanes: a body that waits for its reader needs one again and again. */
const SPARE_BUFFERS = 16;
const spare: Buffer<ArrayBuffer>[] = [];

/** A buffer with whole frames, up to `used`. */
interface Full {
  readonly buffer: Buffer<ArrayBuffer>;
  readonly used: number;
}

export class Lane {
  readonly #full: Full[] = [];
  #buffer = Buffer.allocUnsafeSlow(FIRST_BYTES);
  #used = 0;
  #entered = 0;
  #left = 0;

  /** The position of the next frame. */
  get position(): number {
    return this.#entered;
  }

  /** Whether the frame at `position` has been taken out. */
  hasLeft(position: number): boolean {
    return position < this.#left;
  }

  get queuedBytes(): number {
    return this.#entered - this.#left;
  }

  /** Length of the first buffer; 0 if the lane is empty. */
  get headLength(): number {
    return this.#full[0]?.used ?? this.#used;
  }

  push(type: number, id: number, body: Uint8Array): void {
    const at = this.#reserve(FRAME_HEADER_BYTES + body.length);
    writeHeader(this.#buffer, at, type, body.length, id);
    if (body.length > 0) this.#buffer.set(body, at + FRAME_HEADER_BYTES);
  }

  /** Queues the run that lies in the arena between `from` and `end`. */
  pushRun(from: number, end: number): void {
    const at = this.#reserve(FRAME_HEADER_BYTES + end - from);
    writeHeader(this.#buffer, at, FRAME.run, end - from, 0);
    arena.copy(this.#buffer, at + FRAME_HEADER_BYTES, from, end);
  }

  /** Queues a frame whose body begins with a u32. */
  pushWithNumber(type: number, id: number, value: number, body: Uint8Array): void {
    const at = this.#reserve(FRAME_HEADER_BYTES + 4 + body.length);
    writeHeader(this.#buffer, at, type, 4 + body.length, id);
    this.#buffer.writeUInt32BE(value >>> 0, at + FRAME_HEADER_BYTES);
    if (body.length > 0) this.#buffer.set(body, at + FRAME_HEADER_BYTES + 4);
  }

  /** Counts a frame that leaves without being queued. */
  pass(bytes: number): void {
    this.#entered += bytes;
    this.#left += bytes;
  }

  /** Moves the frames of the first buffer to `target` and returns their length. */
  moveHead(target: Buffer, at: number): number {
    const head = this.#full.length === 0 ? undefined : this.#full.shift();
    if (head !== undefined) {
      const { buffer, used } = head;
      buffer.copy(target, at, 0, used);
      this.#left += used;
      if (buffer.length === BATCH_BYTES && spare.length < SPARE_BUFFERS) spare.push(buffer);
      return used;
    }
    const length = this.#used;
    this.#buffer.copy(target, at, 0, length);
    this.#left += length;
    this.#used = 0;
    // One oversized frame must not occupy memory for the rest of the link's life.
    if (this.#buffer.length > BATCH_BYTES) this.#buffer = Buffer.allocUnsafeSlow(FIRST_BYTES);
    return length;
  }

  /** Releases the memory of past bursts if the lane is empty. */
  trim(): void {
    if (this.queuedBytes === 0 && this.#buffer.length > FIRST_BYTES) {
      this.#buffer = Buffer.allocUnsafeSlow(FIRST_BYTES);
    }
  }

  /** Reserves space and counts it as queued. Returns its offset in the buffer. */
  #reserve(length: number): number {
    const needed = this.#used + length;
    if (needed > this.#buffer.length) this.#makeRoom(length, needed);
    const at = this.#used;
    this.#used += length;
    this.#entered += length;
    return at;
  }

  #makeRoom(length: number, needed: number): void {
    if (needed <= BATCH_BYTES || this.#used === 0) {
      const grown = Buffer.allocUnsafeSlow(
        Math.max(needed, Math.min(BATCH_BYTES, this.#buffer.length * 4)),
      );
      this.#buffer.copy(grown, 0, 0, this.#used);
      this.#buffer = grown;
      return;
    }
    this.#full.push({ buffer: this.#buffer, used: this.#used });
    this.#buffer =
      length > BATCH_BYTES
        ? Buffer.allocUnsafeSlow(length)
        : (spare.pop() ?? Buffer.allocUnsafeSlow(BATCH_BYTES));
    this.#used = 0;
  }
}
