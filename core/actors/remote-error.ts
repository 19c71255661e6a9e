/**
 * An error thrown by a handler, as its caller sees it. Only the name, message and code are
 * transferred: not the class, and never the stack, which would reveal the host's files.
 */
import { decode, encode } from "../codec.ts";
import type { Saved } from "../errors.ts";
import { isRecord } from "../trust/fields.ts";

const NAME_CHARS_MAX = 128;
const MESSAGE_CHARS_MAX = 8 * 1024;

export class RemoteError extends Error {
  /** The `code` of the original, if it had one that is a string or a number. */
  readonly code: string | number | undefined;
  /** The method ran and failed; its side effects up to then remain. */
  readonly executed = "unknown" as const;
  /** A durable actor rolls the turn back. "unknown" if an earlier try with its key may be stored. */
  readonly saved: Saved;
  readonly retryable = false;
  readonly overloaded = false;

  constructor(
    name: string,
    message: string,
    code: string | number | undefined,
    saved: Saved = "no",
  ) {
    super(message);
    this.saved = saved;
    this.name = name;
    this.code = code;
  }
}

/** A handler may throw anything: an error, a string, even undefined. */
export function remoteError(thrown: unknown): RemoteError {
  if (thrown instanceof RemoteError) return thrown;
  if (typeof thrown !== "object" || thrown === null) {
    return new RemoteError("Error", cut(describe(thrown), MESSAGE_CHARS_MAX), undefined);
  }
  const { name, message, code } = thrown as Record<string, unknown>;
  return new RemoteError(
    typeof name === "string" && name !== "" ? cut(name, NAME_CHARS_MAX) : "Error",
    typeof message === "string" ? cut(message, MESSAGE_CHARS_MAX) : "",
    cutCode(code),
  );
}

/** A method rejects its call by throwing an error whose `code` is an HTTP status from 400 to 499. */
export function isRejection(error: Error): boolean {
  const code = error instanceof RemoteError ? error.code : undefined;
  return typeof code === "number" && Number.isInteger(code) && code >= 400 && code < 500;
}

export function statusOfThrown(error: RemoteError): number {
  return isRejection(error) ? (error.code as number) : 500;
}

export function encodeRemoteError({ name, message, code }: RemoteError): Uint8Array {
  return encode({ name, message, ...(code === undefined ? {} : { code }) });
}

/** Returns undefined if the bytes do not contain an encoded error. */
export function decodeRemoteError(bytes: Uint8Array): RemoteError | undefined {
  const fields = decode(bytes);
  if (!isRecord(fields)) return undefined;
  const { name, message, code } = fields;
  if (typeof name !== "string" || typeof message !== "string") return undefined;
  return new RemoteError(cut(name, NAME_CHARS_MAX), cut(message, MESSAGE_CHARS_MAX), cutCode(code));
}

function describe(thrown: unknown): string {
  return typeof thrown === "symbol" ? thrown.toString() : `${thrown}`;
}

function cut(text: string, charsMax: number): string {
  return text.length <= charsMax ? text : `${text.slice(0, charsMax)}…`;
}

function cutCode(code: unknown): string | number | undefined {
  if (typeof code === "number") return code;
  return typeof code === "string" ? cut(code, NAME_CHARS_MAX) : undefined;
}
