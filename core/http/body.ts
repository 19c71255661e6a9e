/**
 * Extracts a message body from its framing (RFC 9112 §6 and §7): a fixed length, chunked, or
 * everything until the connection ends. Chunk size lines that two readers could interpret
 * differently (white space, a bare LF, a sign, "0x", an overflow) are refused. A server may pad them
 * and omit the CR, as long as they have no extension. An unfinished line is left unread, to be
 * passed again with what follows it.
 */
import { copyBytes, memory } from "../bytes/arena.ts";
import { CHUNK_EXTENSION_BYTES_MAX } from "../limits.ts";
import { bad, CR, head, LF, MORE, REFUSED, SPACE } from "./head.ts";
import { parseTrailers } from "./parse.ts";
import { parseServerTrailers } from "./repair.ts";

export const BODY_NONE = 0;
export const BODY_SIZED = 1;
export const BODY_CHUNKED = 2;
export const BODY_UNTIL_CLOSE = 3;
/** Raw bytes in both directions. */
export const BODY_TUNNEL = 4;

const IN_SIZE_LINE = 0;
const IN_DATA = 1;
const AFTER_DATA = 2;
const IN_TRAILERS = 3;

/** A size line has a few digits; this limits the extensions after them. */
const SIZE_LINE_BYTES = 1024;
/** Larger sizes would exceed what a double can count exactly. */
const SIZE_DIGITS_MAX = 13;
/** Some servers pad sizes with zeros to the width of 64 bits. */
const PADDED_DIGITS_MAX = 16;

const SIZE_MAX = 16 ** SIZE_DIGITS_MAX - 1;

const HEX = new Int8Array(256).fill(-1);
for (let digit = 0; digit < 10; digit += 1) HEX[48 + digit] = digit;
for (let digit = 10; digit < 16; digit += 1) HEX[55 + digit] = HEX[87 + digit] = digit;

export class BodyReader {
  kind = BODY_NONE;
  /** The offset after what the last `take` has written. */
  end = 0;
  /** Body bytes read so far. */
  bytes = 0;
  /** The last `take` has written trailer fields, and nothing else. */
  hasTrailers = false;
  /** A chunk has ended in a bare LF, so the server may have miscounted. */
  isBent = false;
  readonly #isOfServer: boolean;
  #state = IN_SIZE_LINE;
  /** Bytes left of the body or of the current chunk. */
  #left = 0;
  #extensionBytes = 0;

  constructor(isOfServer = false) {
    this.#isOfServer = isOfServer;
  }

  begin(kind: number, length: number): void {
    this.kind = kind === BODY_SIZED && length === 0 ? BODY_NONE : kind;
    this.#state = kind === BODY_CHUNKED ? IN_SIZE_LINE : IN_DATA;
    this.#left = kind === BODY_SIZED ? length : Number.MAX_SAFE_INTEGER;
    this.#extensionBytes = 0;
    this.bytes = 0;
    this.hasTrailers = this.isBent = false;
  }

  /** The number of bytes that will certainly follow, which is known for sized bodies only. */
  get leftBytes(): number {
    return this.kind === BODY_SIZED ? this.#left : 0;
  }

  /** Ends a body whose end is marked by the surrounding protocol. */
  finish(): void {
    this.kind = BODY_NONE;
    this.hasTrailers = false;
  }

  /** The whole body has been read. */
  get isDone(): boolean {
    return this.kind === BODY_NONE;
  }

  /**
   * Copies up to `room` body bytes between `at` and `end` to `to`. Returns the offset up to which
   * input was read, or REFUSED. Trailer fields are written by a call of their own.
   */
  take(at: number, end: number, to: number, room: number): number {
    const start = to;
    const limit = to + room;
    this.hasTrailers = false;
    while (at < end && this.kind !== BODY_NONE) {
      if (this.#state === IN_DATA) {
        const length = Math.min(end - at, this.#left, limit - to);
        if (length === 0) break;
        copyBytes(at, to, length);
        at += length;
        to += length;
        this.bytes += length;
        this.#left -= length;
        if (this.#left === 0) this.#onDataEnd();
        continue;
      }
      if (this.#state === IN_TRAILERS && to > start && memory[at] !== CR) break;
      const next =
        this.#state === IN_TRAILERS ? this.#takeTrailers(at, end, to) : this.#takeLine(at, end);
      if (next === MORE) break;
      if (next === REFUSED) return REFUSED;
      at = next;
      if (this.hasTrailers) to = head.end;
    }
    this.end = to;
    return at;
  }

  #onDataEnd(): void {
    if (this.kind === BODY_CHUNKED) this.#state = AFTER_DATA;
    else this.kind = BODY_NONE;
  }

  #takeTrailers(at: number, end: number, to: number): number {
    const next = this.#isOfServer ? parseServerTrailers(at, end, to) : parseTrailers(at, end, to);
    if (next < 0) return next;
    this.hasTrailers = head.end > to;
    this.kind = BODY_NONE;
    return next;
  }

  /** Reads the CR LF after a chunk, or the size line of the next one. */
  #takeLine(at: number, end: number): number {
    if (this.#state === AFTER_DATA) {
      if (memory[at] === LF && this.#isOfServer) {
        this.isBent = true;
        this.#state = IN_SIZE_LINE;
        return at + 1;
      }
      if (memory[at] !== CR) return bad("a chunk that is longer than its size");
      if (end - at < 2) return MORE;
      if (memory[at + 1] !== LF) return bad("a chunk that ends in CR without LF");
      this.#state = IN_SIZE_LINE;
      return at + 2;
    }
    let size = 0;
    const first = at;
    while (at < end && (HEX[memory[at] as number] as number) >= 0) {
      size = size * 16 + (HEX[memory[at] as number] as number);
      at += 1;
    }
    const digitsMax = this.#isOfServer ? PADDED_DIGITS_MAX : SIZE_DIGITS_MAX;
    if (at - first > digitsMax || size > SIZE_MAX) return bad("a chunk size that is too large");
    if (at === end) return MORE;
    if (at === first) return bad("a chunk size that is not a hexadecimal number");
    const next = this.#takeExtension(at, end);
    if (next < 0) return next;
    this.#left = size;
    this.#state = size === 0 ? IN_TRAILERS : IN_DATA;
    return next;
  }

  /** Chunk extensions are validated, counted and discarded. */
  #takeExtension(first: number, end: number): number {
    let at = first;
    while (at < end && (memory[at] === SPACE || memory[at] === 9)) at += 1;
    const isBare = this.#isOfServer && at < end && memory[at] === LF;
    if (at < end && at > first && memory[at] !== SEMICOLON && !this.#isOfServer)
      return bad("white space after a chunk size");
    if (at < end && memory[at] !== SEMICOLON && memory[at] !== CR && !isBare) {
      return bad("a chunk size that is not a hexadecimal number");
    }
    while (at < end && isExtension(memory[at] as number)) at += 1;
    if (at - first > SIZE_LINE_BYTES) return bad("a chunk extension that is too long");
    if (at + 1 >= end && (at === end || memory[at] === CR)) return MORE;
    if (!isBare && (memory[at] !== CR || memory[at + 1] !== LF)) {
      return bad("a chunk size line that does not end in CR LF");
    }
    this.#extensionBytes += at - first;
    if (this.#extensionBytes > CHUNK_EXTENSION_BYTES_MAX)
      return bad("chunk extensions that are too long in total");
    return isBare ? at + 1 : at + 2;
  }
}

const SEMICOLON = 59;

function isExtension(byte: number): boolean {
  return byte === 9 || (byte >= SPACE && byte !== 127);
}
