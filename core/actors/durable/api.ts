/** What a durable type adds to the options and the context of an actor. */
import type {
  ActorContext,
  ActorDefinition,
  ActorOptions,
  AnyActorDefinition,
  Ref,
  tell,
} from "../definition.ts";

export interface DurableOptions<State> extends ActorOptions {
  /** Makes the type durable. Returns the state of a key that has saved none, the same each time. */
  readonly state: () => State;
  /** The version of the state's shape. Raise it for any change but an added field. Default 1. */
  readonly version?: number;
  /** Converts state that was saved under an earlier `version`. */
  migrate?(stored: unknown, version: number): NoInfer<State>;
  /** Waiting calls share a commit. They see state that is not stored yet. Default false. */
  readonly batch?: boolean;
  /** Methods that answer from memory without asking the store. They must change nothing. */
  readonly staleReads?: readonly string[];
}

/** The options of a durable type, validated and with their defaults. */
export interface Durability<State = unknown> {
  readonly state: () => State;
  readonly version: number;
  readonly migrate: ((stored: unknown, version: number) => State) | undefined;
  readonly batch: boolean;
  readonly staleReads: readonly string[];
}

export interface DurableActorDefinition<Name extends string, Methods, State>
  extends ActorDefinition<Name, Methods> {
  readonly durability: Durability<State>;
}

export type AnyDurableDefinition = AnyActorDefinition & { readonly durability: Durability };

/** When a reminder is due, by the store's clock. With only `everyMs`, after one interval. */
export interface ReminderOptions {
  readonly afterMs?: number;
  /** Milliseconds since 1970. */
  readonly atMs?: number;
  /** Repeats the reminder until it is canceled. Missed repetitions count as one. */
  readonly everyMs?: number;
  /** Replaces the reminder with this name. Default the name of the method. */
  readonly name?: string;
  readonly args?: readonly unknown[];
}

export interface ListOptions {
  readonly prefix?: string;
  /** Continues after this key, in the direction of the list. */
  readonly after?: string;
  /** From 1 to 1,000. Default 100. */
  readonly limit?: number;
  readonly reverse?: boolean;
}

/** A promise. Pure code makes none itself: this one comes from `DurableSeams.defer`. */
type Deferred<Value> = PromiseWithResolvers<Value>["promise"];

/** Values under string keys, ordered by their UTF-8 bytes. Reads see the turn's own changes. */
export interface Collection<Value> {
  get(key: string): Deferred<Value | undefined>;
  list(options?: ListOptions): Deferred<[key: string, value: Value][]>;
  /** Copies the value, which is saved with the turn. */
  set(key: string, value: Value): void;
  delete(key: string): void;
}

/** The context of a durable actor. What a turn does through it is saved as a whole, or not at all. */
export interface DurableContext<State> extends ActorContext {
  /** Saved after each turn, before its caller is answered; restored if the method throws. */
  state: State;
  readonly call: {
    /** Identifies the running message, or call with an idempotency key, in each of its tries. */
    readonly id: string;
  };
  /** Returns methods that send a message, which takes effect exactly once if this turn is saved. */
  send<Definition extends AnyDurableDefinition>(
    definition: Definition | Definition["name"],
    key: string,
  ): Ref<Definition>[typeof tell];
  /** Calls a method of this actor later, even if it is not active then. */
  remind(method: string, options: ReminderOptions): void;
  cancelReminder(name: string): void;
  collection<Value>(name: string): Collection<Value>;
  /** Removes the actor's state, collections and reminders. Messages that wait for it still arrive. */
  erase(): void;
}
