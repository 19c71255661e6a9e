/**
 * The beginning of a request as it was sent, kept for a retry until the response begins. Nearly all
 * requests fit into a slot of the arena; longer ones move to a buffer, which is reused. A request that
 * exceeds KEPT_BYTES is not retried.
 */
import { ADDED_HEAD_BYTES_MAX, HEAD_BYTES_MAX, RETRYABLE_BODY_BYTES_MAX } from "../limits.ts";
import { copyBytes, KEPT, KEPT_SLOT_BYTES, KEPT_SLOT_COUNT, memory } from "./arena.ts";

const KEPT_BYTES = HEAD_BYTES_MAX + ADDED_HEAD_BYTES_MAX + RETRYABLE_BODY_BYTES_MAX;

const free = Array.from({ length: KEPT_SLOT_COUNT }, (_, at) => KEPT + at * KEPT_SLOT_BYTES);

/**
 * Buffers of finished requests, by the logarithm of their length. With a new one for each request, V8 would run one
 * full garbage collection after another.
 */
const spares = Array.from({ length: sizeClassOf(KEPT_BYTES) + 1 }, (): Uint8Array[] => []);
/** Of each length, so that a burst of one does not crowd out the others. */
const SPARE_BYTES_MAX = 1024 * 1024;

function sizeClassOf(length: number): number {
  return 32 - Math.clz32(length - 1);
}

function takeBuffer(length: number): Uint8Array {
  const sizeClass = sizeClassOf(length);
  return spares[sizeClass]?.pop() ?? new Uint8Array(1 << sizeClass);
}

function giveBuffer(bytes: Uint8Array): void {
  const pool = spares[sizeClassOf(bytes.length)];
  if (pool !== undefined && pool.length * bytes.length < SPARE_BYTES_MAX) pool.push(bytes);
}

export class Kept {
  /** Bytes kept so far; -1 once the request has exceeded KEPT_BYTES. */
  length = 0;
  /** The trailer fields, if the request has any. */
  trailers: Uint8Array | undefined;
  /** Offset in the arena; 0 without a slot. */
  #slot = 0;
  #own: Uint8Array | undefined;

  get isWhole(): boolean {
    return this.length >= 0;
  }

  add(at: number, length: number): void {
    if (this.length < 0 || length === 0) return;
    const sum = this.length + length;
    if (sum > KEPT_BYTES) {
      this.drop();
      return;
    }
    if (this.length === 0 && sum <= KEPT_SLOT_BYTES) this.#slot = free.pop() ?? 0;
    if (this.#slot !== 0 && sum <= KEPT_SLOT_BYTES) copyBytes(at, this.#slot + this.length, length);
    else this.#grow(sum).set(memory.subarray(at, at + length), this.length);
    this.length = sum;
  }

  addTrailers(at: number, length: number): void {
    if (this.length >= 0) this.trailers = memory.slice(at, at + length);
  }

  /** Copies everything that was kept to `to`. Returns the offset after it. */
  writeTo(to: number): number {
    if (this.#own !== undefined) memory.set(this.#own.subarray(0, this.length), to);
    else copyBytes(this.#slot, to, this.length);
    return to + this.length;
  }

  clear(): void {
    this.#release();
    this.trailers = undefined;
    this.length = 0;
  }

  /** The request can no longer be retried. */
  drop(): void {
    this.clear();
    this.length = -1;
  }

  #grow(length: number): Uint8Array {
    if (this.#own !== undefined && this.#own.length >= length) return this.#own;
    const grown = takeBuffer(length);
    if (this.#own !== undefined) grown.set(this.#own.subarray(0, this.length));
    else if (this.length > 0) grown.set(memory.subarray(this.#slot, this.#slot + this.length));
    this.#release();
    this.#own = grown;
    return grown;
  }

  #release(): void {
    if (this.#slot !== 0) free.push(this.#slot);
    if (this.#own !== undefined) giveBuffer(this.#own);
    this.#slot = 0;
    this.#own = undefined;
  }
}
