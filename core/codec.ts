/**
 * The encoding of all structured data on the wire and on disk: MessagePack without shared
 * structures and custom extensions, so that any language can read it and no state outlives a
 * message. Bytes from peers are only decoded here; invalid input yields undefined. The library also
 * supports extensions that create regular expressions, errors, sets, references and record types
 * with generated code. These, and values that are nested too deeply, are rejected before the
 * library sees them.
 */
import { addExtension, Packr } from "msgpackr";

/** Matches every view of memory whose elements are not plain bytes. */
const WideView = Object.defineProperty(class {}, Symbol.hasInstance, {
  value: (value: unknown) => ArrayBuffer.isView(value) && !(value instanceof Uint8Array),
});

// The library reserves the size of such a view in bytes, but writes one byte for each element. The
// rest would be whatever the process had stored there before.
addExtension({
  Class: WideView,
  write: (view: ArrayBufferView) => new Uint8Array(view.buffer, view.byteOffset, view.byteLength),
});

/** The library would silently write a function as undefined. */
class PlainPackr extends Packr {
  writeFunction(): never {
    throw new TypeError("a function cannot be encoded");
  }
}

const packr = new PlainPackr({
  useRecords: false,
  mapsAsObjects: true,
  int64AsType: "number",
  moreTypes: false,
});

/** Maximum depth of nested lists and maps; Grapevine's own statements have at most five levels. */
const DEPTH_MAX = 64;

/** Throws for functions, symbols and integers beyond 64 bits. */
export function encode(value: unknown): Uint8Array {
  return packr.pack(value);
}

/** Returns undefined for anything other than exactly one valid value. */
export function decode(bytes: Uint8Array): unknown {
  if (!isPlain(bytes)) return undefined;
  try {
    return packr.unpack(bytes);
  } catch {
    return undefined;
  }
}

/** The number of values left in each open list and map, innermost last. */
const open = new Float64Array(DEPTH_MAX + 1);

/**
 * True if the bytes are a single MessagePack value that consists of nil, booleans, numbers,
 * strings, bytes, lists, maps, the standard timestamp and the extension that represents undefined.
 */
function isPlain(bytes: Uint8Array): boolean {
  const end = bytes.length;
  let depth = 0;
  open[0] = 1;
  for (let at = 0; ; ) {
    while (open[depth] === 0) {
      if (depth === 0) return at === end;
      depth -= 1;
    }
    if (at >= end) return false;
    (open[depth] as number) -= 1;
    const token = bytes[at] as number;
    const values = valuesInside(bytes, at, token);
    at += sizeOf(bytes, at, token);
    // Each contained value takes at least one byte. For a size beyond the end, `at` is NaN or too
    // large.
    if (!(at <= end) || values > end - at) return false;
    if (values > 0) {
      depth += 1;
      if (depth > DEPTH_MAX) return false;
      open[depth] = values;
    }
  }
}

/** The number of values in a list or map; 0 for all other types. */
function valuesInside(bytes: Uint8Array, at: number, token: number): number {
  if (token < 0x80 || token >= 0xe0) return 0;
  if (token < 0x90) return 2 * (token & 0x0f);
  if (token < 0xa0) return token & 0x0f;
  switch (token) {
    case 0xdc:
      return number(bytes, at + 1, 2);
    case 0xdd:
      return number(bytes, at + 1, 4);
    case 0xde:
      return 2 * number(bytes, at + 1, 2);
    case 0xdf:
      return 2 * number(bytes, at + 1, 4);
    default:
      return 0;
  }
}

/** Sizes of the types 0xc0 to 0xdf that have a fixed one, including list and map heads; else 0. */
const SIZES = Uint8Array.of(
  ...[1, 0, 1, 1, 0, 0, 0, 0, 0, 0, 5, 9, 2, 3, 5, 9],
  ...[2, 3, 5, 9, 0, 0, 0, 0, 0, 0, 0, 0, 3, 5, 3, 5],
);

/** The size of a value, or of the head of a list or map; NaN for types that are not allowed. */
function sizeOf(bytes: Uint8Array, at: number, token: number): number {
  if (token < 0xa0 || token >= 0xe0) return 1;
  if (token < 0xc0) return 1 + (token & 0x1f);
  switch (token) {
    case 0xc4:
    case 0xd9:
      return 2 + number(bytes, at + 1, 1);
    case 0xc5:
    case 0xda:
      return 3 + number(bytes, at + 1, 2);
    case 0xc6:
    case 0xdb:
      return 5 + number(bytes, at + 1, 4);
    case 0xd4:
      return bytes[at + 1] === 0 ? 3 : Number.NaN;
    case 0xd6:
      return bytes[at + 1] === 0xff ? 6 : Number.NaN;
    case 0xd7:
      return bytes[at + 1] === 0xff ? 10 : Number.NaN;
    case 0xc7:
      return bytes[at + 1] === 12 && bytes[at + 2] === 0xff ? 15 : Number.NaN;
    default:
      return SIZES[token - 0xc0] || Number.NaN;
  }
}

/** Reads a big-endian number; NaN beyond the end. */
function number(bytes: Uint8Array, at: number, length: number): number {
  let value = 0;
  for (let next = at; next < at + length; next += 1) {
    value = value * 256 + (bytes[next] ?? Number.NaN);
  }
  return value;
}
