/**
 * Removes the process's own sources of time, randomness and timers while a simulation runs.
 * Anything that used them would make two runs with the same seed differ, so it fails loudly
 * instead. The only exception are the processes of the second tier, which run a class that depends
 * on these globals: for the duration of one event, the globals are those of their simulated
 * process.
 */
import { hash } from "node:crypto";
import type { Timer } from "../core/seams.ts";
import type { AsyncRuntime, Environment } from "./async-runtime.ts";

type Patched = Record<string, unknown>;
/** The replacement that a simulated process sees, if it may use the global at all. */
type Stand = (present: Environment, args: readonly unknown[]) => unknown;

const never: Stand | undefined = undefined;
const realQueueMicrotask = queueMicrotask;
const RealDate = Date;
const realNextTick = process.nextTick;

const FORBIDDEN: readonly (readonly [object, string, Stand | undefined])[] = [
  [Date, "now", (present) => present.wallMs()],
  [Math, "random", (present) => present.random()],
  [performance, "now", never],
  [process, "hrtime", never],
  [process, "uptime", never],
  [globalThis, "setTimeout", (present, args) => startTimer(present, args, false)],
  [globalThis, "setInterval", (present, args) => startTimer(present, args, true)],
  [globalThis, "clearTimeout", (_present, [timer]) => (timer as Timer | undefined)?.cancel()],
  [globalThis, "clearInterval", (_present, [timer]) => (timer as Timer | undefined)?.cancel()],
  [globalThis, "setImmediate", never],
  [globalThis, "queueMicrotask", (_present, [task]) => realQueueMicrotask(task as () => void)],
  [process, "nextTick", (_present, args) => Reflect.apply(realNextTick, process, args)],
  [AbortSignal, "timeout", never],
  [crypto, "getRandomValues", never],
  [crypto, "randomUUID", never],
];

/** The environment of the simulated process whose event is running, if it may use the globals. */
let present: Environment | undefined;

/** Runs `body`, which must be synchronous, without ambient time, randomness and timers. */
export function withoutAmbient<Result>(body: () => Result): Result {
  const previous = FORBIDDEN.map(([owner, name]) => Object.getOwnPropertyDescriptor(owner, name));
  for (const [owner, name, stand] of FORBIDDEN) {
    Object.defineProperty(owner, name, {
      configurable: true,
      writable: true,
      value: (...args: readonly unknown[]) => {
        if (present !== undefined && stand !== undefined) return stand(present, args);
        throw forbidden(name);
      },
    });
  }
  globalThis.Date = simulatedDate;
  try {
    return body();
  } finally {
    globalThis.Date = RealDate;
    for (const [at, [owner, name]] of FORBIDDEN.entries()) {
      const descriptor = previous[at];
      if (descriptor === undefined) delete (owner as Patched)[name];
      else Object.defineProperty(owner, name, descriptor);
    }
  }
}

function forbidden(name: string): Error {
  return new Error(`a simulated process used ${name}, which is not the same in two runs`);
}

/** A date with an explicit time is an ordinary value; without one, it is the wall clock. */
const simulatedDate = new Proxy(RealDate, {
  construct: (target, args, made) => {
    if (args.length > 0) return Reflect.construct(target, args, made);
    if (present === undefined) throw forbidden("new Date()");
    return new target(present.wallMs());
  },
  apply: () => {
    throw forbidden("Date()");
  },
});

/**
 * The environment for a class that uses promises. Its microtasks must run inside the event that
 * queued them. Node can do so on request, but only on the stack of a macrotask.
 */
export const runtime: AsyncRuntime = {
  within: (environment, body) => {
    let isDrained = false;
    present = environment;
    try {
      body();
      realQueueMicrotask(() => {
        isDrained = true;
      });
      drainMicrotasks();
    } finally {
      present = undefined;
    }
    if (!isDrained) throw new Error("the second tier must be run from a macrotask (setImmediate)");
  },
  later: () => Promise.withResolvers(),
  sha256: (data) => hash("sha256", data, "buffer"),
};

/**
 * Node's own step between two macrotasks: nextTick callbacks, microtasks and unhandled rejections.
 */
const drainMicrotasks = Reflect.get(process, "_tickCallback") as () => void;

function startTimer(
  environment: Environment,
  [callback, ms, ...rest]: readonly unknown[],
  isRepeated: boolean,
): Timer {
  const pauseMs = typeof ms === "number" ? ms : 0;
  const run = () => {
    if (isRepeated) timer = environment.after(pauseMs, run);
    (callback as (...args: readonly unknown[]) => void)(...rest);
  };
  let timer = environment.after(pauseMs, run);
  return { cancel: () => timer.cancel() };
}
