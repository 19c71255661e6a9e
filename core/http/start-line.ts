/** Parses request and status lines (RFC 9112 §3 and §4), and copies them for links. */
import { copyBytes, latin1, literal, memory, readText, writeLiteral } from "../bytes/arena.ts";
import { REQUEST_LINE_BYTES_MAX } from "../limits.ts";
import {
  bad,
  CR,
  decimal,
  head,
  LF,
  METHOD_CONNECT,
  METHOD_DELETE,
  METHOD_GET,
  METHOD_HEAD,
  METHOD_LENGTH_MAX,
  METHOD_OPTIONS,
  METHOD_OTHER,
  METHOD_POST,
  METHOD_PUT,
  MORE,
  refuse,
  SPACE,
  TARGET,
  TOKEN,
  unfinished,
  VALUE,
} from "./head.ts";

/** Old clients send an extra empty line after a body (RFC 9112 §2.2). */
const EMPTY_LINES_MAX = 4;

export function parseRequestLine(start: number, end: number, to: number): number {
  const first = skipEmptyLines(start, end);
  let at = first;
  while (at < end && TOKEN[memory[at] as number] === 1) at += 1;
  const methodEnd = at;
  if (methodEnd - first > METHOD_LENGTH_MAX) return bad("a method that is too long");
  if (at >= end) return unfinished(end - start);
  if (memory[at] !== SPACE || methodEnd === first) return bad("a request line without a method");
  head.method = methodOf(first, methodEnd - first);
  at += 1;
  const target = at;
  while (at < end && TARGET[memory[at] as number] === 1) at += 1;
  if (at - first > REQUEST_LINE_BYTES_MAX) {
    const message = `the request line is longer than ${REQUEST_LINE_BYTES_MAX} bytes`;
    return refuse("uri_too_long", message);
  }
  if (at + 11 > end)
    return at < end && memory[at] !== SPACE ? badTarget(at) : unfinished(end - start);
  if (memory[at] !== SPACE || at === target) return badTarget(at);
  const version = parseVersion(at + 1);
  if (version < 0) return version;
  if (memory[at + 9] !== CR || memory[at + 10] !== LF)
    return bad("a request line with more than three parts");
  head.target = target;
  head.targetEnd = at;
  const written = copyTarget(first, methodEnd, to);
  if (written < 0) return written;
  head.end = writeLiteral(VERSION_AND_END, written);
  return at + 11;
}

function skipEmptyLines(start: number, end: number): number {
  let at = start;
  while (at + 1 < end && memory[at] === CR && memory[at + 1] === LF) {
    if (at - start === 2 * EMPTY_LINES_MAX) break;
    at += 2;
  }
  return at + 1 === end && memory[at] === CR ? end : at;
}

function badTarget(at: number): number {
  const isEmpty = memory[at] === SPACE || memory[at] === CR;
  return bad(
    isEmpty ? "a request line without three parts" : "an invalid character in a request target",
  );
}

/** "HTTP/1.0" or "HTTP/1.1". */
function parseVersion(at: number): number {
  for (let i = 0; i < HTTP_1.length; i += 1) {
    if (memory[at + i] === HTTP_1[i]) continue;
    const text = readText(at, at + 8);
    if (/^HTTP\/[0-9]\.[0-9]$/.test(text)) {
      return refuse("unsupported", `${text} is not supported, only HTTP/1.0 and 1.1`);
    }
    return bad("a request line that does not end in an HTTP version");
  }
  const minor = (memory[at + 7] as number) - 48;
  if (minor !== 0 && minor !== 1) {
    return refuse("unsupported", `HTTP/1.${minor} is not supported, only HTTP/1.0 and 1.1`);
  }
  head.isOld = minor === 0;
  return 0;
}

const HTTP_1 = latin1("HTTP/1.");
const VERSION_AND_END = literal(" HTTP/1.1\r\n");

/** Writes the method and the target in origin form. An absolute target also determines the host. */
function copyTarget(first: number, methodEnd: number, to: number): number {
  const { target, targetEnd } = head;
  head.authority = head.authorityEnd = 0;
  let path = target;
  if (head.method === METHOD_CONNECT) {
    head.authority = target;
    head.authorityEnd = targetEnd;
  } else if (memory[target] !== 47) {
    const isAsterisk = memory[target] === 42 && targetEnd - target === 1;
    if (isAsterisk && head.method !== METHOD_OPTIONS)
      return bad('only OPTIONS may have the target "*"');
    if (!isAsterisk) path = takeAbsolute(target, targetEnd);
    if (path < 0) return path;
  }
  copyBytes(first, to, methodEnd - first);
  to += methodEnd - first;
  memory[to] = SPACE;
  to += 1;
  if (head.authority !== 0 && head.method !== METHOD_CONNECT && memory[path] !== 47) {
    // "http://host" and "http://host?query" refer to "/"; with OPTIONS, "http://host" refers to
    // "*".
    memory[to] = head.method === METHOD_OPTIONS && path === targetEnd ? 42 : 47;
    to += 1;
  }
  copyBytes(path, to, targetEnd - path);
  return to + targetEnd - path;
}

/** Records the host of "http://host:port/path" and returns the offset of the path. */
function takeAbsolute(target: number, end: number): number {
  const text = readText(target, end);
  const schemeEnd = text.indexOf("://");
  if (schemeEnd <= 0) return bad("a request target that is neither a path nor a URL");
  const scheme = text.slice(0, schemeEnd).toLowerCase();
  if (scheme !== "http") {
    return refuse(
      "unsupported",
      `the proxy supports http:// URLs, not ${scheme}://; for TLS, use CONNECT`,
    );
  }
  const length = text.slice(schemeEnd + 3).search(/[/?]/);
  head.authority = target + schemeEnd + 3;
  head.authorityEnd = length < 0 ? end : head.authority + length;
  if (head.authority === head.authorityEnd) return bad("a request URL without a host");
  return head.authorityEnd;
}

function methodOf(at: number, length: number): number {
  const first = memory[at];
  switch (length) {
    case 3:
      if (first === 71 && isExactly(at, GET)) return METHOD_GET;
      return first === 80 && isExactly(at, PUT) ? METHOD_PUT : METHOD_OTHER;
    case 4:
      if (first === 80 && isExactly(at, POST)) return METHOD_POST;
      return first === 72 && isExactly(at, HEAD) ? METHOD_HEAD : METHOD_OTHER;
    case 6:
      return isExactly(at, DELETE) ? METHOD_DELETE : METHOD_OTHER;
    case 7:
      if (first === 67 && isExactly(at, CONNECT)) return METHOD_CONNECT;
      return isExactly(at, OPTIONS) ? METHOD_OPTIONS : METHOD_OTHER;
    default:
      return METHOD_OTHER;
  }
}

const GET = latin1("GET");
const PUT = latin1("PUT");
const POST = latin1("POST");
const HEAD = latin1("HEAD");
const DELETE = latin1("DELETE");
const CONNECT = latin1("CONNECT");
const OPTIONS = latin1("OPTIONS");

function isExactly(at: number, bytes: Uint8Array): boolean {
  for (let i = 0; i < bytes.length; i += 1) if (memory[at + i] !== bytes[i]) return false;
  return true;
}

export function parseStatusLine(first: number, end: number, to: number): number {
  if (end - first < 14) return MORE;
  const version = parseVersion(first);
  if (version < 0) return bad("a status line that is not HTTP/1.x");
  const status = decimal(first + 9, first + 12);
  if (memory[first + 8] !== SPACE || status < 100) {
    return bad("a status that is not a number from 100 to 999");
  }
  // The space before the reason is required, but often omitted together with it.
  if (memory[first + 12] !== SPACE && memory[first + 12] !== CR) {
    return bad("a status of more than 3 digits");
  }
  let at = first + 12;
  while (at < end && VALUE[memory[at] as number] === 1) at += 1;
  if (at + 1 >= end) return unfinished(end - first);
  if (memory[at] !== CR || memory[at + 1] !== LF)
    return bad("a status line that does not end in CR LF");
  head.status = status;
  // Otherwise a Host field would be replaced by what this memory holds now.
  head.authority = head.authorityEnd = 0;
  copyBytes(first, to, at + 2 - first);
  memory[to + 7] = 49;
  head.end = to + at + 2 - first;
  return at + 2;
}
