/**
 * Tracks which call the running code serves, across awaits, so that nested calls inherit its
 * deadline. An actor takes one turn at a time, so one scope serves all its turns, which is much
 * cheaper than a scope per turn. Only durable actors pay for that, to know the code of failed turns.
 */

import { AsyncLocalStorage, AsyncResource } from "node:async_hooks";
import { promiseHooks } from "node:v8";
import type { RunMethod, Serving, TurnScope } from "../../core/actors/activation.ts";
import type { CallTrace } from "../../core/actors/call-trace.ts";
import type { Method } from "../../core/actors/methods.ts";

const scopes = new AsyncLocalStorage<Serving>();
const noActor = new AsyncResource("Grapevine");

/** The actors that made failed calls. A call may be rejected while any other code is running. */
const origins = new WeakMap<object, Serving | undefined>();
let isContaining = false;
let observers = 0;
let leaving: { readonly context: Serving | undefined; readonly callback: () => void } | undefined;
let stopHooks: (() => void) | undefined;

export function createScope(activation: Serving): TurnScope {
  if (!isContaining) process.on("unhandledRejection", containRejection);
  isContaining = true;
  return scopes.run(activation, () => new ActorScope("GrapevineActor"));
}

class ActorScope extends AsyncResource implements TurnScope {
  enter(
    turn: Serving | undefined,
    run: RunMethod,
    method: Method,
    self: unknown,
    args: readonly unknown[],
  ): void {
    if (turn === undefined) this.runInAsyncScope(run, undefined, method, self, args);
    else this.runInAsyncScope(() => scopes.run(turn, run, method, self, args));
    if (observers > 0) turn?.onReturned?.();
  }

  current(): Serving | undefined {
    return scopes.getStore();
  }

  observe(): () => void {
    observers += 1;
    stopHooks ??= promiseHooks.createHook({
      init: (_promise, parent) => enterHook()?.onAwait?.(parent),
      settled: (promise) => enterHook()?.onSettled?.(promise),
      before: () => enterHook()?.onResumed?.(),
      after: () => scopes.getStore()?.onSuspended?.(),
    }) as () => void;
    return () => {
      observers -= 1;
      if (observers > 0) return;
      stopHooks?.();
      stopHooks = leaving = undefined;
    };
  }

  onceLeft(callback: () => void): void {
    const former = leaving;
    leaving = { context: scopes.getStore(), callback };
    former?.callback();
  }

  queueMicrotask(callback: () => void): void {
    queueMicrotask(callback);
  }

  afterMicrotasks(callback: () => void): void {
    queueMicrotask(() => process.nextTick(callback));
  }
}

function enterHook(): Serving | undefined {
  const serving = scopes.getStore();
  if (leaving !== undefined && leaving.context !== serving) {
    const { callback } = leaving;
    leaving = undefined;
    callback();
  }
  return serving;
}

/**
 * Runs work that all actors share. A connection keeps the context in which it was opened, and if
 * that were a turn that has failed, everything that arrives on it would count as that turn's doing.
 */
export function outsideActors<Result>(work: () => Result): Result {
  return noActor.runInAsyncScope(work);
}

export function currentActor(): Serving | undefined {
  return scopes.getStore();
}

/**
 * The deadline of a nested call. One-way calls do not limit it, because no caller waits for them.
 */
export function boundedDueAt(dueAt: number, origin: Serving | undefined): number {
  const served = origin?.serving;
  return served === undefined || served.oneWay ? dueAt : Math.min(dueAt, served.dueAt);
}

/** The trace of a nested call. */
export function nestedTrace(origin: Serving | undefined): CallTrace | undefined {
  const served = origin?.serving;
  if (served?.trace === undefined) return undefined;
  return { traceparent: served.trace.traceparent, from: served.target.service };
}

/**
 * In an actor's method: the header `traceparent` for the requests that it sends. Undefined unless its
 * call is part of a trace.
 */
export function currentTraceparent(): string | undefined {
  return currentActor()?.serving?.trace?.traceparent;
}

/** Notes which actor, if any, made the call that has failed with this error. */
export function attribute<Failure extends Error>(
  error: Failure,
  origin: Serving | undefined,
): Failure {
  origins.set(error, origin);
  return error;
}

/** Reports the rejections of actors. For all others, the process behaves as without this listener. */
function containRejection(reason: unknown): void {
  const actor = origins.has(reason as object) ? origins.get(reason as object) : scopes.getStore();
  if (actor !== undefined) {
    scopes.exit(() => actor.onUnhandled(reason));
    return;
  }
  if (process.listenerCount("unhandledRejection") > 1) return;
  process.off("unhandledRejection", containRejection);
  void Promise.reject(reason);
  setImmediate(() => process.on("unhandledRejection", containRejection));
}
