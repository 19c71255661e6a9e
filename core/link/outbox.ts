/**
 * What is queued for one link, in three lanes: control frames, calls, and runs of streams. A lane
 * is served once those before it are empty, so that a call never waits for a body.
 */
import { buffer, SEALED_PAYLOAD } from "../bytes/arena.ts";
import { BATCH_BYTES, BATCH_BYTES_MAX } from "./config.ts";
import { FRAME, FRAME_HEADER_BYTES, writeHeader } from "./frames.ts";
import { Lane } from "./lane.ts";

const usual = buffer.subarray(SEALED_PAYLOAD, SEALED_PAYLOAD + BATCH_BYTES);
/** For a batch with an oversized frame, which is encrypted in parts. */
const oversized = Buffer.allocUnsafeSlow(BATCH_BYTES_MAX);

export class Outbox {
  readonly control = new Lane();
  readonly calls = new Lane();
  readonly runs = new Lane();

  /** Excludes bodies that wait for credit. */
  get queuedBytes(): number {
    return this.control.queuedBytes + this.calls.queuedBytes + this.runs.queuedBytes;
  }

  /** Assembles the next batch from the heads of the lanes. It is valid until the next call. */
  assemble(): Buffer | undefined {
    const control = this.control.headLength;
    const calls = this.calls.headLength;
    const runs = this.#runsBehind(calls);
    if (control + calls + runs === 0) return undefined;
    const batch = control + calls + runs > BATCH_BYTES ? oversized : usual;
    let at = control > 0 ? this.control.moveHead(batch, 0) : 0;
    if (calls > 0) at += this.calls.moveHead(batch, at);
    if (runs > 0) at += this.runs.moveHead(batch, at);
    return batch.subarray(0, at);
  }

  /** Makes a batch of a run in the arena, while nothing is queued. It is valid until the next call. */
  wrap(at: number, end: number): Buffer {
    const length = FRAME_HEADER_BYTES + end - at;
    const batch = length > BATCH_BYTES ? oversized : usual;
    writeHeader(batch, 0, FRAME.run, end - at, 0);
    buffer.copy(batch, FRAME_HEADER_BYTES, at, end);
    this.runs.pass(length);
    return batch.subarray(0, length);
  }

  /** Releases the memory of past bursts. */
  trim(): void {
    this.control.trim();
    this.calls.trim();
    this.runs.trim();
  }

  /** The runs that fit: none if calls are left over, or if the batch would be too long. */
  #runsBehind(calls: number): number {
    const runs = this.runs.headLength;
    const isTurn = calls === 0 || (calls === this.calls.queuedBytes && calls + runs <= BATCH_BYTES);
    return isTurn ? runs : 0;
  }
}
