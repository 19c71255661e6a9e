/**
 * Gives simulated code virtual time and seeded chance through the usual globals. Which code is
 * simulated follows from its asynchronous context, so the test runner, and tests that run at the
 * same time, keep the real ones.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import nodeCrypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers";
import timerPromises from "node:timers/promises";
import { getOrCreate } from "../core/collections/maps.ts";
import type { Random, Timer } from "../core/seams.ts";

/** A simulated process, or the scenario. */
export interface Environment {
  readonly random: Random;
  now(): number;
  wall(): number;
  after(delayMs: number, callback: () => void): Timer;
}

type Callback = (...args: unknown[]) => void;

export const environments = new AsyncLocalStorage<Environment>();

const DELAY_MS_MAX = 2 ** 31 - 1;
/** Time must pass, or a loop that polls with setImmediate would never see a change. */
const IMMEDIATE_MS = 0.01;

const undos: (() => void)[] = [];
let users = 0;

/** Returns a function that undoes it. */
export function virtualizeGlobals(): () => void {
  users += 1;
  if (users === 1) {
    replaceClocks();
    replaceTimers();
    replaceChance();
    syncBuiltinESMExports();
  }
  return () => {
    users -= 1;
    if (users > 0) return;
    for (const undo of undos.splice(0).reverse()) undo();
    syncBuiltinESMExports();
  };
}

function replace(holder: object, name: string, value: unknown): void {
  const former = Object.getOwnPropertyDescriptor(holder, name);
  const enumerable = former?.enumerable ?? false;
  Object.defineProperty(holder, name, { value, enumerable, configurable: true, writable: true });
  undos.push(() => {
    if (former === undefined) Reflect.deleteProperty(holder, name);
    else Object.defineProperty(holder, name, former);
  });
}

/** Sends the calls that simulated code makes to a function to `virtual` instead. */
function divert<Args extends unknown[]>(
  holder: object,
  name: string,
  virtual: (environment: Environment, ...args: Args) => unknown,
): void {
  const apply = (real: Callback, self: unknown, args: Args) => {
    const environment = environments.getStore();
    return environment ? virtual(environment, ...args) : Reflect.apply(real, self, args);
  };
  replace(holder, name, new Proxy(Reflect.get(holder, name), { apply }));
}

function replaceClocks(): void {
  const RealDate = Date;
  divert(performance, "now", (environment) => environment.now());
  divert(RealDate, "now", (environment) => Math.floor(environment.wall()));
  const VirtualDate = new Proxy(RealDate, {
    construct: (_, args, target) =>
      Reflect.construct(RealDate, args.length === 0 ? [RealDate.now()] : args, target),
    apply: () => new RealDate(RealDate.now()).toString(),
  });
  replace(globalThis, "Date", VirtualDate);
  replace(RealDate.prototype, "constructor", VirtualDate);
}

function replaceChance(): void {
  divert(Math, "random", ({ random }) => random.float());
  for (const holder of [crypto, nodeCrypto]) {
    divert(holder, "randomUUID", ({ random }) => {
      const digits = Buffer.from(random.bytes(15)).toString("hex");
      return digits.replace(/(.{8})(.{4})(.{3})(.{3})(.{12})/, "$1-$2-4$3-8$4-$5");
    });
  }
}

function replaceTimers(): void {
  for (const holder of [globalThis, timers]) {
    for (const [kind, repeats] of [["Timeout", false] as const, ["Interval", true] as const]) {
      divert(holder, `set${kind}`, (environment, run: Callback, ms: unknown, ...args: unknown[]) =>
        new VirtualTimer(environment, () => run(...args), delayOf(ms), repeats).refresh(),
      );
    }
    divert(holder, "setImmediate", (environment, run: Callback, ...args: unknown[]) =>
      new VirtualTimer(environment, () => run(...args), IMMEDIATE_MS, false).refresh(),
    );
    for (const name of ["clearTimeout", "clearInterval", "clearImmediate"]) {
      const real = Reflect.get(holder, name) as Callback;
      replace(holder, name, (timer: unknown) => {
        const virtual = VirtualTimer.find(timer);
        if (virtual === undefined) real(timer);
        else virtual.close();
      });
    }
  }
  divert(
    timerPromises,
    "setTimeout",
    (environment, ms: unknown, value: unknown, options?: Abortable) =>
      wait(environment, delayOf(ms), value, options?.signal),
  );
  divert(timerPromises, "setImmediate", (environment, value: unknown, options?: Abortable) =>
    wait(environment, IMMEDIATE_MS, value, options?.signal),
  );
  divert(AbortSignal, "timeout", (environment, ms: number) => {
    const controller = new AbortController();
    const abort = () => controller.abort(new DOMException("The time is up", "TimeoutError"));
    new VirtualTimer(environment, abort, delayOf(ms), false).refresh();
    return controller.signal;
  });
}

interface Abortable {
  readonly signal?: AbortSignal;
}

function wait(environment: Environment, delayMs: number, value: unknown, signal?: AbortSignal) {
  return new Promise((resolve, reject) => {
    const abort = () => {
      timer.cancel();
      const error = new Error("The operation was aborted", { cause: signal?.reason });
      reject(Object.assign(error, { name: "AbortError", code: "ABORT_ERR" }));
    };
    const timer = environment.after(delayMs, () => {
      signal?.removeEventListener("abort", abort);
      resolve(value);
    });
    if (signal?.aborted === true) abort();
    else signal?.addEventListener("abort", abort);
  });
}

/** Node takes an invalid delay as 1 ms. */
function delayOf(given: unknown): number {
  const delayMs = Number(given);
  return delayMs >= 1 && delayMs <= DELAY_MS_MAX ? delayMs : 1;
}

/** Has the methods of Node's Timeout. */
class VirtualTimer {
  /** Timers that have been converted to numbers, which are negative, unlike those of real ones. */
  static readonly #numbered = new WeakMap<Environment, VirtualTimer[]>();
  readonly #environment: Environment;
  readonly #callback: () => void;
  readonly #delayMs: number;
  readonly #repeats: boolean;
  #timer: Timer | undefined;
  #isClosed = false;
  #hasRef = true;

  constructor(environment: Environment, callback: () => void, delayMs: number, repeats: boolean) {
    this.#environment = environment;
    this.#callback = AsyncLocalStorage.bind(callback);
    this.#delayMs = delayMs;
    this.#repeats = repeats;
  }

  static find(timer: unknown): VirtualTimer | undefined {
    if (timer instanceof VirtualTimer) return timer;
    const environment = environments.getStore();
    if (environment === undefined || typeof timer !== "number") return undefined;
    return VirtualTimer.#numbered.get(environment)?.[-1 - timer];
  }

  refresh(): this {
    this.#timer?.cancel();
    if (this.#isClosed) return this;
    this.#timer = this.#environment.after(this.#delayMs, () => {
      if (this.#repeats) this.refresh();
      this.#callback();
    });
    return this;
  }

  close(): this {
    this.#isClosed = true;
    return this.refresh();
  }

  ref(): this {
    this.#hasRef = true;
    return this;
  }

  unref(): this {
    this.#hasRef = false;
    return this;
  }

  hasRef(): boolean {
    return this.#hasRef;
  }

  [Symbol.dispose](): void {
    this.close();
  }

  [Symbol.toPrimitive](): number {
    const numbered = getOrCreate(VirtualTimer.#numbered, this.#environment, () => []);
    return -(numbered.indexOf(this) + 1 || numbered.push(this));
  }
}
