/** Reads `POST /KEY/METHOD` and its JSON, and writes results and errors as JSON. */
import type { GrapevineError } from "../../errors.ts";
import type { RawHeaders, RequestHead } from "../../http/message.ts";
import { fieldValue } from "../../http/syntax.ts";
import { CALL_BYTES_MAX } from "../../link/config.ts";
import { NAME_BYTES_MAX } from "../durable/limits.ts";
import { RemoteError, statusOfThrown } from "../remote-error.ts";
import { validateNames } from "../wire.ts";

/** An answer other than a result. */
export class Refusal {
  readonly status: number;
  readonly body: object;
  readonly headers: RawHeaders;

  constructor(status: number, body: object, headers: RawHeaders = []) {
    this.status = status;
    this.body = body;
    this.headers = headers;
  }
}

export interface HttpCall {
  readonly key: string;
  readonly method: string;
  readonly idempotencyKey: string | undefined;
}

const PATH = /^\/([^/]+)\/([^/]+)$/;
const VISIBLE_ASCII = /^[\x20-\x7e]+$/;
const utf8 = new TextDecoder("utf-8", { fatal: true });

function refusal(status: number, error: string, message: string, headers?: RawHeaders): Refusal {
  return new Refusal(status, { error, message, executed: "no", saved: "no" }, headers);
}

export const TOO_LARGE = refusal(
  413,
  "too_large",
  `the arguments of a call may have ${CALL_BYTES_MAX} bytes; send less, or a reference to the data`,
);

/** `methods`: those of the actor type that HTTP may call. */
export function readHead(
  { method: verb, path, headers, body, upgrade }: RequestHead,
  type: string,
  methods: readonly string[],
): HttpCall | Refusal {
  const [place = "", query = ""] = path.split("?");
  const [, escapedKey, method = ""] = PATH.exec(place) ?? [];
  if (escapedKey === undefined) {
    return refusal(404, "not_found", "the path must be /KEY/METHOD; write a / in the key as %2F");
  }
  if (!methods.includes(method)) {
    const open = methods.length === 0 ? "none" : methods.join(", ");
    const why = `all hosts of ${type} must list it in the option http, which has ${open}`;
    return refusal(404, "unknown_method", `this method cannot be called over HTTP: ${why}`);
  }
  if (verb !== "POST") {
    return refusal(405, "method_not_allowed", "call an actor with POST", ["allow", "POST"]);
  }
  if (query !== "" || upgrade !== undefined) {
    const what = query === "" ? "an upgrade" : "a query";
    return refusal(400, "bad_request", `a call cannot have ${what}; send arguments in the body`);
  }
  if (typeof body === "number" && body > CALL_BYTES_MAX) return TOO_LARGE;
  if ((fieldValue(headers, "content-encoding") ?? "identity") !== "identity") {
    return refusal(415, "unsupported", "the body must not be compressed");
  }
  const key = decodeKey(escapedKey);
  const problem =
    key === undefined ? "the key is not percent-encoded UTF-8" : validateNames(key, method);
  if (key === undefined || problem !== undefined) return refusal(400, "bad_request", `${problem}`);
  // The standard quotes the value, but most clients do not.
  const idempotencyKey = fieldValue(headers, "idempotency-key")?.replace(/^"(.*)"$/, "$1");
  if (idempotencyKey === undefined || isIdempotencyKey(idempotencyKey)) {
    return { key, method, idempotencyKey };
  }
  const rule = `Idempotency-Key must be 1 to ${NAME_BYTES_MAX} characters of ASCII`;
  return refusal(400, "bad_request", rule);
}

function isIdempotencyKey(text: string): boolean {
  return text.length <= NAME_BYTES_MAX && VISIBLE_ASCII.test(text);
}

function decodeKey(escaped: string): string | undefined {
  try {
    // Clients also send UTF-8 unescaped, which arrives here as one character for each byte.
    return decodeURIComponent(utf8.decode(Buffer.from(escaped, "latin1")));
  } catch {
    return undefined;
  }
}

export function readArguments(body: Uint8Array): readonly unknown[] | Refusal {
  if (body.length === 0) return [];
  let args: unknown;
  try {
    args = JSON.parse(utf8.decode(body));
  } catch (thrown) {
    return refusal(400, "bad_request", `the body is not JSON: ${(thrown as Error).message}`);
  }
  if (Array.isArray(args)) return args;
  const remedy = 'put a single argument in brackets, as in [{"sku":"tea"}]';
  return refusal(400, "bad_request", `the body must be an array of arguments; ${remedy}`);
}

export function refusalOf(error: GrapevineError | RemoteError): Refusal {
  const { message, executed, saved } = error;
  if (error instanceof RemoteError) {
    const { name, code } = error;
    const body = { error: "handler_error", name, message, code, executed, saved };
    return new Refusal(statusOfThrown(error), body);
  }
  // To an HTTP client, 421 would mean that it has chosen the wrong connection.
  const status = error.short === "not_owner" ? 503 : error.status || 500;
  return new Refusal(status, { error: error.short, message, executed, saved });
}

/** One line. Values that JSON lacks get the nearest form that it has. */
export function toJsonLine(value: unknown): Uint8Array {
  return Buffer.from(`${JSON.stringify(value ?? null, replace)}\n`);
}

function replace(this: Record<string, unknown>, name: string, converted: unknown): unknown {
  // A Buffer has been through its own toJSON by now.
  const value = this[name];
  if (typeof value === "bigint") return `${value}`;
  if (typeof value !== "object") return value;
  if (value instanceof Map || value instanceof Set) return [...value];
  if (value instanceof Error)
    return { name: value.name, message: value.message, code: Reflect.get(value, "code") };
  if (value instanceof Uint8Array || value instanceof DataView) {
    return Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("base64");
  }
  if (value instanceof ArrayBuffer) return Buffer.from(value).toString("base64");
  return ArrayBuffer.isView(value) && Symbol.iterator in value
    ? [...(value as Iterable<unknown>)]
    : converted;
}
