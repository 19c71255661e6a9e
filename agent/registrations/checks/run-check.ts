/**
 * Runs a health check of a local instance once. It always settles before or when its signal
 * aborts. Every error, including a timeout, is a failed result with a clear message. Checks leave
 * no sockets or processes behind.
 */

import { messageOf } from "../../../core/errors.ts";
import type { ServiceProtocol } from "../../../core/types.ts";
import { dial } from "../../../transport/http/dial.ts";
import { type CheckSpec, describeTarget, type LocalTarget } from "../registration.ts";
import { checkedTarget } from "./check-target.ts";
import { checkExec } from "./exec-check.ts";
import { checkGrpc } from "./grpc-check.ts";
import { checkHttp } from "./http-check.ts";

export interface CheckResult {
  readonly ok: boolean;
  readonly message: string;
}

export interface CheckTask {
  readonly spec: CheckSpec;
  readonly target: LocalTarget;
  readonly protocol: ServiceProtocol;
  /** "namespace/name"; passed to exec checks in their environment, like `instance`. */
  readonly service: string;
  readonly instance: string;
}

/** Runs a check once. On a timeout, `signal` aborts with an Error as the reason. */
export type RunCheck = (task: CheckTask, signal: AbortSignal) => Promise<CheckResult>;

export const runCheck: RunCheck = async (task, signal) => {
  const { spec, target } = task;
  switch (spec.type) {
    case "http":
    case "https":
      return await checkHttp(spec.path, task, signal);
    case "grpc":
    case "grpcs":
      return await checkGrpc(spec, checkedTarget(spec, target, true), signal);
    case "tcp":
      return await checkTcp(target, signal);
    case "exec":
      return await checkExec(spec.command, task, signal);
    case "ttl":
      return { ok: false, message: "no report yet" };
    default:
      return spec satisfies never;
  }
};

function checkTcp(target: LocalTarget, signal: AbortSignal): Promise<CheckResult> {
  return new Promise((resolve) => {
    const socket = dial(target);
    const finish = (result: CheckResult) => {
      signal.removeEventListener("abort", onAbort);
      socket.destroy();
      resolve(result);
    };
    const onAbort = () => finish(failed(signal.reason, target));
    signal.addEventListener("abort", onAbort, { once: true });
    socket.once("connect", () => finish({ ok: true, message: "connected" }));
    socket.on("error", (error) => finish(failed(error, target)));
    if (signal.aborted) onAbort();
  });
}

/** A failed result that names the address and the reason. */
export function failed(error: unknown, target: LocalTarget): CheckResult {
  return { ok: false, message: `${describeTarget(target)}: ${reasonOf(error)}` };
}

function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  // Node tries all addresses of a name and wraps the errors in one without a message.
  const first = error instanceof AggregateError ? error.errors[0] : error;
  const code = (first as NodeJS.ErrnoException).code;
  switch (code) {
    case "ECONNREFUSED":
      return "connection refused";
    case "ENOENT":
      return "the socket does not exist";
    case "ECONNRESET":
      return "connection reset";
    case "ENOTFOUND":
      return "the name does not resolve";
    case "EPROTO":
    case "ERR_SSL_WRONG_VERSION_NUMBER":
      return "the TLS handshake failed; if the instance speaks no TLS, use an http or grpc check";
    default:
      return messageOf(first);
  }
}
