/**
 * The objects behind `ctx.state`. Code of a failed turn may still run, and hold references to them.
 * So a rollback leaves that turn the objects that it has reached, and goes on with copies. Objects
 * that it has not reached keep their identity, because earlier turns may hold them.
 */
import { decodeCopy, encodeValue, isPlainObject } from "../values.ts";
import type { Attempt, Remains, SharedState } from "./attempt.ts";
import { type Backing, Facade, type Fields, facadeOf, setField } from "./facade.ts";

/** What is known about the code of an actor type. */
interface Habits {
  /** Its methods use a reference to the state that the factory has taken. */
  keepsState: boolean;
}

const allHabits = new WeakMap<object, Habits>();

export function habitsOf(type: object): Habits {
  const habits = allHabits.get(type) ?? { keepsState: false };
  allHabits.set(type, habits);
  return habits;
}

export class LiveState implements Backing, SharedState {
  hasSparedObjects = false;
  #value: unknown;
  readonly #habits: Habits;
  readonly #failedAttempt: () => Attempt | undefined;
  /** The outermost objects in use. There are none unless the factory has read the state, or a turn has failed. */
  #facades: Facade[] = [];
  /** The one that the program is known to keep between turns. `ctx.state` returns it. */
  #kept: Facade | undefined;
  /** Until then, turns get this one, which a failed turn takes with it: no facade can refuse `delete`. */
  #disposable: Facade | undefined;
  /** What the running turn has reached: the whole state, or single fields through a facade. */
  #isReached = false;
  #reachedFields: Set<string> | undefined;
  /** Fields that the factory has reached, so that methods may use them without `ctx.state`. */
  #factoryFields: ReadonlySet<string> | undefined;
  /** An earlier turn has reached the state. */
  #wasReached = false;
  #isStarting = true;
  #hasFailed = false;

  /** `failedAttempt` returns the turn to which the running code belongs, if that has failed. */
  constructor(value: unknown, habits: Habits, failedAttempt: () => Attempt | undefined) {
    this.#value = value;
    this.#habits = habits;
    this.#failedAttempt = failedAttempt;
  }

  /** The state as plain data, for the runtime. */
  get value(): unknown {
    if (this.hasFacades) this.#synchronize();
    return this.#value;
  }

  get hasFacades(): boolean {
    return this.#facades.length > 0;
  }

  /** `ctx.state`. */
  get(): unknown {
    const failed = this.#failedAttempt();
    if (failed !== undefined) return failed.remains;
    const value = this.#value;
    if (this.#kept !== undefined) {
      if (this.#disposable !== undefined) this.#synchronize();
      return this.#kept.object;
    }
    if ((this.#isStarting || this.#facades.length > 0) && mayBeFacade(value)) {
      if (this.#disposable === undefined) {
        this.#disposable = new Facade({}, value, this);
        this.#facades.push(this.#disposable);
      }
      return this.#disposable.object;
    }
    this.#isReached ||= !this.#isStarting;
    return value;
  }

  /** `ctx.state = value`. */
  set(value: unknown): void {
    const failed = this.#failedAttempt();
    if (failed !== undefined) {
      failed.refuse("changed its state");
      return;
    }
    if (facadeOf(value) !== undefined) return;
    if (value !== this.value) this.#leave(value);
    this.#isReached = true;
  }

  /** Takes other contents, and keeps the outermost object if it can. */
  replace(next: unknown): void {
    const former = this.value;
    if (mayBeFacade(former) && isPlainObject(next)) refill(former, next);
    else if (next !== former) this.#leave(next);
    this.#list();
  }

  /** Adds a field to a state that is a plain object. */
  add(name: string, value: unknown): void {
    setField(this.value as Fields, name, value);
    this.#list();
  }

  onTurn(): void {
    if (this.#kept !== undefined) this.#dispose();
    this.#wasReached ||= this.#isReached || this.#reachedFields !== undefined;
    this.#isReached = false;
    this.#reachedFields = undefined;
  }

  onStarted(): void {
    this.#isStarting = false;
    if (this.#habits.keepsState) this.#kept = this.#disposable;
    this.#disposable = undefined;
    this.#factoryFields = this.#reachedFields;
  }

  get isKeptByFactory(): boolean {
    if (this.#kept !== undefined) return true;
    if (this.#factoryFields === undefined) return false;
    const fields = asFields(this.#value);
    return [...this.#factoryFields].some((name) => typeof fields[name] === "object");
  }

  /** Goes on with the last good state. `isTouched` tells whether the present one differs. */
  rollBack(bytes: Uint8Array, isTouched: () => boolean): Remains {
    const former = this.value;
    this.#hasFailed = true;
    this.hasSparedObjects = false;
    this.#dispose();
    const isIntact = !this.#isReached && !isTouched();
    const kept = isIntact ? former : decodeCopy(bytes);
    if (!mayBeFacade(former) || !isPlainObject(kept)) {
      const isKept = isIntact || (!this.#isReached && restore(former, kept));
      if (isKept) this.#spare(former);
      else this.#leave(kept);
      return isKept ? { held: undefined, complete: () => decodeCopy(bytes) } : { held: former };
    }
    const held = { ...former };
    const next = { ...kept };
    for (const name of this.#isReached ? [] : Object.keys(next)) {
      if (this.#reachedFields?.has(name)) {
        if (isIntact) setField(next, name, copyOf(former[name]));
      } else if (isIntact || restore(former[name], next[name])) {
        setField(next, name, former[name]);
        this.#spare(former[name]);
        delete held[name];
      }
    }
    this.#value = next;
    new Facade(former, next, this);
    this.#list();
    if (this.#isReached) return { held };
    return { held, complete: () => ({ ...(decodeCopy(bytes) as Fields), ...held }) };
  }

  /** Goes back to a good state, and keeps the objects that the factory may hold. */
  restore(kept: unknown): void {
    const fields = this.value;
    if (isPlainObject(fields) && isPlainObject(kept)) {
      for (const name of Object.keys(kept)) {
        if (restore(fields[name], kept[name])) setField(kept, name, fields[name]);
      }
    }
    this.replace(kept);
  }

  /**
   * Undoes changes between turns that may be those of a failed turn, because nothing tells who has
   * made them. Returns whether there were any.
   */
  undoDoubtfulChanges(kept: () => unknown): boolean {
    if (!this.#hasFailed || this.#facades.length === 0) return false;
    const fields = this.#value as Fields;
    let hasUndone = this.#facades.some(({ hasDeletions }) => hasDeletions);
    this.#list();
    if (this.#factoryFields === undefined) return hasUndone;
    const good = kept() as Fields;
    for (const name of this.#factoryFields) {
      if (typeof good[name] !== "object" || isEqual(fields[name], good[name])) continue;
      if (!restore(fields[name], good[name])) setField(fields, name, good[name]);
      hasUndone = true;
    }
    return hasUndone;
  }

  resolve(facade: Facade, name: string): Fields {
    const failed = this.#failedAttempt();
    if (failed !== undefined) return asFields(failed.remains);
    const fields = asFields(this.#value);
    if (fields === this.#value && facade !== this.#disposable) this.#onKeptUse(facade, fields);
    // What is deleted from one facade must be gone from the others.
    if (this.#kept !== undefined && this.#disposable !== undefined) this.#synchronize();
    this.#reachedFields ??= new Set();
    this.#reachedFields.add(name);
    return fields;
  }

  onAdded(name: string): void {
    for (const facade of this.#facades) facade.add(name);
  }

  #spare(value: unknown): void {
    this.hasSparedObjects ||= this.#wasReached && typeof value === "object" && value !== null;
  }

  #onKeptUse(facade: Facade, fields: Fields): void {
    this.#kept ??= facade;
    if (this.#facades.includes(facade)) {
      this.#habits.keepsState = true;
      return;
    }
    this.#facades.push(facade);
    facade.list(fields);
  }

  #dispose(): void {
    if (this.#disposable === undefined) return;
    this.#facades = this.#facades.filter((facade) => facade !== this.#disposable);
    this.#disposable = undefined;
  }

  #synchronize(): void {
    for (const facade of this.#facades) facade.collect(this.#value as Fields);
    this.#list();
  }

  #list(): void {
    for (const facade of this.#facades) facade.list(this.#value as Fields);
  }

  #leave(next: unknown): void {
    for (const facade of this.#facades.splice(0)) facade.release(this.#value as Fields);
    this.#kept = this.#disposable = undefined;
    this.#value = next;
  }
}

function mayBeFacade(value: unknown): value is Fields {
  return isPlainObject(value) && Object.isExtensible(value);
}

function asFields(value: unknown): Fields {
  return isPlainObject(value) ? value : {};
}

function copyOf(value: unknown): unknown {
  return decodeCopy(encodeValue(value, true));
}

function isEqual(value: unknown, good: unknown): boolean {
  try {
    return Buffer.compare(encodeValue(value, true), encodeValue(good, true)) === 0;
  } catch {
    return false;
  }
}

/** Gives `object` the contents of `good`. Returns false if it cannot take them. */
function restore(object: unknown, good: unknown): boolean {
  if (typeof object !== "object" || object === null || !Object.isExtensible(object)) return false;
  if (isEqual(object, good)) return true;
  if (isPlainObject(object) && isPlainObject(good)) refill(object, good);
  else if (Array.isArray(object) && Array.isArray(good)) {
    object.length = 0;
    for (const item of good) object.push(item);
  } else if (object instanceof Map && good instanceof Map) {
    object.clear();
    for (const [key, value] of good) object.set(key, value);
  } else if (object instanceof Set && good instanceof Set) {
    object.clear();
    for (const item of good) object.add(item);
  } else return false;
  return true;
}

function refill(fields: Fields, next: Fields): void {
  if (fields === next) return;
  for (const name of Reflect.ownKeys(fields)) Reflect.deleteProperty(fields, name);
  Reflect.setPrototypeOf(fields, Object.prototype);
  for (const name of Object.keys(next)) setField(fields, name, next[name]);
}
