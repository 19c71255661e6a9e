/** Error responses by Grapevine itself: short plain text, with the reason in a header as well. */
import type { GrapevineError } from "../errors.ts";

/** The properties of a request that affect its error response. */
export interface Asked {
  readonly isHead: boolean;
  /** HTTP/1.0. */
  readonly isOld: boolean;
}

/** Enough for one sentence with names in it. */
const EXPLANATION_LENGTH_MAX = 400;

/** The end of every `rate_limited` message, also of those from other agents. */
const RETRY_AFTER = /retry after ([0-9]{1,9}) s\b/;

const REASONS: Readonly<Record<number, string>> = {
  400: "Bad Request",
  403: "Forbidden",
  404: "Not Found",
  408: "Request Timeout",
  414: "URI Too Long",
  421: "Misdirected Request",
  429: "Too Many Requests",
  431: "Request Header Fields Too Large",
  500: "Internal Server Error",
  501: "Not Implemented",
  502: "Bad Gateway",
  503: "Service Unavailable",
  504: "Gateway Timeout",
  508: "Loop Detected",
};

/** Encodes a complete response. `asked` is undefined if the request could not be parsed. */
export function encodeFailure(
  error: GrapevineError,
  asked: Asked | undefined,
  requestId: string | undefined,
  keepAlive: boolean,
): string {
  const explanation = toAscii(error.message);
  const status = error.status === 0 ? 500 : error.status;
  const body = `${explanation}\n`;
  let text = `HTTP/1.1 ${status} ${REASONS[status] ?? "Error"}\r\n`;
  text += `Content-Type: text/plain; charset=utf-8\r\nContent-Length: ${body.length}\r\n`;
  text += `grapevine-error: ${error.short}; ${explanation}\r\n`;
  const [, seconds] = (status === 429 && RETRY_AFTER.exec(explanation)) || [];
  if (seconds !== undefined) text += `Retry-After: ${seconds}\r\n`;
  if (requestId !== undefined) text += `grapevine-request-id: ${requestId}\r\n`;
  if (!keepAlive) text += "Connection: close\r\n";
  else if (asked?.isOld === true) text += "Connection: keep-alive\r\n";
  return asked?.isHead === true ? `${text}\r\n` : `${text}\r\n${body}`;
}

/** The length of the body in the result of `encodeFailure`. */
export function failureBodyBytes(error: GrapevineError, isHead: boolean): number {
  return isHead ? 0 : toAscii(error.message).length + "\n".length;
}

/** Reduces a message, which may contain remote input, to one line of visible ASCII. */
function toAscii(message: string): string {
  const line = message
    .replaceAll("…", "...")
    .replace(/[^\x20-\x7e]+/g, " ")
    .trim();
  return line.length > EXPLANATION_LENGTH_MAX
    ? `${line.slice(0, EXPLANATION_LENGTH_MAX)}...`
    : line;
}
