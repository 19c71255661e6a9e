/** Reads the body of a request as JSON, with a size limit and the position of syntax errors. */

import type { IncomingMessage } from "node:http";
import { explainForeignSyntax } from "../../core/file-text.ts";
import { NESTING_MAX } from "../config/input-limits.ts";
import { outlineJson } from "../config/json-stream.ts";
import { ApiError } from "./problem.ts";

/** Far more than the largest registration. */
const BODY_BYTES_MAX = 64 * 1024;

/** The value; undefined for an empty body. Throws `too_large` or `invalid_argument`. */
export async function readJson(
  request: IncomingMessage,
  bytesMax = BODY_BYTES_MAX,
): Promise<unknown> {
  const chunks: Buffer[] = [];
  let length = 0;
  if (Number(request.headers["content-length"] ?? 0) > bytesMax) throw tooLarge(bytesMax);
  for await (const chunk of request as AsyncIterable<Buffer>) {
    length += chunk.length;
    if (length > bytesMax) throw tooLarge(bytesMax);
    chunks.push(chunk);
  }
  return length === 0 ? undefined : parseJson(decodeUtf8(Buffer.concat(chunks)));
}

function tooLarge(bytesMax: number): ApiError {
  return new ApiError("too_large", `the body is larger than ${bytesMax} bytes`, {
    headers: { connection: "close" },
  });
}

function decodeUtf8(bytes: Uint8Array): string {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    throw new ApiError("invalid_argument", "the body is not UTF-8");
  }
}

/** Parses JSON; throws `invalid_argument` with line and column. `subject` begins the message. */
export function parseJson(text: string, subject = "the body"): unknown {
  const tooDeepAt = outlineJson(text)?.tooDeepAt;
  if (tooDeepAt !== undefined) throw nestingError(text, subject, tooDeepAt);
  try {
    return JSON.parse(text);
  } catch {
    throw syntaxError(text, subject, jsonErrorPosition(text));
  }
}

/** A syntax error up to the offending bracket is the more likely cause, and is reported instead. */
function nestingError(text: string, subject: string, tooDeepAt: number): ApiError {
  const position = jsonErrorPosition(text.slice(0, tooDeepAt + 1));
  if (position <= tooDeepAt) return syntaxError(text, subject, position);
  const place = placeOf(text, tooDeepAt);
  const message = `${subject} is nested more than ${NESTING_MAX} levels deep at ${place}`;
  return new ApiError("invalid_argument", message);
}

function syntaxError(text: string, subject: string, position: number): ApiError {
  const found =
    position >= text.length ? "it ends too early" : `unexpected ${shown(text, position)}`;
  const message = `${subject} is not valid JSON: ${found} at ${placeOf(text, position)}`;
  const cause = causeAt(text, position);
  return new ApiError("invalid_argument", cause === undefined ? message : `${message}: ${cause}`);
}

function causeAt(text: string, position: number): string | undefined {
  const rest = text.slice(position);
  const isAfterComma = text.slice(0, position).trimEnd().endsWith(",");
  if (isAfterComma && /^[\]}]/.test(rest)) return "remove the comma before it";
  return explainForeignSyntax(rest);
}

function placeOf(text: string, position: number): string {
  const before = text.slice(0, position).split("\n");
  return `line ${before.length}, column ${(before.at(-1)?.length ?? 0) + 1}`;
}

/** Characters that look like a space, or like nothing, are shown by their number. */
function shown(text: string, position: number): string {
  const code = text.codePointAt(position) ?? 0;
  const character = String.fromCodePoint(code);
  if (!/[\p{Z}\p{Cf}]/u.test(character)) return JSON.stringify(character);
  return `character U+${code.toString(16).toUpperCase().padStart(4, "0")}`;
}

const SPACE = /[ \t\n\r]*/y;
const STRING = /"(?:[^"\\\p{Cc}]|[\u007f-\u009f]|\\(?:["\\/bfnrt]|u[0-9A-Fa-f]{4}))*"/uy;
const SCALAR = /(?:-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][+-]?[0-9]+)?|true|false|null)/y;

/**
 * The offset of the first syntax error in JSON (RFC 8259), or the length of the text if it is valid
 * or ends too early. JSON.parse reports a position for some errors only. Uses an explicit stack, so
 * deep nesting cannot overflow the call stack.
 */
export function jsonErrorPosition(text: string): number {
  let at = 0;
  const take = (pattern: RegExp): boolean => {
    pattern.lastIndex = at;
    const found = pattern.test(text);
    if (found) at = pattern.lastIndex;
    return found;
  };
  const takeChar = (char: string): boolean => {
    if (text[at] !== char) return false;
    at += 1;
    return true;
  };
  const takeKey = (): boolean => {
    take(SPACE);
    return take(STRING) && take(SPACE) && takeChar(":");
  };
  /** The closing brackets still expected. */
  const open: ("]" | "}")[] = [];
  for (;;) {
    take(SPACE);
    const opened = takeChar("[") ? "]" : takeChar("{") ? "}" : undefined;
    if (opened !== undefined) {
      take(SPACE);
      if (!takeChar(opened)) {
        open.push(opened);
        if (opened === "}" && !takeKey()) return at;
        continue;
      }
    } else if (!take(STRING) && !take(SCALAR)) {
      return at;
    }
    // A value is complete: close the containers that end here, or continue after a comma.
    for (;;) {
      take(SPACE);
      const closing = open.at(-1);
      if (closing === undefined) return at;
      if (takeChar(",")) {
        if (closing === "}" && !takeKey()) return at;
        break;
      }
      if (!takeChar(closing)) return at;
      open.pop();
    }
  }
}
