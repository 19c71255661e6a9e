/**
 * Reads and writes the names in a call: type, key and method. Most are short, in ASCII, and recur, so a loop is
 * faster than a call into the runtime.
 */

const LOOP_BYTES_MAX = 64;
const ASCII_MAX = 0x7f;

/** Names in ASCII that were read recently, indexed by a hash of their bytes. */
const recent: string[] = new Array<string>(4096).fill("");

/** The length in UTF-8. */
export function nameBytes(name: string): number {
  if (name.length > LOOP_BYTES_MAX) return Buffer.byteLength(name);
  for (let at = 0; at < name.length; at += 1) {
    if (name.charCodeAt(at) > ASCII_MAX) return Buffer.byteLength(name);
  }
  return name.length;
}

/** `length`: from `nameBytes`. Returns the offset after the name. */
export function writeName(name: string, length: number, bytes: Buffer, to: number): number {
  if (length !== name.length || length > LOOP_BYTES_MAX) return to + bytes.write(name, to);
  for (let at = 0; at < length; at += 1) bytes[to + at] = name.charCodeAt(at);
  return to + length;
}

/** A name that recurs is the same string each time, so tables need not hash it again. */
export function readName(bytes: Buffer, from: number, end: number): string {
  const length = end - from;
  if (length > LOOP_BYTES_MAX) return bytes.toString("utf8", from, end);
  let hash = length;
  for (let at = from; at < end; at += 1) hash = (Math.imul(hash, 31) + (bytes[at] as number)) | 0;
  const place = (hash ^ (hash >>> 12) ^ (hash >>> 24)) & (recent.length - 1);
  const known = recent[place] as string;
  if (known.length === length && isAt(known, bytes, from)) return known;
  const name = bytes.toString("utf8", from, end);
  if (name.length === length) recent[place] = name;
  return name;
}

function isAt(name: string, bytes: Buffer, from: number): boolean {
  for (let at = 0; at < name.length; at += 1) {
    if (bytes[from + at] !== name.charCodeAt(at)) return false;
  }
  return true;
}
