/**
 * Bytes that wait outside the arena. Windows and budgets count bytes, so short pieces share a block: with an object for
 * each, a sender of single bytes would occupy a hundred times its window.
 */
import { memory, SCRATCH, writeBytes } from "./arena.ts";

/** Blocks grow with the queue, up to this size. Longer pieces get a block of their own. */
const BLOCK_BYTES = 16 * 1024;
const PEEK_BYTES = 64 * 1024;

export class ByteQueue {
  length = 0;
  /** Most queues stay empty. */
  #blocks: Uint8Array[] | undefined;
  /** Unused bytes at the end of the last block. */
  #room = 0;

  /** Appends a copy of the bytes between `at` and `end`. */
  add(at: number, end: number): void {
    const next = Math.min(end, at + this.#room);
    const last = this.#blocks?.at(-1);
    last?.set(memory.subarray(at, next), last.length - this.#room);
    this.#room -= next - at;
    this.length += end - at;
    if (next === end) return;
    const block = new Uint8Array(Math.max(end - next, Math.min(this.length, BLOCK_BYTES)));
    block.set(memory.subarray(next, end));
    this.#push(block, block.length - (end - next));
  }

  /** Appends bytes that do not change, without a copy. */
  adopt(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#trim();
    this.#push(bytes, 0);
    this.length += bytes.length;
  }

  /** Copies some of the first bytes to SCRATCH. Returns the offset after them. */
  peek(): number {
    const first = this.#blocks?.[0];
    if (first === undefined) return SCRATCH;
    return writeBytes(first.subarray(0, Math.min(this.length, PEEK_BYTES)), SCRATCH);
  }

  /** Removes bytes that `peek` has returned. */
  drop(bytes: number): void {
    const blocks = this.#blocks;
    const first = blocks?.[0];
    if (blocks === undefined || first === undefined) return;
    this.length -= bytes;
    if (this.length === 0) this.clear();
    else if (bytes === first.length) blocks.shift();
    else blocks[0] = first.subarray(bytes);
  }

  /** Removes and returns everything. */
  take(): Uint8Array[] {
    this.#trim();
    const blocks = this.#blocks ?? [];
    this.clear();
    return blocks;
  }

  clear(): void {
    this.#blocks = undefined;
    this.length = this.#room = 0;
  }

  #push(block: Uint8Array, room: number): void {
    this.#blocks ??= [];
    this.#blocks.push(block);
    this.#room = room;
  }

  #trim(): void {
    const last = this.#room === 0 ? undefined : this.#blocks?.pop();
    if (last !== undefined) this.#push(last.subarray(0, last.length - this.#room), 0);
  }
}
