/**
 * A call with an idempotency key. Its receipt keeps it from taking effect twice, so it is repeated
 * until its deadline, even after a try whose outcome is unknown.
 */

import { GrapevineError } from "../errors.ts";
import type { CallTarget } from "./call.ts";
import type { CallTrace } from "./call-trace.ts";
import { PromiseCall } from "./promise-call.ts";
import { RemoteError } from "./remote-error.ts";
import { decodeValue, encodeValue } from "./values.ts";

/** Sends calls: the node in this process, or a connection to the local agent. */
export interface ActorCaller {
  now(): number;
  start(call: PromiseCall): void;
  /** Runs the callback once, after the delay. */
  after(delayMs: number, callback: () => void): void;
  /** A one-way call has failed. */
  report(problem: GrapevineError): void;
}

export interface IdempotentCall {
  readonly target: CallTarget;
  readonly method: string;
  readonly args: readonly unknown[];
  readonly idempotencyKey: string;
  readonly dueAt: number;
  readonly trace?: CallTrace | undefined;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: GrapevineError | RemoteError) => void;
}

const PAUSE_MS_MIN = 10;
const PAUSE_MS_MAX = 500;

/** Returns a function that cancels the call. */
export function callIdempotently(
  caller: ActorCaller,
  request: IdempotentCall,
): (why: string) => void {
  const { target, method, dueAt, resolve, reject } = request;
  let { args } = request;
  let current: PromiseCall;
  let canceledFor: string | undefined;
  let hasRun = false;
  let isInDoubt = false;
  const onFailed = (error: GrapevineError | RemoteError, pauseMs: number) => {
    const summary = summarize(error, hasRun, isInDoubt);
    hasRun ||= error.executed === "unknown";
    isInDoubt ||= error.saved === "unknown";
    if (!error.retryable || caller.now() + pauseMs >= dueAt) reject(summary);
    else caller.after(pauseMs, () => attempt(Math.min(2 * pauseMs, PAUSE_MS_MAX)));
  };
  const attempt = (pauseMs: number) => {
    const failed = (error: unknown) => onFailed(error as GrapevineError | RemoteError, pauseMs);
    current = new PromiseCall(target, method, args, false, dueAt, resolve, failed);
    current.idempotencyKey = request.idempotencyKey;
    current.trace = request.trace;
    current.startedAt = caller.now();
    const refusal = current.copyArguments();
    if (refusal !== undefined) current.fail(refusal);
    else if (canceledFor !== undefined) current.giveUp(canceledFor);
    else {
      // Later tries must not see what the caller does to its objects meanwhile.
      if (args === request.args) args = decodeValue(encodeValue(args, true)) as unknown[];
      caller.start(current);
    }
  };
  attempt(PAUSE_MS_MIN);
  return (why) => {
    canceledFor = why;
    current.giveUp(why);
  };
}

/** The last error, with the doubts that earlier tries have left. */
function summarize(error: GrapevineError | RemoteError, hasRun: boolean, isInDoubt: boolean) {
  if (!hasRun) return error;
  const saved = isInDoubt ? "unknown" : error.saved;
  if (error instanceof RemoteError)
    return new RemoteError(error.name, error.message, error.code, saved);
  const { short, message, retryable } = error;
  return new GrapevineError(short, message, { executed: "unknown", saved, retryable });
}
