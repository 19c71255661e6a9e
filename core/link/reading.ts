/**
 * Checks the frames in a batch and passes them to the multiplexer. Whatever a peer sends, the
 * result is undefined (accepted or ignored) or the protocol rule that it violates.
 */
import type { GrapevineError } from "../errors.ts";
import { decodeError, REASON_BYTES_MAX } from "../stream/wire-error.ts";
import { FRAME_BYTES_MAX, type LinkConfig } from "./config.ts";
import {
  decodeHello,
  FRAME,
  FRAME_HEADER_BYTES,
  type Hello,
  OPTIONAL_FRAME,
  readU24,
  readU32,
  versionConflict,
} from "./frames.ts";

export interface FrameSink {
  /** The peer's hello has arrived. */
  readonly isGreeted: boolean;
  readonly isClosed: boolean;
  readonly config: LinkConfig;
  onHello(hello: Hello): void;
  onPing(token: number): void;
  onPong(token: number): void;
  onGoAway(why: number, lastStream: number, lastCall: number): void;
  onGoAwayAck(): void;
  onClose(lastStream: number, lastCall: number, reason: string): void;
  /** The payload of a call or reply belongs to the receiver, a run is only valid during the call. */
  onCall(id: number, deadlineLeftMs: number, payload: Uint8Array): void;
  onReply(id: number, error: GrapevineError | undefined, reply: Uint8Array | undefined): void;
  onRun(batch: Buffer, from: number, to: number): string | undefined;
}

/** Calls and replies that are copied together. */
const KEPT_BYTES_MAX = 2 * 1024;

export function readBatch(sink: FrameSink, batch: Uint8Array): string | undefined {
  const bytes = Buffer.isBuffer(batch)
    ? batch
    : Buffer.from(batch.buffer, batch.byteOffset, batch.length);
  /** A copy of calls and replies, and where they are in the batch. */
  let kept = bytes;
  let keptFrom = 0;
  let keptEnd = 0;
  let at = 0;
  while (at < bytes.length && !sink.isClosed) {
    const body = at + FRAME_HEADER_BYTES;
    const length = body > bytes.length ? 0 : readU24(bytes, at + 1);
    const next = body + length;
    if (length > FRAME_BYTES_MAX) return `a frame with more than ${FRAME_BYTES_MAX} bytes`;
    if (next > bytes.length) return "a frame that exceeds its batch";
    const type = bytes[at] as number;
    const id = readU32(bytes, at + 4);
    if (isCall(type) && next > keptEnd) {
      keptFrom = at;
      keptEnd = endOfCalls(bytes, at, next);
      kept = Buffer.from(bytes.subarray(keptFrom, keptEnd));
    }
    let rule: string | undefined;
    if (type === FRAME.run && sink.isGreeted) rule = sink.onRun(bytes, body, next);
    else {
      const frame =
        next <= keptEnd
          ? kept.subarray(body - keptFrom, next - keptFrom)
          : bytes.subarray(body, next);
      rule = readFrame(sink, sink.isGreeted, type, id, frame);
    }
    if (rule !== undefined) return rule;
    at = next;
  }
  return undefined;
}

function isCall(type: number): boolean {
  return type === FRAME.call || type === FRAME.reply;
}

/**
 * Where to stop copying calls and replies, of which the first ends at `first`. A copy for each would be
 * slow, and one for all would stay in memory as long as the smallest of them.
 */
function endOfCalls(bytes: Buffer, from: number, first: number): number {
  let end = first;
  while (end + FRAME_HEADER_BYTES <= bytes.length && isCall(bytes[end] as number)) {
    const next = end + FRAME_HEADER_BYTES + readU24(bytes, end + 1);
    if (next > bytes.length || next - from > KEPT_BYTES_MAX) break;
    end = next;
  }
  return end;
}

function readFrame(
  sink: FrameSink,
  greeted: boolean,
  type: number,
  id: number,
  body: Buffer,
): string | undefined {
  if (!greeted && type !== FRAME.hello && type !== FRAME.close) {
    return (type & OPTIONAL_FRAME) !== 0 ? undefined : `frame type ${type} before the hello`;
  }
  switch (type) {
    case FRAME.call:
      if (body.length < 4) return "a call without its deadline";
      sink.onCall(id, readU32(body, 0), body.subarray(4));
      return undefined;
    case FRAME.reply:
      sink.onReply(id, undefined, body);
      return undefined;
    case FRAME.callError: {
      const error = decodeError(body);
      if (error === undefined) return "a malformed error";
      sink.onReply(id, error, undefined);
      return undefined;
    }
    default:
      return readControlFrame(sink, greeted, type, id, body);
  }
}

function readControlFrame(
  sink: FrameSink,
  greeted: boolean,
  type: number,
  id: number,
  body: Buffer,
): string | undefined {
  switch (type) {
    case FRAME.hello: {
      const hello = greeted ? undefined : decodeHello(body);
      if (hello === undefined) return greeted ? "a second hello" : "a malformed hello";
      const conflict = versionConflict(hello, sink.config);
      if (conflict === undefined) sink.onHello(hello);
      return conflict;
    }
    case FRAME.ping:
      sink.onPing(id);
      return undefined;
    case FRAME.pong:
      sink.onPong(id);
      return undefined;
    case FRAME.goAway:
      if (body.length < 9) return "a malformed goAway";
      sink.onGoAway(body[0] as number, readU32(body, 1), readU32(body, 5));
      return undefined;
    case FRAME.goAwayAck:
      sink.onGoAwayAck();
      return undefined;
    case FRAME.close:
      if (body.length < 8) return "a malformed close";
      sink.onClose(
        readU32(body, 0),
        readU32(body, 4),
        body.toString("utf8", 8, Math.min(body.length, 8 + REASON_BYTES_MAX)),
      );
      return undefined;
    default:
      return (type & OPTIONAL_FRAME) !== 0 ? undefined : `unknown frame type ${type}`;
  }
}
