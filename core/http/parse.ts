/**
 * Parses and copies HTTP/1.x heads in a single pass. The result is the *neutral head*: the first
 * line and the end-to-end fields, each line ending in CR LF; on links, an empty line follows.
 * Hop-by-hop fields are removed, except Upgrade and "TE: trailers" where the next hop may need
 * them; Content-Length is the only framing that remains.
 *
 * Every hop checks its input with these functions, including input from peers: connections to
 * instances are shared, and a head that two readers frame differently would send responses to the
 * wrong callers. Anything ambiguous is therefore refused (RFC 9110 §5, RFC 9112 §2 to §7).
 */
import { copyBytes, readText, SCRATCH, SCRATCH_BYTES, writeText } from "../bytes/arena.ts";
import { ADDED_HEAD_BYTES_MAX, HEAD_BYTES_MAX, HEADER_FIELDS_MAX } from "../limits.ts";
import { parseFields, removeFields, removeUnwanted, section } from "./field-lines.ts";
import { bad, head, METHOD_CONNECT, REFUSED } from "./head.ts";
import { SWITCHING_PROTOCOLS } from "./message.ts";
import { parseRequestLine, parseStatusLine } from "./start-line.ts";

const UPGRADE_REQUIRED = 426;
/** With the empty line. Encoders reserve room for no more than this. */
const NEUTRAL_BYTES_MAX = HEAD_BYTES_MAX + ADDED_HEAD_BYTES_MAX + 2;

/**
 * Where to stop reading. What follows the longest head is never looked at, so that the result does not
 * depend on how much has arrived.
 */
function limitOf(at: number, end: number): number {
  return Math.min(end, at + HEAD_BYTES_MAX);
}

/**
 * Parses the request head at `at` and writes its neutral form to `to`. Returns the offset after the
 * head, MORE or REFUSED. `isNeutral`: the head comes from another agent, in neutral form.
 */
export function parseRequest(at: number, end: number, to: number, isNeutral = false): number {
  // Agents add fields to heads that are as long as allowed.
  const limit = isNeutral ? Math.min(end, at + NEUTRAL_BYTES_MAX) : limitOf(at, end);
  const fieldsMax = isNeutral ? 2 * HEADER_FIELDS_MAX : HEADER_FIELDS_MAX;
  const fields = parseRequestLine(at, limit, to);
  if (fields < 0) return fields;
  const next = parseFields(fields, limit, head.end, at, fieldsMax);
  if (next < 0) return next;
  const framing = parseRequestFraming();
  if (framing < 0) return framing;
  if (section.hosts === 0 && !head.isOld) return bad("an HTTP/1.1 request without Host");
  if (section.hosts === 0) {
    const host = readText(head.authority, head.authorityEnd);
    head.end = writeText(`Host: ${host}\r\n`, head.end);
  }
  const asksUpgrade = isNeutral || (section.hasUpgrade && !head.isOld);
  const mayUpgrade = asksUpgrade && head.length <= 0 && !head.isChunked;
  removeUnwanted(mayUpgrade);
  head.isKeptAlive = head.isOld ? section.hasKeepAlive && !section.hasClose : !section.hasClose;
  if (head.isOld || (head.length <= 0 && !head.isChunked)) head.expectsContinue = false;
  return next;
}

/** RFC 9112 §6.3, with all ambiguous combinations refused. */
function parseRequestFraming(): number {
  if (head.method === METHOD_CONNECT && (head.isChunked || head.length > 0)) {
    return bad("a CONNECT with a body");
  }
  if (!head.isChunked) return 0;
  if (head.length >= 0) return bad("both Transfer-Encoding and Content-Length");
  return head.isOld ? bad("Transfer-Encoding in an HTTP/1.0 request") : 0;
}

/**
 * Parses the response head at `at` like `parseRequest`. The framing of the body also depends on the
 * request: see `answerBodyKind`.
 */
export function parseResponse(at: number, end: number, to: number): number {
  const limit = limitOf(at, end);
  const fields = parseStatusLine(at, limit, to);
  if (fields < 0) return fields;
  const next = parseFields(fields, limit, head.end, at);
  if (next < 0) return next;
  if (head.isChunked) {
    if (head.length >= 0) return bad("both Transfer-Encoding and Content-Length");
    if (head.isOld) return bad("Transfer-Encoding in an HTTP/1.0 response");
  }
  removeUnwanted(head.status === SWITCHING_PROTOCOLS || head.status === UPGRADE_REQUIRED);
  // 1xx and 204 responses have no length. Some servers send 0, which the next reader may refuse.
  if ((head.status < 200 || head.status === 204) && head.length >= 0) {
    removeFields(["content-length"]);
  }
  head.isKeptAlive = head.isOld ? section.hasKeepAlive && !section.hasClose : !section.hasClose;
  return next;
}

/** Parses the trailer fields at `at`. Framing and routing fields are refused. */
export function parseTrailers(at: number, end: number, to: number): number {
  const next = parseFields(at, limitOf(at, end), to, at);
  if (next < 0) return next;
  if (section.hasLengthOrHost || head.isChunked)
    return bad("a framing or routing field as a trailer");
  removeUnwanted(false);
  return next;
}

/**
 * Like `parseTrailers`, for what another agent has sent: without the empty line at the end. Returns
 * the offset after the copy, or REFUSED.
 */
export function parseCarriedTrailers(at: number, end: number, to: number): number {
  const from = SCRATCH + SCRATCH_BYTES / 2;
  copyBytes(at, from, end - at);
  const stop = writeText("\r\n", from + end - at);
  return parseTrailers(from, stop, to) === stop ? head.end : REFUSED;
}
