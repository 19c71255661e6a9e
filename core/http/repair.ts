/**
 * Repairs the responses of servers that bend the syntax in ways that clients tolerate. A repaired
 * section is parsed like any other, so the next hop gets only clean text. A flaw that leaves the
 * length of the body in doubt is never repaired, and neither is a request.
 */
import { readText, SCRATCH, SCRATCH_BYTES, writeText } from "../bytes/arena.ts";
import { HEAD_BYTES_MAX } from "../limits.ts";
import { trimmed } from "./field-lines.ts";
import { head, REFUSED, unfinished } from "./head.ts";
import { parseResponse, parseTrailers } from "./parse.ts";

const REPAIRED = SCRATCH + SCRATCH_BYTES / 2;
const EMPTY_LINE = /(?:^|\n)\r?\n/;
const NAME = /^[\w!#$%&'*+.^`|~-]+$/;
const FRAMING = /^[^:a-z]*(?:content-length|transfer-encoding)(?![\w-])/i;
/** Except CR and NUL, at which some readers end a line. */
const CONTROL = /[^\0\t\r -~\x80-\xff]/g;

/** Like `parseResponse`, for a server. The connection of a repaired response is not kept alive. */
export function parseServerResponse(at: number, end: number, to: number): number {
  const next = parseResponse(at, end, to);
  if (next !== REFUSED || head.code !== "bad_request") return next;
  if (!/^HTTP\/1\.[01] \d{3}/.test(readText(at, at + 12))) return REFUSED;
  const repaired = parseRepaired(at, end, to, true);
  head.isKeptAlive = false;
  return repaired;
}

/** Like `parseTrailers`, for a server. */
export function parseServerTrailers(at: number, end: number, to: number): number {
  const next = parseTrailers(at, end, to);
  return next === REFUSED && head.code === "bad_request" ? parseRepaired(at, end, to, false) : next;
}

function parseRepaired(at: number, end: number, to: number, isHead: boolean): number {
  const text = readText(at, Math.min(end, at + HEAD_BYTES_MAX));
  const empty = EMPTY_LINE.exec(text);
  if (empty === null) return unfinished(text.length);
  const length = empty.index + empty[0].length;
  const lines = text.slice(0, length).split(/\r?\n/).slice(0, -2);
  const first = lines.splice(0, isHead ? 1 : 0);
  const clean = [...first, ...repairFields(lines), "", ""].join("\r\n");
  const stop = writeText(clean, REPAIRED);
  const next = (isHead ? parseResponse : parseTrailers)(REPAIRED, stop, to);
  return next < 0 ? REFUSED : at + length;
}

/** Lines that cannot be repaired are left for the parser to refuse. */
function repairFields(lines: readonly string[]): string[] {
  const fields: string[] = [];
  let isChunked = false;
  for (const line of unfolded(lines)) {
    const colon = line.indexOf(":");
    const name = line.slice(0, Math.max(0, colon));
    const value = line.slice(colon + 1);
    if (colon < 0 || isFolded(line) || /[\0\r]/.test(line)) fields.push(line);
    else if (!FRAMING.test(line)) {
      const bare = trimmed(name, 0);
      if (NAME.test(bare)) fields.push(`${bare}:${value.replace(CONTROL, " ")}`);
    } else if (/^content-length$/i.test(name)) {
      for (const length of new Set(itemsOf(value))) fields.push(`${name}: ${length}`);
    } else if (/^transfer-encoding$/i.test(name) && itemsOf(value).every(isPlainCoding)) {
      // A framework and its server may each announce the one coding that is applied.
      isChunked ||= /chunked/i.test(value);
    } else fields.push(line);
  }
  return isChunked ? [...fields, "Transfer-Encoding: chunked"] : fields;
}

/** RFC 9112 §5.2. Readers disagree about folded framing fields, so those stay as they are. */
function unfolded(lines: readonly string[]): string[] {
  const joined: string[] = [];
  let mayContinue = false;
  for (const line of lines) {
    const isFraming = FRAMING.test(line);
    if (mayContinue && isFolded(line) && !isFraming)
      joined.push(`${joined.pop()} ${trimmed(line, 0)}`);
    else joined.push(line);
    mayContinue = !isFraming;
  }
  return joined;
}

function isFolded(line: string): boolean {
  return line[0] === " " || line[0] === "\t";
}

function itemsOf(value: string): string[] {
  return value.split(",").map((item) => trimmed(item, 0));
}

function isPlainCoding(coding: string): boolean {
  return /^(?:chunked|identity)$/i.test(coding);
}
