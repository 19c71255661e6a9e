/**
 * Parses the field lines of a section and copies them one by one. Hop-by-hop fields are not copied
 * (RFC 9110 §7.6.1); those that affect framing or routing are recorded.
 */
import {
  buffer,
  copyVisible,
  endLine,
  latin1,
  memory,
  readInternedText,
  readText,
  writeText,
} from "../bytes/arena.ts";
import { HEADER_FIELDS_MAX, OPTION_BYTES_MAX } from "../limits.ts";
import { isTraceparent } from "../trace.ts";
import {
  bad,
  COLON,
  CR,
  decimal,
  head,
  LF,
  refuse,
  SPACE,
  TOKEN,
  unfinished,
  VALUE,
} from "./head.ts";

const TOO_MANY_OPTIONS = `more than ${OPTION_BYTES_MAX} bytes in Connection, TE and Expect`;

/** Can only be evaluated once all fields have been read. */
export const section = {
  /** Where the copied field lines begin. */
  start: 0,
  count: 0,
  hasClose: false,
  hasKeepAlive: false,
  hasUpgrade: false,
  hasH2c: false,
  hasNominated: false,
  hosts: 0,
  hasBadTrace: false,
  hasLengthOrHost: false,
  /** The number of digits in Content-Length. */
  lengthDigits: 0,
  /** Of the fields that were split into options. */
  optionBytes: 0,
  /** Set while the request of another host is parsed: its address, which replaces 127.0.0.1. */
  peerAddress: "",
  hasForwardedFor: false,
  /** A forwarding field may still contain a loopback address. */
  hasLoopback: false,
};

/** Copies the field lines up to the empty line. `first`: where the section began. */
export function parseFields(
  at: number,
  end: number,
  to: number,
  first: number,
  fieldsMax = HEADER_FIELDS_MAX,
): number {
  resetFields();
  section.start = to;
  for (;;) {
    if (at < end && memory[at] === LF) return badEnd(at);
    if (at + 1 >= end) return unfinished(end - first);
    if (memory[at] === CR) {
      if (memory[at + 1] !== LF) return bad("a CR without an LF");
      head.end = to;
      return at + 2;
    }
    const line = at;
    const start = to;
    for (
      let byte = memory[at] as number;
      at < end && TOKEN[byte] === 1;
      byte = memory[at] as number
    ) {
      memory[to] = byte;
      to += 1;
      at += 1;
    }
    const colon = at;
    if (at < end && (memory[at] !== COLON || at === line)) return badLine(line, at);
    at = copyVisible(at, end, to);
    to += at - colon;
    for (
      let byte = memory[at] as number;
      at < end && VALUE[byte] === 1;
      byte = memory[at] as number
    ) {
      memory[to] = byte;
      to += 1;
      at += 1;
    }
    if (at + 1 >= end) return unfinished(end - first);
    if (memory[at] !== CR || memory[at + 1] !== LF) return badEnd(at);
    memory[to] = CR;
    memory[to + 1] = LF;
    section.count += 1;
    if (section.count > fieldsMax) {
      return refuse("header_too_large", `more than ${fieldsMax} header fields`);
    }
    to = takeField(line, colon, at, start, to + 2);
    if (to < 0) return to;
    if (section.optionBytes > OPTION_BYTES_MAX) return refuse("header_too_large", TOO_MANY_OPTIONS);
    at += 2;
  }
}

function resetFields(): void {
  head.length = -1;
  head.isChunked = head.takesTrailers = head.expectsContinue = false;
  head.isGrpc = head.isForwarded = head.isOfPage = head.announcesTrailers = head.hasB3 = false;
  head.upgrade = head.upgradeEnd = head.traceparent = 0;
  head.credentials = 0;
  head.hasConnectionLogin = false;
  head.key = head.keyEnd = head.keepAlive = head.keepAliveEnd = 0;
  section.count = section.hosts = section.optionBytes = 0;
  section.hasClose = section.hasKeepAlive = section.hasUpgrade = section.hasH2c = false;
  section.hasNominated = section.hasBadTrace = section.hasLengthOrHost = false;
  section.hasForwardedFor = section.hasLoopback = false;
  if (nominated.length > 0) nominated = [];
}

function badLine(line: number, at: number): number {
  const byte = memory[at] as number;
  if (at === line) {
    if (byte === SPACE || byte === 9) return bad("a folded header line");
    if (byte === COLON) return bad("a header field without a name");
  }
  if (byte === SPACE || byte === 9) return bad("white space between a field name and its colon");
  if (byte === CR || byte === LF) return bad("a header line without a colon");
  return bad("an invalid character in a field name");
}

function badEnd(at: number): number {
  if (memory[at] === CR) return bad("a CR without an LF");
  if (memory[at] === LF) return bad("an LF without a CR");
  return bad("a control character in the header section");
}

/**
 * Records what a field says. Returns the new end of the copy: `end` to keep the line, `start` to
 * drop it. The length rules out the known names in most cases.
 */
function takeField(line: number, colon: number, stop: number, start: number, end: number): number {
  switch (colon - line) {
    case 2:
      head.hasB3 ||= isName(line, B3);
      return isName(line, TE) ? takeTe(colon, stop, start, end) : end;
    case 4:
      return isName(line, HOST) ? takeHost(colon, stop, start, end) : end;
    case 6:
      if (isName(line, EXPECT)) head.expectsContinue ||= hasOption(colon, stop, "100-continue");
      else head.isOfPage ||= isName(line, ORIGIN);
      return end;
    case 7:
      head.announcesTrailers ||= isName(line, TRAILER);
      return isName(line, UPGRADE) ? takeUpgrade(colon, stop, end) : end;
    case 9:
      return isName(line, FORWARDED) || isRealIp(line) ? takeAddresses(colon, stop, end) : end;
    case 10:
      if (isName(line, CONNECTION)) return takeConnection(colon, stop, start);
      head.hasB3 ||= isName(line, X_B3);
      if (!isName(line, KEEP_ALIVE)) return takeOwn(line, colon, stop, start, end);
      head.keepAlive = skipBlanks(colon + 1);
      head.keepAliveEnd = stop;
      return start;
    case 11:
      if (isName(line, TRACEPARENT)) return takeTraceparent(colon, stop, start, end);
      return takeOwn(line, colon, stop, start, end);
    case 12:
      head.hasB3 ||= isName(line, X_B3);
      head.isGrpc ||= isName(line, CONTENT_TYPE) && isName(skipBlanks(colon + 1), GRPC);
      return takeOwn(line, colon, stop, start, end);
    case 13:
      head.hasConnectionLogin ||= isName(line, AUTHORIZATION) && isConnectionScheme(colon);
      return takeOwn(line, colon, stop, start, end);
    case 14:
      if (isName(line, CONTENT_LENGTH)) return takeLength(colon, stop, start, end);
      head.isOfPage ||= isName(line, FETCH_SITE);
      return takeOwn(line, colon, stop, start, end);
    case 15:
      if (isName(line, FORWARDED_FOR)) return takeForwardedFor(colon, stop, end);
      return takeOwn(line, colon, stop, start, end);
    case 16:
      return isName(line, PROXY_CONNECTION) ? start : takeOwn(line, colon, stop, start, end);
    case 17:
      return isName(line, TRANSFER_ENCODING)
        ? takeCoding(colon, stop, start)
        : takeOwn(line, colon, stop, start, end);
    case 18:
    case 19:
    case 25:
      if (!isName(line, PROXY_AUTH)) return takeOwn(line, colon, stop, start, end);
      if (colon - line === 19) takeCredentials(colon, stop);
      return start;
    default:
      return colon - line > 10 ? takeOwn(line, colon, stop, start, end) : end;
  }
}

const TE = latin1("te");
const HOST = latin1("host");
const EXPECT = latin1("expect");
const TRAILER = latin1("trailer");
const UPGRADE = latin1("upgrade");
const CONNECTION = latin1("connection");
const KEEP_ALIVE = latin1("keep-alive");
const CLOSE = latin1("close");
const TRACEPARENT = latin1("traceparent");
const B3 = latin1("b3");
const X_B3 = latin1("x-b3-");
const CONTENT_LENGTH = latin1("content-length");
const PROXY_CONNECTION = latin1("proxy-connection");
const TRANSFER_ENCODING = latin1("transfer-encoding");
/** Proxy-Authenticate, Proxy-Authorization and Proxy-Authentication-Info. */
const PROXY_AUTH = latin1("proxy-auth");
const AUTHORIZATION = latin1("authorization");
/** The beginnings of NTLM, Negotiate, Nego2 and Kerberos (RFC 4559). */
const CONNECTION_SCHEMES = ["ntlm", "nego", "kerb"].map(latin1);
const ORIGIN = latin1("origin");
const CONTENT_TYPE = latin1("content-type");
const GRPC = latin1("application/grpc");
const FETCH_SITE = latin1("sec-fetch-site");
const FORWARDED = latin1("forwarded");
const FORWARDED_FOR = latin1("x-forwarded-for");
const LOCALHOST = latin1(" 127.0.0.1");
const LOOPBACK_V4 = latin1("127.");
const LOOPBACK_V6 = latin1("::1");
const REAL = latin1("real");
const X = 120;
const OWN = latin1("grapevine");
const HYPHEN = 45;
const UNDERSCORE = 95;
const OWN_KEY = latin1("grapevine-key");

/** Compares bytes with `lower`, ignoring case. The bytes must not contain control characters. */
function isName(at: number, lower: Uint8Array): boolean {
  for (let i = 0; i < lower.length; i += 1) {
    if (((memory[at + i] as number) | 32) !== lower[i]) return false;
  }
  return true;
}

/** With any separators, like X-Forwarded-*. */
function isRealIp(line: number): boolean {
  return ((memory[line] as number) | 32) === X && isName(line + 2, REAL);
}

function isConnectionScheme(colon: number): boolean {
  const value = skipBlanks(colon + 1);
  for (const scheme of CONNECTION_SCHEMES) if (isName(value, scheme)) return true;
  return false;
}

export function skipBlanks(at: number): number {
  while (memory[at] === SPACE || memory[at] === 9) at += 1;
  return at;
}

export function trimBlanks(from: number, end: number): number {
  while (end > from && (memory[end - 1] === SPACE || memory[end - 1] === 9)) end -= 1;
  return end;
}

/** The value after the colon in lower case, for the few fields whose words matter. */
function lowerValue(colon: number, stop: number): string {
  section.optionBytes += stop - colon;
  if (section.optionBytes > OPTION_BYTES_MAX) return "";
  const from = skipBlanks(colon + 1);
  return readText(from, trimBlanks(from, stop)).toLowerCase();
}

function optionsOf(value: string): string[] {
  return value.split(",").map((option) => trimmed(option, 0));
}

function hasOption(colon: number, stop: number, option: string): boolean {
  return optionsOf(lowerValue(colon, stop)).includes(option);
}

/** Only "trailers" is forwarded, because it does not concern this hop. */
function takeTe(colon: number, stop: number, start: number, end: number): number {
  // Every gRPC call has exactly this value, which need not be parsed.
  const isExact = readInternedText(colon + 1, stop) === " trailers";
  if (head.takesTrailers || !(isExact || hasOption(colon, stop, "trailers"))) return start;
  head.takesTrailers = true;
  if (end - start === 14) return end;
  return writeText("TE: trailers\r\n", start);
}

/** Most requests of another host come from a program there, and are corrected without a string. */
function takeForwardedFor(colon: number, stop: number, end: number): number {
  const { peerAddress, hasForwardedFor } = section;
  section.hasForwardedFor = head.isForwarded = true;
  if (peerAddress === "") return end;
  const isLocalhost = stop - colon - 1 === LOCALHOST.length && isName(colon + 1, LOCALHOST);
  if (hasForwardedFor || !isLocalhost) return takeAddresses(colon, stop, end);
  return endLine(writeText(peerAddress, end - LOCALHOST.length - 1));
}

function takeAddresses(colon: number, stop: number, end: number): number {
  head.isForwarded = true;
  if (section.peerAddress === "") return end;
  for (let at = colon + 1; at + 3 <= stop && !section.hasLoopback; at += 1) {
    section.hasLoopback = isName(at, LOOPBACK_V4) || isName(at, LOOPBACK_V6);
  }
  return end;
}

function takeCredentials(colon: number, stop: number): void {
  head.credentials = skipBlanks(colon + 1);
  head.credentialsEnd = trimBlanks(head.credentials, stop);
}

/** The host of an absolute target takes precedence; Host is rewritten to match it. */
function takeHost(colon: number, stop: number, start: number, end: number): number {
  section.hasLengthOrHost = true;
  section.hosts += 1;
  if (section.hosts > 1) return bad("several Host fields");
  if (head.authority === 0) {
    head.authority = skipBlanks(colon + 1);
    head.authorityEnd = trimBlanks(head.authority, stop);
    return end;
  }
  const text = `Host: ${readText(head.authority, head.authorityEnd)}\r\n`;
  return writeText(text, start);
}

function takeUpgrade(colon: number, stop: number, end: number): number {
  head.upgrade = skipBlanks(colon + 1);
  head.upgradeEnd = trimBlanks(head.upgrade, stop);
  // Nobody could validate the requests that follow. There may be several Upgrade fields.
  section.hasH2c ||= /(^|[\s,])h2c($|[\s,])/i.test(readText(head.upgrade, head.upgradeEnd));
  return end;
}

function takeConnection(colon: number, stop: number, start: number): number {
  const value = skipBlanks(colon + 1);
  const length = trimBlanks(value, stop) - value;
  // Nearly all messages have one of these, so they need no string.
  if (length === KEEP_ALIVE.length && isName(value, KEEP_ALIVE)) section.hasKeepAlive = true;
  else if (length === CLOSE.length && isName(value, CLOSE)) section.hasClose = true;
  else takeOptions(colon, stop);
  return start;
}

function takeOptions(colon: number, stop: number): void {
  for (const option of optionsOf(lowerValue(colon, stop))) {
    if (option === "close") section.hasClose = true;
    else if (option === "keep-alive") section.hasKeepAlive = true;
    else if (option === "upgrade") section.hasUpgrade = true;
    else if (option !== "te" && option !== "" && !NOT_REMOVABLE.has(option)) nominated.push(option);
  }
  section.hasNominated = nominated.length > 0;
}

/** Connection must not remove these fields, because the message would change its meaning. */
const NOT_REMOVABLE = new Set(["host", "content-length", "expect"]);
/** Fields named by Connection, which end at this hop. */
let nominated: string[] = [];

/** A malformed traceparent is dropped together with its tracestate; the router adds a new one. */
function takeTraceparent(colon: number, stop: number, start: number, end: number): number {
  if (head.traceparent !== 0) return start;
  const value = skipBlanks(colon + 1);
  if (isTraceparent(value, stop)) head.traceparent = value;
  else section.hasBadTrace = true;
  return section.hasBadTrace ? start : end;
}

/** Equal lengths are merged. Different ones indicate an attack or a broken sender. */
function takeLength(colon: number, stop: number, start: number, end: number): number {
  section.hasLengthOrHost = true;
  const value = skipBlanks(colon + 1);
  const digits = trimBlanks(value, stop) - value;
  const length = decimal(value, value + digits);
  if (length < 0) return bad("a Content-Length that is not a number");
  if (head.length < 0) {
    head.length = length;
    section.lengthDigits = digits;
    return end;
  }
  const isSame = head.length === length && section.lengthDigits === digits;
  return isSame ? start : bad("several Content-Length fields that differ");
}

function takeCoding(colon: number, stop: number, start: number): number {
  const value = lowerValue(colon, stop);
  if (value === "chunked" && !head.isChunked) {
    head.isChunked = true;
    return start;
  }
  const codings = optionsOf(value);
  if (head.isChunked || codings.indexOf("chunked") !== codings.length - 1) {
    return bad("a Transfer-Encoding that does not end in a single chunked");
  }
  return refuse("unsupported", "a transfer coding other than chunked");
}

/**
 * Fields named grapevine-* are reserved and dropped; grapevine-key determines the route. So are those
 * with an underscore, which many frameworks do not distinguish (CGI, WSGI, Rack).
 */
function takeOwn(line: number, colon: number, stop: number, start: number, end: number): number {
  const initial = (memory[line] as number) | 32;
  // X-Forwarded-* fields have all lengths, too.
  if (initial === X) head.isForwarded ||= isName(line + 2, FORWARDED);
  if (colon - line <= OWN.length || initial !== 103) return end;
  const separator = memory[line + OWN.length];
  if ((separator !== HYPHEN && separator !== UNDERSCORE) || !isName(line, OWN)) return end;
  if (colon - line !== OWN_KEY.length || !isName(line, OWN_KEY)) return start;
  const key = skipBlanks(colon + 1);
  const keyEnd = trimBlanks(key, stop);
  if (key === keyEnd) return start;
  const isOther =
    head.key !== 0 && buffer.compare(buffer, key, keyEnd, head.key, head.keyEnd) !== 0;
  if (isOther) return bad("several grapevine-key fields that differ");
  head.key = key;
  head.keyEnd = keyEnd;
  return start;
}

/** Removes fields that turned out to be unwanted only after all had been read, which is rare. */
export function removeUnwanted(mayUpgrade: boolean): void {
  const isUsable = mayUpgrade && !section.hasH2c && head.upgrade !== head.upgradeEnd;
  if (head.upgrade !== 0 && !isUsable) {
    head.upgrade = head.upgradeEnd = 0;
    removeFields(["upgrade"]);
  }
  if (section.hasBadTrace) {
    head.traceparent = 0;
    removeFields(["traceparent", "tracestate"]);
  }
  if (!section.hasNominated) return;
  removeFields(nominated);
}

/** Removes all fields with these lower-case names from the copy. */
export function removeFields(names: readonly string[]): void {
  const unwanted = new Set(names);
  const kept = readText(section.start, head.end)
    .split("\r\n")
    .filter((line) => !unwanted.has(line.slice(0, line.indexOf(":")).toLowerCase()));
  head.end = writeText(kept.join("\r\n"), section.start);
}

/** String.trim would also remove 0xA0, with which the UTF-8 form of some letters ends. */
export function trimmed(line: string, from: number, to = line.length): string {
  let at = from;
  let end = to;
  while (at < end && isBlank(line.charCodeAt(at))) at += 1;
  while (end > at && isBlank(line.charCodeAt(end - 1))) end -= 1;
  return line.slice(at, end);
}

function isBlank(character: number): boolean {
  return character === SPACE || character === 9;
}

/** Returns names and values alternately. The field lines must have been parsed before. */
export function readFields(at: number, end: number): string[] {
  const fields: string[] = [];
  const text = readText(at, end);
  for (let from = 0, to = 0; from < text.length; from = to + 2) {
    to = text.indexOf("\r\n", from);
    if (to < 0) to = text.length;
    const colon = text.indexOf(":", from);
    if (colon > from && colon < to)
      fields.push(text.slice(from, colon), trimmed(text, colon + 1, to));
  }
  return fields;
}
