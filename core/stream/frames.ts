/**
 * The frames of streams, as links carry them. A stream is one request and its response, or one TCP
 * connection; small requests and responses take one frame each way.
 *
 *     i32 length of the payload | i32 stream | i32 kind, flags and status | payload | 0 to 3 zeros
 *
 * Little-endian and padded to four bytes, so that headers are read and written as whole words.
 */
import { memory, words } from "../bytes/arena.ts";

export const FRAME_HEADER_BYTES = 12;

/** Opens a stream: the opening (opening.ts), the neutral head, and the beginning of the body. */
export const OPEN = 1;
/** The response head and the beginning of the body. For a tunnel: the remote side is connected. */
export const REPLY = 2;
/** A 1xx head other than 101. */
export const INFORM = 3;
/** More of a body or tunnel. */
export const DATA = 4;
/** Aborts a stream. The error is encoded by core/link/failures.ts. */
export const RESET = 5;
/** Adds this many body bytes to the sender's credit. A negative number takes credit back. */
export const CREDIT = 6;
/** From the side that opened the stream: it no longer counts as an active request. */
export const IDLE = 7;

export const KIND_MASK = 0xff;
/** The last frame in this direction. */
export const FLAG_END = 1 << 8;
/** The length of the body is not known in advance. */
export const FLAG_UNSIZED = 1 << 9;
/** Sent by the side that accepted the stream. */
export const FLAG_BACK = 1 << 10;
/** The stream carries raw bytes without heads. */
export const FLAG_TUNNEL = 1 << 11;
/** The payload consists of trailer fields. */
export const FLAG_TRAILERS = 1 << 12;
/**
 * In a 5xx response: a downstream call has already failed despite retries, so retrying is
 * pointless.
 */
export const FLAG_GIVEN_UP = 1 << 13;
/** In a response that comes before the end of its request: the instance reads no more of that. */
export const FLAG_UNREAD = 1 << 14;

/** Writes the header of a frame whose payload ends at `end`. Returns the offset of the next. */
export function closeFrame(at: number, stream: number, word: number, end: number): number {
  const first = at >> 2;
  words[first] = end - at - FRAME_HEADER_BYTES;
  words[first + 1] = stream;
  words[first + 2] = word;
  // The padding could otherwise leak bytes of other requests.
  while ((end & 3) !== 0) {
    memory[end] = 0;
    end += 1;
  }
  return end;
}
