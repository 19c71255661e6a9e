/** Adds state, messages, reminders and collections to the context of a durable actor. */
import { type ActorContext, actorService, actorTypeOf } from "../definition.ts";
import type { ActorId, OutgoingMessage } from "../store/contract.ts";
import { validateNames } from "../wire.ts";
import type { AnyDurableDefinition, DurableContext, ReminderOptions } from "./api.ts";
import { checkFields, checkName, encodeItem, invalid } from "./arguments.ts";
import type { Attempts } from "./attempt.ts";
import { createCollection, type EntryReader } from "./collection.ts";
import type { Transaction } from "./transaction.ts";

export interface DurableContextOwner extends EntryReader {
  /** Identifies the running turn. */
  callId(): string;
  /** Returns why the actor cannot run this method; undefined if it can, or has not started yet. */
  whyNotCallable(method: string): string | undefined;
}

/** Returns the state without counting as a use of it, for the test kit. */
export const PEEK_STATE: unique symbol = Symbol("peek at the state");

type SetTimer = ActorContext["after"];
type Timing = Pick<OutgoingMessage, "name" | "atMs" | "afterMs" | "everyMs">;

const AT_ONCE: Timing = { name: null, atMs: null, afterMs: null, everyMs: null };
/** The last millisecond of the year 9999. */
const TIME_MS_MAX = 253_402_300_799_999;
/** Hosts look for due reminders four times a second. */
const INTERVAL_MS_MIN = 250;

export function extendContext(
  context: ActorContext,
  transaction: Transaction,
  owner: DurableContextOwner,
): DurableContext<unknown> {
  const functions: Omit<DurableContext<unknown>, keyof ActorContext | "state" | "call"> = {
    send: (definition, key) => senderFor(definition, key, transaction) as never,
    remind(method, options) {
      transaction.checkOpen("ctx.remind()");
      const timing = timingOf(method, options);
      const message = messageTo(transaction.actor, method, options.args ?? [], timing);
      const problem = owner.whyNotCallable(method);
      if (problem !== undefined) throw invalid(`no reminder can be set: ${problem}`);
      transaction.addOwn({ kind: "remind", name: timing.name, message }, message.args.length);
    },
    cancelReminder(name) {
      transaction.checkOpen("ctx.cancelReminder()");
      checkName("the name of a reminder", name);
      transaction.addOwn({ kind: "remind", name, message: null }, 0);
    },
    collection: (name) => createCollection(name, transaction, owner),
    erase() {
      transaction.checkOpen("ctx.erase()");
      transaction.erase();
    },
  };
  const { attempts } = transaction;
  const { stop } = context;
  const guarded: Pick<ActorContext, "after" | "every" | "stop"> = {
    after: withTurn("ctx.after()", context.after, attempts),
    every: withTurn("ctx.every()", context.every, attempts),
    stop() {
      if (attempts.failed()?.refuse("called ctx.stop()") === undefined) stop();
    },
  };
  return Object.defineProperties(Object.assign(context, functions, guarded), {
    [PEEK_STATE]: { value: () => transaction.state.value },
    state: {
      get: () => transaction.state.get(),
      set: (state: unknown) => transaction.state.set(state),
    },
    call: {
      get() {
        transaction.checkOpen("ctx.call");
        return { id: owner.callId() };
      },
    },
  }) as DurableContext<unknown>;
}

/** Makes setting and canceling a timer part of the turn: neither holds if the turn fails. */
function withTurn(what: string, setTimer: SetTimer, attempts: Attempts): SetTimer {
  return (delayMs, callback) => {
    if (attempts.failed()?.refuse(`called ${what}`) !== undefined) return () => undefined;
    const cancel = setTimer(delayMs, callback);
    const setter = attempts.own;
    setter?.onEnd((isKept) => isKept || cancel());
    return () => {
      const { own } = attempts;
      const failed = attempts.failed();
      if (failed !== undefined && failed !== setter) failed.refuse("canceled a timer");
      else if (own === undefined || own === setter) cancel();
      else own.onEnd((isKept) => isKept && cancel());
    };
  };
}

function senderFor(
  definition: AnyDurableDefinition | string,
  key: string,
  transaction: Transaction,
): object {
  const name = typeof definition === "string" ? definition : definition.name;
  const type = actorTypeOf(actorService(name));
  if (typeof definition !== "string" && definition.durability === undefined) {
    throw invalid(`ctx.send() needs a durable receiver; give ${type} a state, or use ctx.actor()`);
  }
  if (typeof key !== "string") throw invalid(`the key of an actor ${type} must be a string`);
  const send = (method: string, args: readonly unknown[]) => {
    transaction.checkOpen("ctx.send()");
    const message = messageTo({ type, key }, method, args, AT_ONCE);
    transaction.addOwn({ kind: "send", message }, message.args.length);
  };
  return new Proxy(Object.create(null), {
    get: (_target, method) =>
      typeof method === "symbol" || method === "then" || method === "toJSON"
        ? undefined
        : (...args: readonly unknown[]) => send(method, args),
  });
}

function messageTo(
  { type, key }: ActorId,
  method: string,
  args: readonly unknown[],
  timing: Timing,
): OutgoingMessage {
  const problem = validateNames(key, method);
  if (problem !== undefined) throw invalid(`no message can be sent to ${type}: ${problem}`);
  if (!Array.isArray(args)) throw invalid(`the arguments of ${method} are not a list`);
  return { type, key, method, args: encodeItem(`the arguments of ${method}`, args), ...timing };
}

function timingOf(method: string, options: ReminderOptions): Timing & { readonly name: string } {
  checkFields("ctx.remind()", options ?? {}, ["afterMs", "atMs", "everyMs", "name", "args"]);
  const { afterMs, atMs, everyMs, name = method } = options ?? {};
  const hasBoth = afterMs !== undefined && atMs !== undefined;
  if (hasBoth || (afterMs ?? atMs ?? everyMs) === undefined) {
    throw invalid("ctx.remind() takes either afterMs or atMs, or everyMs with or without one");
  }
  return {
    name: checkName("the name of a reminder", name),
    everyMs: millisOf("everyMs", everyMs, INTERVAL_MS_MIN),
    atMs: millisOf("atMs", atMs, 0),
    afterMs: atMs === undefined ? millisOf("afterMs", afterMs ?? everyMs, 0) : null,
  };
}

function millisOf(option: string, value: number | undefined, least: number): number | null {
  if (value === undefined) return null;
  if (typeof value === "number" && value >= least && value <= TIME_MS_MAX) return Math.ceil(value);
  throw invalid(
    `${option} of a reminder is a number from ${least} to ${TIME_MS_MAX}, not ${value}`,
  );
}
