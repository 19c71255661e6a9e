/**
 * Encodes neutral heads as header blocks (RFC 7541). Only the static table is used, so there is no state, and blocks can
 * be written at any time.
 */
import { copyBytes, copyVisible, memory } from "../bytes/arena.ts";
import { COLON, CR, SPACE } from "../http/head.ts";

const HOST = "host";

/** Indexes in the static table that the writer uses. */
const AUTHORITY = 1;
const METHOD = 2;
const PATH = 4;
const SCHEME_HTTP = 6;
const SCHEME_HTTPS = 7;
const STATUS = 8;
const STATUSES: Readonly<Record<number, number>> = {
  200: 8,
  204: 9,
  206: 10,
  304: 11,
  400: 12,
  404: 13,
  500: 14,
};

function isHostAt(at: number): boolean {
  for (let place = 0; place < HOST.length; place += 1) {
    if (memory[at + place] !== HOST.charCodeAt(place)) return false;
  }
  return true;
}

function writeLength(length: number, to: number): number {
  if (length < 127) {
    memory[to] = length;
    return to + 1;
  }
  memory[to] = 127;
  let rest = length - 127;
  for (to += 1; rest > 127; rest >>>= 7, to += 1) memory[to] = (rest & 127) | 128;
  memory[to] = rest;
  return to + 1;
}

/** Writes a field whose name is in the static table. */
function writeNamed(index: number, at: number, end: number, to: number): number {
  memory[to] = index;
  const value = writeLength(end - at, to + 1);
  copyBytes(at, value, end - at);
  return value + end - at;
}

/**
 * Tells the peer that its table for this writer may be empty. A peer that has announced a smaller table than usual waits
 * for that.
 */
export function writeTableSize(to: number): number {
  memory[to] = 0x20;
  return to + 1;
}

export function writeStatus(status: number, to: number): number {
  const index = STATUSES[status];
  if (index !== undefined) {
    memory[to] = 0x80 | index;
    return to + 1;
  }
  memory[to] = STATUS;
  memory[to + 1] = 3;
  memory[to + 2] = 48 + Math.floor(status / 100);
  memory[to + 3] = 48 + (Math.floor(status / 10) % 10);
  memory[to + 4] = 48 + (status % 10);
  return to + 5;
}

/** Writes the pseudo-header fields of a request whose neutral head begins at `at`. */
export function writeRequestLine(
  at: number,
  authority: number,
  authorityEnd: number,
  isSecure: boolean,
  to: number,
) {
  let end = at;
  while (memory[end] !== SPACE) end += 1;
  let next = writeNamed(METHOD, at, end, to);
  memory[next] = 0x80 | (isSecure ? SCHEME_HTTPS : SCHEME_HTTP);
  next = writeNamed(AUTHORITY, authority, authorityEnd, next + 1);
  const path = end + 1;
  for (end = path; memory[end] !== SPACE; ) end += 1;
  return writeNamed(PATH, path, end, next);
}

/** Writes field lines with lower-case names. Host is omitted, because :authority replaces it. */
export function writeLines(at: number, end: number, to: number): number {
  while (at < end) {
    const start = to;
    let colon = at;
    while (memory[colon] !== COLON) colon += 1;
    memory[to] = 0;
    to = writeLength(colon - at, to + 1);
    for (let from = at; from < colon; from += 1, to += 1) {
      const byte = memory[from] as number;
      memory[to] = byte >= 65 && byte <= 90 ? byte | 32 : byte;
    }
    const isHost = colon - at === HOST.length && isHostAt(to - HOST.length);
    let value = colon + 1;
    while (memory[value] === SPACE || memory[value] === 9) value += 1;
    // Most lengths take one byte, so the value is copied there while its end is searched.
    const copied = copyVisible(value, end, to + 1);
    let stop = copied;
    while (memory[stop] !== CR) stop += 1;
    at = stop + 2;
    while (stop > value && (memory[stop - 1] === SPACE || memory[stop - 1] === 9)) stop -= 1;
    to = writeLength(stop - value, to);
    const rest = stop - value < 127 ? copied : value;
    if (rest < stop) copyBytes(rest, to + rest - value, stop - rest);
    to = isHost ? start : to + stop - value;
  }
  return to;
}
