/**
 * What gRPC adds to HTTP/2: a deadline among the request fields, and a status in the trailers.
 * Failures of the mesh are reported in the same way, so that every gRPC client understands them.
 */
import type { GrapevineError } from "../errors.ts";
import type { RawHeaders } from "../http/message.ts";
import { findField, headField } from "../http/rewrite-head.ts";
import { NO_FIELDS } from "../http/syntax.ts";

const CANCELLED = 1;
const DEADLINE_EXCEEDED = 4;
const PERMISSION_DENIED = 7;
const RESOURCE_EXHAUSTED = 8;
const UNIMPLEMENTED = 12;
const INTERNAL = 13;
const UNAVAILABLE = 14;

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
