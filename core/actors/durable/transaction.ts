/**
 * The state of a durable actor, and what its turns have done since the last commit. Changes to the
 * state are found by encoding it and comparing bytes, so it needs no proxies.
 */
import { GrapevineError } from "../../errors.ts";
import type {
  ActorId,
  Commit,
  OutgoingMessage,
  Postponement,
  Receipt,
  StoredActor,
  Token,
} from "../store/contract.ts";
import { NO_EFFECTS } from "../store/contract.ts";
import { decodeValue, encodeValue, isPlainObject, UNDECODABLE } from "../values.ts";
import type { Durability } from "./api.ts";
import { STATE_BYTES_MAX, TURN_BYTES_MAX, TURN_EFFECTS_MAX } from "./limits.ts";

export type Effect =
  | { readonly kind: "erase" }
  | ({ readonly kind: "entry" } & Commit["entries"][number])
  | { readonly kind: "send"; readonly message: OutgoingMessage }
  | { readonly kind: "remind"; readonly name: string; readonly message: OutgoingMessage | null }
  | { readonly kind: "consume"; readonly id: number }
  | { readonly kind: "postpone"; readonly postponement: Postponement }
  | { readonly kind: "receipt"; readonly receipt: Receipt };

export class Transaction {
  state: unknown;
  /** The token of the last commit that this activation knows. */
  token: Token;
  /** Whether a turn is running, so that effects may be added. */
  isOpen = false;
  readonly actor: ActorId;
  readonly #durability: Durability;
  /** The state at the last commit, and after the last turn that succeeded. */
  #storedBytes: Uint8Array;
  #keptBytes: Uint8Array;
  /** The store has no state for the actor. */
  #isBlank: boolean;
  #effects: Effect[] = [];
  #keptEffects = 0;
  #effectBytes = 0;
  #keptEffectBytes = 0;
  #callbacks: (() => void)[] = [];
  #keptCallbacks = 0;

  /** Throws a GrapevineError if the stored state cannot be read, or what `state` or `migrate` throws. */
  constructor(actor: ActorId, durability: Durability, stored: StoredActor) {
    this.actor = actor;
    this.#durability = durability;
    this.token = stored.token;
    this.#isBlank = stored.state === null;
    this.state = stateOf(actor, durability, stored);
    this.#storedBytes = this.#keptBytes = new Uint8Array(this.#encode());
    // A copy, because state() may return objects that all keys share.
    this.state = decodeCopy(this.#storedBytes);
  }

  /** Everything since the last commit, in order. */
  get effects(): readonly Effect[] {
    return this.#effects;
  }

  get hasChanges(): boolean {
    return this.#keptEffects > 0 || this.#keptBytes !== this.#storedBytes;
  }

  /** Whether further turns should wait for the next commit. */
  get isLarge(): boolean {
    return this.#keptEffects >= TURN_EFFECTS_MAX || this.#keptEffectBytes >= STATE_BYTES_MAX;
  }

  /** Throws unless a turn is running. `what`: the function that the actor has called. */
  checkOpen(what: string): void {
    if (this.isOpen) return;
    const { type, key } = this.actor;
    const why = "it must be called, and awaited, within a method, timer or factory";
    throw new GrapevineError(
      "state_invalid",
      `${type}/${key} called ${what} outside a turn; ${why}`,
    );
  }

  /** Adds an effect that the actor has asked for. Throws if the turn has too many. */
  addOwn(effect: Effect, bytes: number): void {
    const count = this.#effects.length - this.#keptEffects;
    const size = this.#effectBytes - this.#keptEffectBytes + bytes;
    if (count >= TURN_EFFECTS_MAX || size > TURN_BYTES_MAX) {
      const most = `${TURN_EFFECTS_MAX} messages and entries, with ${TURN_BYTES_MAX} bytes`;
      throw new GrapevineError("too_large", `one turn saves at most ${most}; use several turns`);
    }
    this.add(effect, bytes);
  }

  add(effect: Effect, bytes = 0): void {
    this.#effects.push(effect);
    this.#effectBytes += bytes;
  }

  /** Runs the callback in `onSaved`, unless the running turn is rolled back. */
  afterSave(callback: () => void): void {
    this.#callbacks.push(callback);
    if (!this.isOpen) this.#keptCallbacks = this.#callbacks.length;
  }

  /** The turns so far are committed or confirmed. */
  onSaved(): void {
    if (this.#keptCallbacks === 0) return;
    const callbacks = this.#callbacks;
    this.#callbacks = [];
    this.#keptCallbacks = 0;
    for (const callback of callbacks) callback();
  }

  erase(): void {
    this.add({ kind: "erase" });
    this.#replaceState(this.#initialBytes());
  }

  /** Whether the running turn has changed anything. */
  isTouched(): boolean {
    if (this.#effects.length > this.#keptEffects) return true;
    try {
      return !isSame(this.#encode(), this.#keptBytes);
    } catch {
      return true;
    }
  }

  /** Ends a turn that has succeeded, and returns its effects. Throws if the state cannot be saved. */
  keep(): readonly Effect[] {
    const bytes = this.#encode();
    if (!isSame(bytes, this.#keptBytes)) this.#keptBytes = new Uint8Array(bytes);
    const added = this.#effects.slice(this.#keptEffects);
    this.#keptEffects = this.#effects.length;
    this.#keptEffectBytes = this.#effectBytes;
    this.#keptCallbacks = this.#callbacks.length;
    this.isOpen = false;
    return added;
  }

  /** Ends a turn that has failed. */
  rollBack(): void {
    this.#effects.length = this.#keptEffects;
    this.#callbacks.length = this.#keptCallbacks;
    this.#effectBytes = this.#keptEffectBytes;
    this.isOpen = false;
    if (this.isTouched()) this.#replaceState(this.#keptBytes);
  }

  /** Notes that a message has failed. No turn is open. */
  postpone(postponement: Postponement): void {
    this.add({ kind: "postpone", postponement });
    this.#keptEffects = this.#effects.length;
  }

  toCommit(token: Token): Commit {
    const { type, key } = this.actor;
    const effects = this.#effects.length === 0 ? NO_EFFECTS : fold(this.#effects);
    const holdsData =
      effects.entries.some(({ value }) => value !== null) ||
      effects.sent.some(({ name }) => name !== null);
    const blank = effects.clears ? this.#initialBytes() : this.#isBlank ? this.#storedBytes : null;
    const isBlank = blank !== null && !holdsData && isSame(this.#keptBytes, blank);
    const state = isBlank ? null : this.#keptBytes;
    const { version } = this.#durability;
    return { type, key, previous: this.token, token, version, state, ...effects };
  }

  onCommitted({ token, state }: Commit): void {
    this.token = token;
    this.#isBlank = state === null;
    this.#storedBytes = this.#keptBytes;
    this.#effects = [];
    this.#keptEffects = this.#effectBytes = this.#keptEffectBytes = 0;
  }

  #initialBytes(): Uint8Array {
    return new Uint8Array(encodeValue(this.#durability.state(), true));
  }

  /** Keeps the outermost object, so that `const { state } = ctx` stays valid. */
  #replaceState(bytes: Uint8Array): void {
    const [former, next] = [this.state, decodeCopy(bytes)];
    this.state = next;
    if (!isPlainObject(former) || !isPlainObject(next) || !Object.isExtensible(former)) return;
    if (!Object.keys(former).every((name) => Reflect.deleteProperty(former, name))) return;
    this.state = Object.defineProperties(former, Object.getOwnPropertyDescriptors(next));
  }

  #encode(): Uint8Array {
    let problem: string;
    try {
      const bytes = encodeValue(this.state, true);
      if (bytes.length <= STATE_BYTES_MAX) return bytes;
      problem = `it has ${bytes.length} bytes, more than ${STATE_BYTES_MAX}; use ctx.collection()`;
    } catch (thrown) {
      problem = thrown instanceof Error ? thrown.message : String(thrown);
    }
    const what = `the state of ${this.actor.type}/${this.actor.key} cannot be saved: ${problem}`;
    throw new GrapevineError("state_invalid", what, { saved: "no" });
  }
}

/** The value shares no memory with the bytes, which must stay as they were stored. */
export function decodeCopy(bytes: Uint8Array): unknown {
  return decodeValue(Buffer.from(bytes));
}

function isSame(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && Buffer.compare(one, other) === 0;
}

function stateOf({ type, key }: ActorId, durability: Durability, stored: StoredActor): unknown {
  const { version, migrate } = durability;
  if (stored.state === null) return durability.state();
  if (stored.version > version) {
    const what = `${type}/${key} was saved with version ${stored.version} of its state`;
    throw new GrapevineError("state_too_new", `${what}, but its host has ${version}; upgrade it`);
  }
  const found = decodeCopy(stored.state);
  if (found === UNDECODABLE) {
    const remedy = "restore a backup, or remove the actor with `grapevine store erase`";
    const what = `the stored state of ${type}/${key} cannot be decoded`;
    throw new GrapevineError("store_damaged", `${what}; ${remedy}`);
  }
  const isOld = stored.version < version && migrate !== undefined;
  const state = isOld ? migrate(found, stored.version) : found;
  if (
    isOld &&
    (state === undefined || typeof (state as PromiseLike<0> | null)?.then === "function")
  ) {
    throw new TypeError("migrate must return the new state, and cannot be async");
  }
  const initial = durability.state();
  return isPlainObject(state) && isPlainObject(initial) ? { ...initial, ...state } : state;
}

/** Keeps only the last change to each entry and reminder. */
function fold(effects: readonly Effect[]): Pick<Commit, keyof typeof NO_EFFECTS> {
  let clears = false;
  const entries = new Map<string, Commit["entries"][number]>();
  const reminders = new Map<string, OutgoingMessage | null>();
  const sent: OutgoingMessage[] = [];
  const consumed: number[] = [];
  const postponed: Postponement[] = [];
  const receipts: Receipt[] = [];
  for (const effect of effects) {
    if (effect.kind === "send") sent.push(effect.message);
    else if (effect.kind === "consume") consumed.push(effect.id);
    else if (effect.kind === "postpone") postponed.push(effect.postponement);
    else if (effect.kind === "receipt") receipts.push(effect.receipt);
    else if (effect.kind === "remind") reminders.set(effect.name, effect.message);
    else if (effect.kind === "entry") {
      const { collection, id, value } = effect;
      entries.set(`${Buffer.from(id).toString("hex")} ${collection}`, { collection, id, value });
    } else {
      clears = true;
      entries.clear();
      reminders.clear();
    }
  }
  for (const message of reminders.values()) if (message !== null) sent.push(message);
  const canceled = [...reminders.keys()];
  return { clears, entries: [...entries.values()], consumed, postponed, canceled, sent, receipts };
}
