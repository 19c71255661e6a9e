/**
 * Errors on the wire. The code is sent as a string, so that older agents preserve the codes of
 * newer ones, together with what the caller needs to decide on a retry.
 *
 *     u8 flags (1: surely not executed, 2: retryable, 4: perhaps executed, but surely not saved)
 *     | u8 length of the code | code | UTF-8 message
 */
import { type Executed, GrapevineError, isRequestErrorCode, type Saved } from "../errors.ts";

/** Maximum length of the reason for a reset, refusal or close; longer ones are truncated. */
export const REASON_BYTES_MAX = 1024;

const NOT_EXECUTED = 1;
const RETRYABLE = 2;
const NOT_SAVED = 4;

/** Truncates without splitting a character. */
export function encodeReason(text: string): Buffer {
  const bytes = Buffer.from(text);
  if (bytes.length <= REASON_BYTES_MAX) return bytes;
  let end = REASON_BYTES_MAX;
  while (end > 0 && ((bytes[end] as number) & 0xc0) === 0x80) end -= 1;
  return bytes.subarray(0, end);
}

export function encodeError(error: GrapevineError): Uint8Array {
  const code = Buffer.from(error.short, "latin1");
  const message = encodeReason(error.message);
  const certainty = error.executed === "no" ? NOT_EXECUTED : error.saved === "no" ? NOT_SAVED : 0;
  const flags = certainty | (error.retryable ? RETRYABLE : 0);
  return Buffer.concat([Buffer.of(flags, code.length), code, message]);
}

/** An unknown code becomes "internal" and remains visible in the message. */
export function decodeError(body: Buffer): GrapevineError | undefined {
  if (body.length < 2) return undefined;
  const flags = body[0] as number;
  const end = 2 + (body[1] as number);
  if (end > body.length) return undefined;
  const code = body.toString("latin1", 2, end);
  const message = body.toString("utf8", end, Math.min(body.length, end + REASON_BYTES_MAX));
  const options = {
    executed: (flags & NOT_EXECUTED ? "no" : "unknown") as Executed,
    saved: (flags & (NOT_EXECUTED | NOT_SAVED) ? "no" : "unknown") as Saved,
    retryable: (flags & RETRYABLE) !== 0,
  };
  return isRequestErrorCode(code)
    ? new GrapevineError(code, message, options)
    : new GrapevineError("internal", `${code}: ${message}`, options);
}
