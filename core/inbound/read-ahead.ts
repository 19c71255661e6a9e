/**
 * Reads the body of a response without waiting for credit. A server that closes its connection in the middle of a request
 * resets it, and its kernel discards what it has not sent by then.
 */
import { SCRATCH } from "../bytes/arena.ts";
import type { BodyReader } from "../http/body.ts";
import { REFUSED } from "../http/head.ts";
import { ChunkWriter } from "../stream/chunk-writer.ts";
import { BODY_FRAME_BYTES, type Stream } from "../stream/stream.ts";
import { type ByteBudget, budgetPerNode } from "./byte-budget.ts";

/** For all responses of a thread. Beyond it, they wait for credit like any other. */
const READ_AHEAD_BYTES_MAX = 8 * 1024 * 1024;

const budgetOf = budgetPerNode();

export class ReadAhead {
  readonly #writer: ChunkWriter;
  readonly #budget: ByteBudget;
  #countedBytes = 0;

  constructor(stream: Stream, clock: object) {
    this.#budget = budgetOf(clock);
    this.#writer = new ChunkWriter(stream);
  }

  /** Everything that was read has been passed on. */
  get isEmpty(): boolean {
    return this.#countedBytes === 0;
  }

  /** The connection must wait until `flush` has made room. */
  get isFull(): boolean {
    return !this.isEmpty && this.#budget.usedBytes >= READ_AHEAD_BYTES_MAX;
  }

  /** Like `Stream.sendBody`, but takes all it can. Returns the offset up to which it has read, or REFUSED. */
  read(body: BodyReader, at: number, end: number): number {
    const next = body.take(at, end, SCRATCH, BODY_FRAME_BYTES);
    if (next === REFUSED) return REFUSED;
    if (body.hasTrailers) this.#writer.endWith(SCRATCH, body.end);
    else this.#writer.writeRange(SCRATCH, body.end);
    if (body.isDone && !body.hasTrailers) this.end();
    this.#count(this.#writer.waitingBytes);
    return next;
  }

  end(): void {
    this.#writer.endWith(SCRATCH, SCRATCH);
  }

  flush(): void {
    this.#writer.flush();
    this.#count(this.#writer.waitingBytes);
  }

  /** The request is over. */
  release(): void {
    this.#count(0);
  }

  #count(bytes: number): void {
    this.#budget.usedBytes += bytes - this.#countedBytes;
    this.#countedBytes = bytes;
  }
}
