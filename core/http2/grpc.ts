/**
 * What gRPC adds to HTTP/2: a deadline among the request fields, and a status in the trailers.
 * Failures of the mesh are reported in the same way, so that every gRPC client understands them.
 */
import type { GrapevineError } from "../errors.ts";
import {
  CANCELLED,
  DEADLINE_EXCEEDED,
  GRPC_NAMES,
  INTERNAL,
  PERMISSION_DENIED,
  RESOURCE_EXHAUSTED,
  UNAUTHENTICATED,
  UNAVAILABLE,
  UNIMPLEMENTED,
  UNKNOWN,
} from "../grpc-codes.ts";
import type { RawHeaders } from "../http/message.ts";
import { findField, headField } from "../http/rewrite-head.ts";
import { fieldValue, NO_FIELDS } from "../http/syntax.ts";

export { grpcStatusName } from "../grpc-codes.ts";

const BY_TEXT: ReadonlyMap<string, number> = new Map(
  GRPC_NAMES.map((_name, code) => [`${code}`, code]),
);

/** How clients read a response that has no gRPC status. */
const BY_HTTP_STATUS: Readonly<Record<number, number>> = {
  400: INTERNAL,
  401: UNAUTHENTICATED,
  403: PERMISSION_DENIED,
  404: UNIMPLEMENTED,
  429: UNAVAILABLE,
  502: UNAVAILABLE,
  503: UNAVAILABLE,
  504: UNAVAILABLE,
};

/** A client's timer starts before its call arrives, so it cancels the call a little before the deadline. */
const DEADLINE_SHARE_MIN = 0.8;

const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};

/** The value of the grpc-timeout field in milliseconds; undefined without a valid one. */
export function grpcTimeoutMs(value: string | undefined): number | undefined {
  const found = value === undefined ? null : /^(\d{1,8})([HMSmun])$/.exec(value);
  return found === null ? undefined : Number(found[1]) * (UNIT_MS[found[2] ?? ""] as number);
}

const CONTENT_TYPE: RawHeaders = ["content-type", "application/grpc"];

/** The fields by which policies judge the response head in SCRATCH, which is that of a call. */
export function grpcHeadFields(): RawHeaders {
  const status = headField("grpc-status");
  return status === undefined ? CONTENT_TYPE : [...CONTENT_TYPE, "grpc-status", status];
}

/** The same for the trailer fields between `at` and `end`. */
export function grpcStatusFields(at: number, end: number): RawHeaders {
  const status = findField("grpc-status", at, end);
  return status === undefined ? NO_FIELDS : ["grpc-status", status];
}

/** The status among the fields; null without one. A code that gRPC does not define is UNKNOWN. */
export function grpcStatusIn(fields: RawHeaders): number | null {
  const text = fieldValue(fields, "grpc-status");
  return text === undefined ? null : (BY_TEXT.get(text) ?? UNKNOWN);
}

/** For a response without a gRPC status. Null for 200, because gRPC-Web has the status in its body. */
export function grpcStatusOfHttp(status: number): number | null {
  return status === 200 ? null : (BY_HTTP_STATUS[status] ?? UNKNOWN);
}

/** The status of a call that its client gave up after `waitedMs`. */
export function grpcStatusOfCancel(waitedMs: number, timeoutMs: number | undefined): number {
  const isDue = timeoutMs !== undefined && waitedMs >= DEADLINE_SHARE_MIN * timeoutMs;
  return isDue ? DEADLINE_EXCEEDED : CANCELLED;
}

/** Follows gRPC's mapping of HTTP statuses, but is more precise where the mesh knows more. */
export function grpcStatusOf({ short, status }: GrapevineError): number {
  switch (short) {
    case "canceled":
      return CANCELLED;
    case "deadline_exceeded":
    case "idle_timeout":
      return DEADLINE_EXCEEDED;
    case "upstream_invalid":
      return INTERNAL;
  }
  if (status === 403) return PERMISSION_DENIED;
  if (status === 429) return RESOURCE_EXHAUSTED;
  if (status === 404 || status === 501) return UNIMPLEMENTED;
  return status >= 502 ? UNAVAILABLE : INTERNAL;
}

/** The trailer fields of a call that the mesh could not complete. */
export function grpcStatusLines(error: GrapevineError): string {
  const message = encodeURI(error.message.toWellFormed()).replaceAll("%20", " ");
  return `grpc-status: ${grpcStatusOf(error)}\r\ngrpc-message: ${message}\r\n`;
}
