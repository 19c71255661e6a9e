/**
 * Decodes header blocks (RFC 7541) into the field lines of a neutral head. The reader keeps the peer's dynamic table,
 * and must read every block, even of refused requests.
 *
 * Field values are checked byte by byte, because a line break in one would inject fields into the
 * neutral head.
 */
import {
  copyRange,
  endLine,
  literal,
  memory,
  readInternedText,
  readText,
  SCRATCH,
  writeLiteral,
  writeText,
} from "../bytes/arena.ts";
import { VALUE } from "../http/head.ts";
import { HEAD_BYTES_MAX } from "../limits.ts";
import { type FieldName, fieldName, HeaderTable, TABLE_BYTES_MAX } from "./header-table.ts";
import { decodeHuffman } from "./huffman.ts";

/** Blocks are decoded into these two areas: pseudo-header fields, and regular fields as lines. */
const PSEUDO = SCRATCH + 512 * 1024;
const LINES = PSEUDO + 2 * HEAD_BYTES_MAX;
/** The string that was decoded last. The shortest Huffman code has five bits, so a string less than doubles. */
const STRING = LINES + 4 * HEAD_BYTES_MAX;
/** A colon, a space, and CR LF. */
const LINE_BYTES = 4;

const TOO_LONG = `a header list of more than ${HEAD_BYTES_MAX} bytes`;
const BAD_INDEX = "an index beyond the header table";
const BAD_STRING = "a malformed string in a header block";

/** The value of a pseudo-header field; `at` is 0 without one. */
interface Place {
  at: number;
  end: number;
}

/** The block that was read last. Valid until the next one is read. */
export const block = {
  method: { at: 0, end: 0 } as Place,
  scheme: { at: 0, end: 0 } as Place,
  authority: { at: 0, end: 0 } as Place,
  path: { at: 0, end: 0 } as Place,
  status: { at: 0, end: 0 } as Place,
  /** The regular fields, as lines that end in CR LF. */
  lines: LINES,
  linesEnd: LINES,
  /** What is wrong with the message, even though the block could be decoded. */
  fault: "",
  /** The fields exceed HEAD_BYTES_MAX; the last ones are missing. */
  isTooLong: false,
};

const PSEUDO_FIELDS: ReadonlyMap<string, Place> = new Map([
  [":method", block.method],
  [":scheme", block.scheme],
  [":authority", block.authority],
  [":path", block.path],
  [":status", block.status],
]);

const PLACES = [...PSEUDO_FIELDS.values()];

export class BlockReader {
  readonly #table = new HeaderTable();
  #at = 0;
  #end = 0;
  /** The end of what was written to the area of pseudo-header fields. */
  #pseudoEnd = PSEUDO;
  #cookies: string | undefined;
  /** All fields of the current block as lines, including those that are dropped. */
  #listBytes = 0;

  /** The length of the last block after decoding, as far as it was decoded. */
  get decodedBytes(): number {
    return Math.min(this.#listBytes, HEAD_BYTES_MAX);
  }

  /** Reads a header block into `block`. Returns an error if the connection cannot continue. */
  read(at: number, end: number): string | undefined {
    this.#at = at;
    this.#end = end;
    this.#pseudoEnd = PSEUDO;
    this.#listBytes = 0;
    block.linesEnd = LINES;
    block.fault = "";
    block.isTooLong = false;
    for (const place of PLACES) place.at = place.end = 0;
    while (this.#at < this.#end) {
      const rule = this.#readEntry(memory[this.#at] as number);
      if (rule !== undefined) return rule;
    }
    if (this.#cookies !== undefined) {
      // HTTP/2 clients may split cookies into several fields, which HTTP/1 does not allow.
      block.linesEnd = writeText(`cookie: ${this.#cookies}\r\n`, block.linesEnd);
      this.#cookies = undefined;
    }
    return this.#at === this.#end ? undefined : "a header block that ends within a field";
  }

  #readEntry(first: number): string | undefined {
    if (first >= 0x80) return this.#readIndexed();
    return (first & 0xe0) === 0x20 ? this.#resize() : this.#readLiteral(first >= 0x40);
  }

  #readIndexed(): string | undefined {
    const field = this.#table.get(this.#integer(7));
    if (field === undefined) return BAD_INDEX;
    const { name, value, isValueValid } = field;
    if (!this.#admits(name, value.length, isValueValid)) return undefined;
    if (name.role !== "regular") this.#take(name, writeLiteral(value, STRING));
    else block.linesEnd = endLine(writeLiteral(value, writeLiteral(name.prefix, block.linesEnd)));
    return undefined;
  }

  #readLiteral(isAdded: boolean): string | undefined {
    const index = this.#integer(isAdded ? 6 : 4);
    const name = index === 0 ? this.#name() : this.#table.get(index)?.name;
    if (name === undefined) return index === 0 ? BAD_STRING : BAD_INDEX;
    const end = this.#string();
    if (end < 0) return BAD_STRING;
    const isValueValid = isValue(STRING, end);
    if (isAdded) this.#table.add({ name, value: literal(readText(STRING, end)), isValueValid });
    if (this.#admits(name, end - STRING, isValueValid)) this.#take(name, end);
    return undefined;
  }

  #resize(): string | undefined {
    const bytes = this.#integer(5);
    if (this.#listBytes > 0) return "a resize of the header table after fields";
    if (bytes < 0 || bytes > TABLE_BYTES_MAX) return "a header table that exceeds the maximum size";
    this.#table.resize(bytes);
    return undefined;
  }

  /** Counts a field. Returns false if the message is refused because of it. */
  #admits({ text, role }: FieldName, valueBytes: number, isValueValid: boolean): boolean {
    this.#listBytes += text.length + valueBytes + LINE_BYTES;
    if (this.#listBytes > HEAD_BYTES_MAX) {
      block.isTooLong = true;
      block.fault = TOO_LONG;
    } else if (role === "invalid" || !isValueValid) {
      block.fault ||= "an invalid character in a header field";
    } else if (role === "connection") {
      block.fault ||= `the field ${text}, which HTTP/2 does not allow`;
    } else return true;
    return false;
  }

  /** Adds a field to the message. Its value lies between STRING and `end`. */
  #take({ text, prefix, role }: FieldName, end: number): void {
    if (role === "pseudo") this.#takePseudo(text, end);
    else if (role === "cookie") {
      const cookie = readText(STRING, end);
      this.#cookies = this.#cookies === undefined ? cookie : `${this.#cookies}; ${cookie}`;
    } else if (role === "te" && readInternedText(STRING, end) !== "trailers") {
      block.fault ||= "a TE other than trailers";
    } else if (role !== "host" || !isAuthority(STRING, end)) {
      block.linesEnd = endLine(copyRange(STRING, end, writeLiteral(prefix, block.linesEnd)));
    }
  }

  #takePseudo(name: string, end: number): void {
    const place = PSEUDO_FIELDS.get(name);
    if (place === undefined || place.at !== 0 || block.linesEnd > LINES) {
      block.fault ||= `the unexpected pseudo-header field ${name}`;
      return;
    }
    place.at = this.#pseudoEnd;
    place.end = this.#pseudoEnd = copyRange(STRING, end, place.at);
  }

  /** Decodes an integer with a prefix of `bits` bits; -1 if it is malformed. */
  #integer(bits: number): number {
    const max = (1 << bits) - 1;
    let value = (memory[this.#at] as number) & max;
    this.#at += 1;
    if (value < max) return value;
    for (let shift = 0; this.#at < this.#end && shift <= 21; shift += 7) {
      const byte = memory[this.#at] as number;
      this.#at += 1;
      value += (byte & 127) << shift;
      if (byte < 128) return value;
    }
    return -1;
  }

  #name(): FieldName | undefined {
    const end = this.#string();
    return end < 0 ? undefined : fieldName(readInternedText(STRING, end));
  }

  /** Decodes a string to STRING. Returns the offset after it; -1 if it is malformed. */
  #string(): number {
    if (this.#at >= this.#end) return -1;
    const isCoded = (memory[this.#at] as number) >= 0x80;
    const length = this.#integer(7);
    const from = this.#at;
    if (length < 0 || length > this.#end - from) return -1;
    this.#at += length;
    if (isCoded && length <= HEAD_BYTES_MAX) return decodeHuffman(from, from + length, STRING);
    // Even the beginning of a longer string exceeds both the message and the table.
    return copyRange(from, from + Math.min(length, HEAD_BYTES_MAX), STRING);
  }
}

/** Some clients repeat :authority as Host, which is redundant. */
function isAuthority(at: number, end: number): boolean {
  const { authority } = block;
  if (authority.at === 0 || authority.end - authority.at !== end - at) return false;
  return readText(at, end) === readText(authority.at, authority.end);
}

function isValue(first: number, end: number): boolean {
  for (let at = first; at < end; at += 1) if (VALUE[memory[at] as number] === 0) return false;
  return true;
}
