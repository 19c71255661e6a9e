/**
 * The memory of the data path of one thread. Bytes are addressed by their offset into a single
 * array, so a request is read, parsed, copied and written without allocating an object for any part
 * of it.
 *
 * READ and SCRATCH hold nothing once the running code returns; pages.ts and kept.ts allocate from
 * PAGES and KEPT. All nodes of a simulation can therefore share one arena.
 */
const KIB = 1024;
const MIB = 1024 * KIB;

/**
 * Data is copied from one area to the next. Processors copy many times slower if the low twelve bits of the
 * target are slightly greater than those of the source, so each area begins a quarter of a page further on.
 */
const SHIFT = KIB;

/** Filled by socket reads, after the bytes left over from earlier reads, and by runs from links. */
export const READ = 0;
export const READ_BYTES = 2 * MIB;
/** Messages being built for a socket. */
export const SCRATCH = READ + READ_BYTES + SHIFT;
export const SCRATCH_BYTES = MIB;
/** Batches being built; allocated by pages.ts. */
export const PAGES = SCRATCH + SCRATCH_BYTES + SHIFT;
export const PAGE_BYTES = 320 * KIB;
export const PAGE_COUNT = 64;
/** Requests kept for a retry; allocated by kept.ts. */
export const KEPT = PAGES + PAGE_COUNT * PAGE_BYTES + SHIFT;
export const KEPT_SLOT_BYTES = 2 * KIB;
export const KEPT_SLOT_COUNT = 8 * KIB;

/** An encrypted message on its way to the socket of a link: up to 64 KiB and its length. */
export const SEALED = KEPT + KEPT_SLOT_COUNT * KEPT_SLOT_BYTES;
/** Behind its length and its kind. A batch that is built here can be encrypted without being copied. */
export const SEALED_PAYLOAD = SEALED + 3;
const SEALED_BYTES = 68 * KIB;
/** Encrypted messages from a link: those of a read, after an incomplete one that is left over from the last. */
export const RECEIVED = SEALED + SEALED_BYTES;
export const RECEIVED_READ_BYTES = 256 * KIB;
const RECEIVED_BYTES = SEALED_BYTES + RECEIVED_READ_BYTES;

/** TLS records on their way to the socket of a client: those of 64 KiB, with their headers and tags. */
export const TLS_RECORDS = RECEIVED + RECEIVED_BYTES;
export const TLS_RECORDS_BYTES = 68 * KIB;

const BYTES = TLS_RECORDS + TLS_RECORDS_BYTES;

/** Three views of the same memory. The kernel zeroes and commits a page when it is first touched. */
export const buffer = Buffer.alloc(BYTES);
export const memory = new Uint8Array(buffer.buffer, buffer.byteOffset, BYTES);
export const words = new Int32Array(buffer.buffer, buffer.byteOffset, BYTES / 4);

export const NO_BYTES = new Uint8Array(0);

/** Reads and writes four bytes at any offset, which takes as long as one byte in `memory`. */
const view = new DataView(buffer.buffer, buffer.byteOffset, BYTES);

/** Up to this length, a loop is faster than a call into the runtime. */
const LOOP_BYTES = 96;

export function copyBytes(from: number, to: number, length: number): void {
  if (length >= LOOP_BYTES) {
    memory.copyWithin(to, from, from + length);
    return;
  }
  let at = 0;
  for (; at + 4 <= length; at += 4) view.setInt32(to + at, view.getInt32(from + at, true), true);
  for (; at < length; at += 1) memory[to + at] = memory[from + at] as number;
}

/** Returns the offset after the copy. */
export function copyRange(from: number, end: number, to: number): number {
  copyBytes(from, to, end - from);
  return to + end - from;
}

/** Copies text up to the word that contains its first character outside of visible ASCII. Returns its offset. */
export function copyVisible(from: number, end: number, to: number): number {
  let at = from;
  for (; at + 4 <= end; at += 4) {
    const word = view.getInt32(at, true);
    // A byte below 32, 127, or above.
    const isOther = ((word - 0x20202020) | (word + 0x01010101) | word) & 0x80808080;
    if (isOther !== 0) break;
    view.setInt32(to + at - from, word, true);
  }
  return at;
}

/** Returns the offset of the next CR, or `end`. */
export function findLineEnd(from: number, end: number): number {
  let at = from;
  for (; at + 4 <= end; at += 4) {
    // Turns each CR into a zero byte, and looks for one.
    const word = view.getInt32(at, true) ^ 0x0d0d0d0d;
    if (((word - 0x01010101) & ~word & 0x80808080) !== 0) break;
  }
  while (at < end && memory[at] !== 0x0d) at += 1;
  return at;
}

/** Returns the offset after the bytes. */
export function writeBytes(bytes: Uint8Array, to: number): number {
  memory.set(bytes, to);
  return to + bytes.length;
}

/** A string that the data path writes repeatedly, encoded to be written four bytes at a time. */
export interface Literal {
  readonly text: string;
  readonly length: number;
  /** The last one overlaps its predecessor unless the length is a multiple of four. */
  readonly words: readonly number[];
}

export function literal(text: string): Literal {
  const { length } = text;
  const encoded: number[] = [];
  for (let next = 0; next < length && length >= 4; next += 4) {
    const first = Math.min(next, length - 4);
    let word = 0;
    for (let at = first + 3; at >= first; at -= 1) word = (word << 8) | (text.charCodeAt(at) & 255);
    encoded.push(word);
  }
  return { text, length, words: encoded };
}

/** Returns the offset after the literal. */
export function writeLiteral({ text, length, words: encoded }: Literal, to: number): number {
  if (length < 4) return writeText(text, to);
  const last = encoded.length - 1;
  for (let at = 0; at < last; at += 1) view.setInt32(to + 4 * at, encoded[at] as number, true);
  view.setInt32(to + length - 4, encoded[last] as number, true);
  return to + length;
}

/** Writes CR LF. Returns the offset after it. */
export function endLine(to: number): number {
  view.setUint16(to, 0x0d0a);
  return to + 2;
}

/** Latin-1, as everywhere in HTTP/1: one byte is one character. */
export function readText(from: number, end: number): string {
  return buffer.toString("latin1", from, end);
}

/** Recently read strings, indexed by a hash of their bytes. */
const recent: string[] = Array.from({ length: 1024 }, () => "");
const RECENT_CHARACTERS_MAX = 64;

/**
 * Like `readText`, for strings that recur, such as hosts and paths: they are interned, so that all
 * records share one copy.
 */
export function readInternedText(from: number, end: number): string {
  const length = end - from;
  if (length > RECENT_CHARACTERS_MAX) return readText(from, end);
  let hash = length;
  for (let at = from; at < end; at += 1) hash = (Math.imul(hash, 31) + (memory[at] as number)) | 0;
  const place = (hash ^ (hash >>> 10) ^ (hash >>> 20)) & (recent.length - 1);
  const known = recent[place] as string;
  if (known.length === length && hasText(from, known)) return known;
  const text = readText(from, end);
  recent[place] = text;
  return text;
}

function hasText(from: number, text: string): boolean {
  for (let at = 0; at < text.length; at += 1) {
    if (memory[from + at] !== text.charCodeAt(at)) return false;
  }
  return true;
}

/** Returns the offset after the text. */
export function writeText(text: string, to: number): number {
  const { length } = text;
  if (length > LOOP_BYTES) return to + buffer.write(text, to, "latin1");
  for (let at = 0; at < length; at += 1) memory[to + at] = text.charCodeAt(at);
  return to + length;
}

/** Encodes a string that the data path compares its input with. */
export function latin1(text: string): Uint8Array {
  return Uint8Array.from(text, (character) => character.charCodeAt(0));
}

const HEX_DIGITS = latin1("0123456789abcdef");
/** Two digits for each byte. */
const HEX_PAIRS = Uint16Array.from({ length: 256 }, (_, byte) => {
  return ((HEX_DIGITS[byte >> 4] as number) << 8) | (HEX_DIGITS[byte & 15] as number);
});

/** Writes a hexadecimal number without leading zeros. Returns the offset after it. */
export function writeHex(value: number, to: number): number {
  let shift = 28;
  while (shift > 0 && value >>> shift === 0) shift -= 4;
  for (; shift >= 0; shift -= 4) {
    memory[to] = HEX_DIGITS[(value >>> shift) & 15] as number;
    to += 1;
  }
  return to;
}

/** Writes the eight digits of a 32-bit number. Returns the offset after them. */
export function writeHex32(value: number, to: number): number {
  view.setUint16(to, HEX_PAIRS[value >>> 24] as number);
  view.setUint16(to + 2, HEX_PAIRS[(value >>> 16) & 255] as number);
  view.setUint16(to + 4, HEX_PAIRS[(value >>> 8) & 255] as number);
  view.setUint16(to + 6, HEX_PAIRS[value & 255] as number);
  return to + 8;
}
