/**
 * How a request ended in the eyes of its caller. History, metrics and traces all ask here, so that
 * they agree with each other and with what clients count.
 */

import { isRequestErrorCode, REQUEST_ERRORS } from "./errors.ts";
import { DEADLINE_EXCEEDED, GRPC_EVIDENCE, grpcStatusName, UNIMPLEMENTED } from "./grpc-codes.ts";
import { HIDDEN_PATH } from "./privacy.ts";
import type { AttemptRecord, DecisionRecord } from "./record.ts";

/** A client that gives up earlier has lost interest; one that waited this long has timed out. */
const PATIENCE_MS = 100;
const ACTOR_METHOD = /^[A-Za-z_$][\w$]{0,127}$/;
const GRPC_METHOD = /^\/[\w.]{1,128}\/\w{1,64}$/;

/** The statuses of a request or of an attempt. Older agents do not report that of gRPC. */
export interface Statuses {
  readonly status: number;
  readonly grpcStatus?: number | null;
}

/** Whether the caller got an error from the mesh, a server error, or no answer in time. */
export function hasFailed(record: DecisionRecord): boolean {
  const { outcome, status, headMs, durationMs } = record;
  if (outcome === "answered") return status === 429 || isServerError(record);
  if (outcome === "failed" || status >= 500) return true;
  return record.grpcStatus === DEADLINE_EXCEEDED || (headMs === null && durationMs >= PATIENCE_MS);
}

/** Whether the service answered that the request was at fault: 4xx, or a code such as NOT_FOUND. */
export function isRejected(record: DecisionRecord): boolean {
  const isError = record.status >= 400 || (record.grpcStatus ?? 0) !== 0;
  return isError && record.outcome === "answered" && !hasFailed(record);
}

/** 5xx, or a gRPC code that blames the server. */
export function isServerError({ status, grpcStatus = null }: Statuses): boolean {
  return status >= 500 || (grpcStatus !== null && GRPC_EVIDENCE.has(grpcStatus));
}

/** Whether the attempt counts against its instance. A refusal by a policy does not. */
export function hasInstanceFailed(attempt: AttemptRecord): boolean {
  const { outcome, error } = attempt;
  if (outcome !== "failed") return isServerError(attempt);
  return error === null || !isRequestErrorCode(error) || REQUEST_ERRORS[error].status >= 500;
}

/** Such as "503" or "gRPC INTERNAL"; "" without a response. */
export function statusText({ status, grpcStatus = null }: Statuses): string {
  if (grpcStatus !== null) return `gRPC ${grpcStatusName(grpcStatus)}`;
  return status === 0 ? "" : `${status}`;
}

/** Such as "shop.Orders/Get"; "" unless it is a gRPC call of a method that may exist. */
export function grpcMethodOf({ grpcStatus, path }: DecisionRecord): string {
  if (grpcStatus === null || grpcStatus === UNIMPLEMENTED) return "";
  return GRPC_METHOD.test(path) ? path.slice(1) : "";
}

/** Of an actor call, or of an HTTP request to an actor; "" unless the method may exist. */
export function actorMethodOf({ kind, method, path, status, error }: DecisionRecord): string {
  if (error === "unknown_method" || error === "not_hosted") return "";
  if (kind === "actor") return ACTOR_METHOD.test(method) ? method : "";
  const last = path.slice(path.lastIndexOf("/") + 1);
  return status !== 404 && error === null && ACTOR_METHOD.test(last) ? last : "";
}

/** The template that a DataPolicy has recorded in place of the path; "" without one. */
export function templateOf({ kind, dataPolicy, path }: DecisionRecord): string {
  return kind === "http" && dataPolicy !== null && path !== HIDDEN_PATH ? path : "";
}
