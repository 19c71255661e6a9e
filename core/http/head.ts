/**
 * Shared by the functions that parse heads: the result for the last head, the character sets of
 * HTTP/1.x, and the reporting of errors.
 */
import { memory } from "../bytes/arena.ts";
import type { RequestErrorCode } from "../errors.ts";
import { HEAD_BYTES_MAX } from "../limits.ts";

/** Returned instead of an offset: more bytes are needed, or `head.message` says what is wrong. */
export const MORE = -1;
export const REFUSED = -2;

export const METHOD_OTHER = 0;
export const METHOD_GET = 1;
export const METHOD_HEAD = 2;
export const METHOD_OPTIONS = 3;
export const METHOD_PUT = 4;
export const METHOD_DELETE = 5;
export const METHOD_POST = 6;
export const METHOD_CONNECT = 7;

/**
 * The last head that was parsed. Offsets point into the arena and are valid until the input is
 * overwritten; 0 means that the field is absent.
 */
export const head = {
  /** The offset after the neutral head. */
  end: 0,
  method: METHOD_OTHER,
  status: 0,
  /** HTTP/1.0. */
  isOld: false,
  /** The request target as received. */
  target: 0,
  targetEnd: 0,
  /** The host and port that the request is for. */
  authority: 0,
  authorityEnd: 0,
  /** Content-Length; -1 without one. */
  length: -1,
  isChunked: false,
  /** The sender expects the connection to stay open. */
  isKeptAlive: false,
  /** The value of Upgrade, if the message may switch protocols. */
  upgrade: 0,
  upgradeEnd: 0,
  /** There is a "TE: trailers" field. */
  takesTrailers: false,
  /** There is a Trailer field. */
  announcesTrailers: false,
  expectsContinue: false,
  /** The content type is application/grpc. */
  isGrpc: false,
  /** There may be a Forwarded, X-Forwarded-* or X-Real-IP field. */
  isForwarded: false,
  /** There is an Origin or Sec-Fetch-Site field, as browsers send for web pages. */
  isOfPage: false,
  /** Authorization has a scheme that logs in the connection instead of the request, such as NTLM. */
  hasConnectionLogin: false,
  /** The value of a well-formed traceparent field. */
  traceparent: 0,
  /** There is a b3, X-B3-TraceId, X-B3-Sampled or X-B3-Flags field. */
  hasB3: false,
  /** The value of Proxy-Authorization. */
  credentials: 0,
  credentialsEnd: 0,
  /** The value of grapevine-key. */
  key: 0,
  keyEnd: 0,
  /** The value of Keep-Alive. */
  keepAlive: 0,
  keepAliveEnd: 0,
  code: "bad_request" as RequestErrorCode,
  message: "",
};

export const CR = 13;
export const LF = 10;
export const SPACE = 32;
export const COLON = 58;

const LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
/** The characters of methods and field names (tchar). */
export const TOKEN = table(`${LETTERS}!#$%&'*+-.^_\`|~`);
/**
 * The characters accepted in a request target: everything visible. More than RFC 3986 allows,
 * because existing clients send "|", "{", "#", quotes and UTF-8 unescaped; none of these can end the
 * request line.
 */
export const TARGET = table(`${LETTERS}-._~:/?#[]@!$&'()*+,;=%"<>\\^\`{|}`).fill(1, 128);
/** The characters accepted in a field value: tab, and everything but control characters. */
export const VALUE = Uint8Array.from({ length: 256 }, (_, byte) =>
  byte === 9 || (byte >= 32 && byte !== 127) ? 1 : 0,
);
export const METHOD_LENGTH_MAX = 64;

function table(characters: string): Uint8Array {
  const marks = new Uint8Array(256);
  for (let at = 0; at < characters.length; at += 1) marks[characters.charCodeAt(at)] = 1;
  return marks;
}

/** Records the error and returns REFUSED. */
export function refuse(code: RequestErrorCode, message: string): number {
  head.code = code;
  head.message = message;
  return REFUSED;
}

export function bad(message: string): number {
  return refuse("bad_request", message);
}

/** For a section that is incomplete after `read` bytes. */
export function unfinished(read: number): number {
  if (read < HEAD_BYTES_MAX) return MORE;
  return refuse("header_too_large", `the header section is longer than ${HEAD_BYTES_MAX} bytes`);
}

/** Parses digits; -1 for anything else and beyond the safe integers. */
export function decimal(at: number, end: number): number {
  if (at === end || end - at > 16) return -1;
  let value = 0;
  for (; at < end; at += 1) {
    const digit = (memory[at] as number) - 48;
    if (digit < 0 || digit > 9) return -1;
    value = value * 10 + digit;
  }
  return value <= Number.MAX_SAFE_INTEGER ? value : -1;
}
