/** Wraps an actor type, so that the history learns what each of its turns saw and did. */
import { AsyncLocalStorage } from "node:async_hooks";
import { currentActor } from "../agent/actors/scope.ts";
import type { ActorContext, AnyActorDefinition } from "../core/actors/definition.ts";
import { encodeResult } from "../core/actors/durable/answers.ts";
import type { Collection, DurableContext } from "../core/actors/durable/api.ts";
import { PEEK_STATE } from "../core/actors/durable/context.ts";
import { STATE_BYTES_MAX } from "../core/actors/durable/limits.ts";
import { findMethod, type Method } from "../core/actors/methods.ts";
import { StreamSource } from "../core/actors/streams.ts";
import { encodeValue } from "../core/actors/values.ts";
import { type ActivationRecord, type History, onceOfKey, type TurnRecord } from "./history.ts";
import { describeCall, describeThrown, type Narrate } from "./story.ts";

export interface Observer {
  readonly history: History;
  readonly narrate: Narrate;
  wall(): number;
  onActivation(key: string): ActivationRecord;
}

const TAG = "\0call ";

/** An additional last argument, which names a call across the wire. No method sees it. */
export function tagOf(callId: number): string {
  return TAG + callId;
}

export function observed(definition: AnyActorDefinition, observer: Observer): AnyActorDefinition {
  const create = (context: ActorContext) => {
    const actor = new ObservedActor(definition, context, observer);
    const created = definition.create(context);
    const wrap = (methods: unknown) => actor.wrap(methods);
    return isPromiseLike(created) ? created.then(wrap) : wrap(created);
  };
  return { ...definition, create };
}

class ObservedActor {
  readonly #observer: Observer;
  readonly #record: ActivationRecord;
  readonly #durable: DurableContext<unknown> | undefined;
  readonly #staleReads: readonly string[];
  /** Of the running turn. */
  #effects = 0;
  #sends = 0;
  /** The state after the last turn that was observed. */
  #kept: Buffer | undefined;

  constructor({ durability }: AnyActorDefinition, context: ActorContext, observer: Observer) {
    this.#observer = observer;
    this.#record = observer.onActivation(context.self.key);
    this.#durable = durability && (context as DurableContext<unknown>);
    this.#staleReads = durability?.staleReads ?? [];
    this.#kept = this.#state();
    const { onStop } = context;
    context.now = () => observer.wall();
    context.onStop = (callback) => onStop(AsyncLocalStorage.bind(callback));
    if (this.#durable !== undefined) this.#countEffects(this.#durable);
  }

  wrap(methods: unknown): unknown {
    if (typeof methods !== "object" || methods === null) return methods;
    const wrapped = Object.create(null);
    for (let holder = methods; holder !== null; holder = Object.getPrototypeOf(holder)) {
      for (const [name, { get }] of Object.entries(Object.getOwnPropertyDescriptors(holder))) {
        const method = get === undefined ? findMethod(methods, name) : undefined;
        if (method === undefined) continue;
        wrapped[name] = (...args: unknown[]) => this.#run(name, method.bind(methods), args);
      }
    }
    return wrapped;
  }

  #run(name: string, method: Method, args: unknown[]): unknown {
    const turn = this.#begin(name, args);
    const before = this.#state();
    const { actor, node } = this.#record;
    const onValue = (value: unknown) => this.#end(turn, name, before, value);
    const onThrown = (thrown: unknown) => {
      if (!turn.isMessage) return;
      this.#observer.narrate(() => `${turn.what} threw ${describeThrown(thrown)}`, actor);
    };
    this.#observer.narrate(() => `${actor} runs ${turn.what} on ${node}`, actor);
    const result = method(...args);
    if (!isPromiseLike(result)) {
      onValue(result);
      return result;
    }
    const promise = Promise.resolve(result);
    promise.then(onValue, onThrown);
    return promise;
  }

  /** Removes the tag from `args`. */
  #begin(name: string, args: unknown[]): TurnRecord {
    const { history } = this.#observer;
    const last = args.at(-1);
    const isTagged = typeof last === "string" && last.startsWith(TAG);
    const call = isTagged ? history.calls[Number(last.slice(TAG.length))] : undefined;
    if (isTagged) args.pop();
    const serving = currentActor()?.serving;
    const messageId = serving === undefined ? this.#durable?.call.id : undefined;
    const key = serving?.idempotencyKey;
    const turn: TurnRecord = {
      what: call?.what ?? `${messageId ? "the message " : ""}${describeCall(name, args)}`,
      node: this.#record.node,
      call,
      once: key === undefined ? messageId && `message ${messageId}` : onceOfKey(key),
      isMessage: messageId !== undefined,
      base: this.#staleReads.includes(name) ? undefined : this.#record.version,
      sends: 0,
      isWrite: false,
      isStored: false,
    };
    this.#effects = this.#sends = 0;
    history.onTurn(turn);
    return turn;
  }

  #end(turn: TurnRecord, name: string, before: Buffer | undefined, value: unknown): void {
    const after = this.#state();
    // The runtime rolls back a turn whose state or result it cannot encode.
    if (after === undefined || !(turn.isMessage || isEncodable(value))) return;
    const isSame = before?.equals(after) === true || this.#kept?.equals(after) === true;
    const hasChanges = !isSame || this.#effects + this.#sends > 0;
    if (hasChanges && !turn.isMessage && this.#staleReads.includes(name)) return;
    this.#kept = after;
    turn.sends = this.#sends;
    turn.isWrite = hasChanges || turn.once !== undefined;
    if (turn.isWrite) this.#record.writes.push(turn);
  }

  /** Undefined unless the actor has a state that can be saved. */
  #state(): Buffer | undefined {
    if (this.#durable === undefined) return undefined;
    try {
      const bytes = encodeValue(Reflect.get(this.#durable, PEEK_STATE)(), true);
      return bytes.length <= STATE_BYTES_MAX ? Buffer.from(bytes) : undefined;
    } catch {
      return undefined;
    }
  }

  #countEffects(context: DurableContext<unknown>): void {
    const { send, collection, remind, cancelReminder, erase } = context;
    const onEffect = () => (this.#effects += 1);
    const onSend = () => (this.#sends += 1);
    context.remind = followedBy(remind, onEffect);
    context.cancelReminder = followedBy(cancelReminder, onEffect);
    context.erase = followedBy(erase, onEffect);
    context.collection = <Value>(name: string): Collection<Value> => {
      const real = collection<Value>(name);
      const set = followedBy(real.set, onEffect);
      return { ...real, set, delete: followedBy(real.delete, onEffect) };
    };
    const get = (sender: object, name: string | symbol) => {
      const method = Reflect.get(sender, name) as Method | undefined;
      return method && followedBy(method, onSend);
    };
    context.send = (definition, key) => new Proxy(send(definition, key), { get }) as never;
  }
}

function followedBy<Args extends readonly unknown[]>(
  act: (...args: Args) => unknown,
  next: () => void,
): (...args: Args) => void {
  return (...args) => {
    act(...args);
    next();
  };
}

function isEncodable(result: unknown): boolean {
  if (result instanceof StreamSource) return true;
  try {
    encodeResult(result, "");
    return true;
  } catch {
    return false;
  }
}

function isPromiseLike(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | undefined | null)?.then === "function";
}
