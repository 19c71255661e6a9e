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
import { decodeCopy, encodeValue, isPlainObject, isSameEncoding } from "../values.ts";
import type { Durability } from "./api.ts";
import type { Attempts } from "./attempt.ts";
import { FlatState } from "./flat-state.ts";
import { isCheckDue, STATE_BYTES_MAX, TURN_BYTES_MAX, TURN_EFFECTS_MAX } from "./limits.ts";
import { habitsOf, LiveState } from "./live-state.ts";
import { isConstant, stateOf } from "./loaded-state.ts";
import { normalize } from "./normalize.ts";

export type Effect =
  | { readonly kind: "erase" }
  | ({ readonly kind: "entry" } & Commit["entries"][number])
  | { readonly kind: "send"; readonly message: OutgoingMessage }
  | { readonly kind: "remind"; readonly name: string; readonly message: OutgoingMessage | null }
  | { readonly kind: "consume"; readonly id: number }
  | { readonly kind: "postpone"; readonly postponement: Postponement }
  | { readonly kind: "receipt"; readonly receipt: Receipt };

export interface TransactionOptions {
  readonly actor: ActorId;
  readonly durability: Durability;
  readonly attempts: Attempts;
  /** Reports a mistake in the actor's code, once for each topic and type. */
  readonly warn: (topic: string, text: string) => void;
}

const DELETED =
  "was deleted, and has its initial value again; set it to undefined, or leave it out of state()";

export class Transaction {
  readonly state: LiveState;
  /** The token of the last commit that this activation knows. */
  token: Token;
  readonly actor: ActorId;
  readonly attempts: Attempts;
  readonly #durability: Durability;
  readonly #warn: TransactionOptions["warn"];
  /** The fields that a reload would add if they were missing. */
  readonly #initialFields: readonly string[];
  /** The state at the last commit, and after the last turn that succeeded. */
  #storedBytes: Uint8Array;
  #keptBytes: Uint8Array;
  /** Stands for the kept bytes, if the state is flat. */
  #flat: FlatState | undefined;
  /** The store has no state for the actor. */
  #isBlank: boolean;
  #effects: Effect[] = [];
  #keptEffects = 0;
  #effectBytes = 0;
  #keptEffectBytes = 0;
  #callbacks: (() => void)[] = [];
  #keptCallbacks = 0;
  #checkedAt = Number.NEGATIVE_INFINITY;
  /** Stands for this actor in the marks of `normalize`, which must not keep it alive. */
  readonly #identity = Symbol();

  /** Throws a GrapevineError if the stored state cannot be read, or what `state` or `migrate` throws. */
  constructor({ actor, durability, attempts, warn }: TransactionOptions, stored: StoredActor) {
    this.actor = actor;
    this.attempts = attempts;
    this.#durability = durability;
    this.#warn = warn;
    this.token = stored.token;
    this.#isBlank = stored.state === null;
    const initial = durability.state();
    this.#initialFields = isPlainObject(initial) ? Object.keys(initial) : [];
    const state = stateOf(actor, durability, stored, initial);
    this.#storedBytes = this.#keptBytes = new Uint8Array(this.#encode(state));
    // A copy, because state() may return objects that all keys share.
    this.state = new LiveState(
      decodeCopy(this.#storedBytes),
      habitsOf(durability),
      attempts.failed,
    );
    attempts.state = this.state;
    if (this.#isBlank && !isConstant(durability, this.#keptBytes)) {
      const what = `state() of ${actor.type} returns different values, so each actor is stored at once`;
      warn("state()", `${what}; set times and random ids in a method`);
      this.#storedBytes = new Uint8Array();
    }
  }

  /** Whether a turn is running, so that effects may be added. */
  get isOpen(): boolean {
    return this.attempts.running !== undefined;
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

  /** Begins a turn. `mayHaveChanged`: other code has had the chance to run since the last one. */
  open(label: string, mayHaveChanged: boolean): void {
    if (mayHaveChanged && !this.#flat?.matches(this.state.value) && this.#isCheckDue()) {
      this.#settleChangesBetweenTurns();
    }
    this.state.onTurn();
    this.attempts.begin(label);
  }

  /** Throws unless a turn is running. `what`: the function that the actor has called. */
  checkOpen(what: string): void {
    const failed = this.attempts.failed();
    if (failed !== undefined) throw failed.refuse(`called ${what}`);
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
    this.attempts.onSaved();
    if (this.#keptCallbacks === 0) return;
    const callbacks = this.#callbacks;
    this.#callbacks = [];
    this.#keptCallbacks = 0;
    for (const callback of callbacks) callback();
  }

  erase(): void {
    this.add({ kind: "erase" });
    this.state.replace(decodeCopy(this.#initialBytes()));
  }

  /** Whether the running turn has changed anything. */
  isTouched(): boolean {
    if (this.#effects.length > this.#keptEffects) return true;
    try {
      return !isSameEncoding(this.#encode(this.state.value), this.#keptBytes);
    } catch {
      return true;
    }
  }

  /** Ends a turn that has succeeded, and returns its effects. Throws if the state cannot be saved. */
  keep(): readonly Effect[] {
    this.#keepState();
    const added = this.#effects.slice(this.#keptEffects);
    this.#keptEffects = this.#effects.length;
    this.#keptEffectBytes = this.#effectBytes;
    this.#keptCallbacks = this.#callbacks.length;
    this.attempts.keep();
    return added;
  }

  /** Ends a turn that has failed. */
  rollBack(): void {
    this.#effects.length = this.#keptEffects;
    this.#callbacks.length = this.#keptCallbacks;
    this.#effectBytes = this.#keptEffectBytes;
    this.#flat = undefined;
    this.attempts.fail(this.state.rollBack(this.#keptBytes, () => this.isTouched()));
  }

  /** The reminders that the turns since the last commit have set, and not canceled. */
  get reminders(): readonly OutgoingMessage[] {
    const { clears, sent } = this.#effects.length === 0 ? NO_EFFECTS : fold(this.#effects);
    return clears ? [] : sent.filter(({ name }) => name !== null);
  }

  /** Replaces what the turns have done to these reminders; undefined undoes it. No turn is open. */
  revise(reminders: ReadonlyMap<string, OutgoingMessage | undefined>): void {
    this.#effects = this.#effects.filter(
      (effect) => effect.kind !== "remind" || !reminders.has(effect.name),
    );
    for (const [name, message] of reminders) {
      if (message !== undefined) this.add({ kind: "remind", name, message });
    }
    this.#keptEffects = this.#effects.length;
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
    const isBlank = blank !== null && !holdsData && isSameEncoding(this.#keptBytes, blank);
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

  /** Throws if the state cannot be saved. */
  #keepState(): void {
    const state = this.state.value;
    let bytes = this.#encode(state);
    if (!this.#flat?.follow(state)) {
      this.#flat = undefined;
      if (this.#normalize()) bytes = this.#encode(this.state.value);
      // Reading the state hides what was deleted through a facade, which the next check must see.
      if (!this.state.hasFacades) this.#flat = FlatState.of(this.state.value);
    }
    if (!isSameEncoding(bytes, this.#keptBytes)) this.#keptBytes = new Uint8Array(bytes);
  }

  /** Does to the state what a reload would. Returns whether that has changed it. */
  #normalize(): boolean {
    const { type, key } = this.actor;
    const warn = (path: string, why: string) =>
      this.#warn(why, `as after a reload, ctx.state${path} of ${type}/${key} ${why}`);
    const { state, repair } = normalize(this.state.value, this.#identity);
    if (repair !== undefined) {
      this.state.replace(state);
      warn(repair.path, repair.why);
    }
    const fields = this.state.value;
    const isMissing = (name: string) => !Object.hasOwn(fields as object, name);
    if (!isPlainObject(fields) || !this.#initialFields.some(isMissing)) return repair !== undefined;
    const initial = decodeCopy(this.#initialBytes()) as Record<string, unknown>;
    for (const name of this.#initialFields.filter(isMissing)) {
      this.state.add(name, initial[name]);
      warn(`.${name}`, DELETED);
    }
    return true;
  }

  /** Without the check, a change between turns is part of the next one. */
  #isCheckDue(): boolean {
    const now = this.attempts.owner.now();
    if (!isCheckDue(this.#keptBytes.length, now - this.#checkedAt)) return false;
    this.#checkedAt = now;
    return true;
  }

  /** Such changes are kept for the next commit, whatever becomes of the turn that begins. */
  #settleChangesBetweenTurns(): void {
    const warn = (fate: string) => {
      const what = `${this.actor.type}/${this.actor.key} changed its state between turns`;
      this.#warn(fate, `${what}; ${fate}; await the work in its method, or use ctx.after()`);
    };
    const good = () => decodeCopy(this.attempts.trustedBytes ?? this.#keptBytes);
    if (this.state.undoDoubtfulChanges(good)) {
      warn("that change is lost, because it may be that of a failed turn");
    }
    if (!this.isTouched()) return;
    try {
      this.#keepState();
      warn("that change is saved only with the next turn");
    } catch {
      this.state.replace(decodeCopy(this.#keptBytes));
      warn("that change is lost, because it cannot be saved");
    }
  }

  #encode(state: unknown): Uint8Array {
    let problem: string;
    try {
      const bytes = encodeValue(state, true);
      if (bytes.length <= STATE_BYTES_MAX) return bytes;
      problem = `it has ${bytes.length} bytes, more than ${STATE_BYTES_MAX}; use ctx.collection()`;
    } catch (thrown) {
      problem = thrown instanceof Error ? thrown.message : String(thrown);
    }
    const what = `the state of ${this.actor.type}/${this.actor.key} cannot be saved: ${problem}`;
    throw new GrapevineError("state_invalid", what, { saved: "no" });
  }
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
