/**
 * Makes a state equal to what it would be after a reload, so that an actor answers the same whether
 * it has moved or not. Only objects that a reload would change are replaced; the others keep their
 * identity.
 */
import { decodeCopy, encodeValue, isPlainObject } from "../values.ts";

export interface Repair {
  /** Such as ".items[2]"; empty for the state itself. */
  readonly path: string;
  /** What a reload would not keep, and what to do instead. */
  readonly why: string;
}

export interface Normalized {
  readonly state: unknown;
  /** The first repair; undefined if none was needed. */
  readonly repair: Repair | undefined;
}

const SHARED =
  "is held in two places or by two actors, and has been copied; keep it in one, and its id in the other";
const SUBCLASS = "has lost its class; use a plain Map, Set, Date, Error or array";
const PROPERTIES =
  "has lost getters, holes, a freeze or properties that are not stored; use plain data";
const ERROR_FIELDS: ReadonlySet<PropertyKey> = new Set(["stack", "message", "name", "code"]);
const ERROR_CLASSES = /^(?:Eval|Range|Reference|Syntax|Type|URI)?Error$/;

/** The state must be encodable, which rules out cycles. */
export function normalize(state: unknown, owner: symbol): Normalized {
  if (typeof state !== "object" || state === null) return { state, repair: undefined };
  const walk = new Walk(owner);
  return { state: walk.visit(state), repair: walk.repair };
}

interface Ranges {
  /** Starts and ends, alternating. */
  readonly bounds: number[];
  end: number;
}

/** The last walk that has met each object, in any actor of the process. */
const marks = new WeakMap<object, { readonly owner: symbol }>();
/** The field of the state in which the last walk has met each object at the top. */
const homes = new WeakMap<object, string>();

class Walk {
  repair: Repair | undefined;
  readonly #mark: { readonly owner: symbol };
  readonly #path: (string | number)[] = [];
  #memory: Map<ArrayBufferLike, Ranges> | undefined;

  constructor(owner: symbol) {
    this.#mark = { owner };
  }

  /** Returns the value, or a copy to take its place. */
  visit(value: object): unknown {
    const claimed = this.#claim(value);
    if (claimed === value) this.#descend(value);
    return claimed;
  }

  #claim(value: object): unknown {
    const mark = marks.get(value);
    const isElsewhere =
      mark === this.#mark || (mark !== undefined && mark.owner !== this.#mark.owner);
    const why =
      isElsewhere || this.#sharesMemory(value) ? SHARED : flawOf(value, mark !== undefined);
    if (why !== undefined) {
      const steps = this.#path.map((step) => (typeof step === "number" ? `[${step}]` : `.${step}`));
      this.repair ??= { path: steps.join("").slice(0, 200), why };
      return decodeCopy(encodeValue(value, true));
    }
    marks.set(value, this.#mark);
    return value;
  }

  #descend(value: object): void {
    if (Array.isArray(value)) this.#visitList(value);
    else if (isRecord(value)) {
      if (this.#path.length === 0) this.#visitTop(value);
      else this.#visitFields(value, Object.keys(value));
    } else if (value instanceof Map) this.#visitMap(value);
    else if (value instanceof Set) this.#visitSet(value);
  }

  /** An object stays in the field that has held it before, because the factory may have taken it from there. */
  #visitTop(fields: Record<string, unknown>): void {
    const settled: string[] = [];
    const others: string[] = [];
    for (const name of Object.keys(fields)) {
      const item = fields[name];
      if (typeof item !== "object" || item === null) continue;
      this.#path.push(name);
      if (homes.get(item) === name) {
        const next = this.#claim(item);
        if (next === item) settled.push(name);
        else Object.defineProperty(fields, name, { value: next });
      } else others.push(name);
      this.#path.pop();
    }
    for (const name of settled) {
      this.#path.push(name);
      this.#descend(fields[name] as object);
      this.#path.pop();
    }
    this.#visitFields(fields, others);
    for (const name of others) homes.set(fields[name] as object, name);
  }

  #child(step: string | number, value: unknown): unknown {
    if (typeof value !== "object" || value === null) return value;
    this.#path.push(step);
    const result = this.visit(value);
    this.#path.pop();
    return result;
  }

  /** Returns whether an item was replaced. */
  #visitList(list: unknown[]): boolean {
    let hasChanged = false;
    for (let at = 0; at < list.length; at += 1) {
      const item = list[at];
      const next = this.#child(at, item);
      if (Object.is(next, item)) continue;
      list[at] = next;
      hasChanged = true;
    }
    return hasChanged;
  }

  #visitFields(fields: Record<string, unknown>, names: readonly string[]): void {
    for (const name of names) {
      const item = fields[name];
      const next = this.#child(name, item);
      if (!Object.is(next, item)) Object.defineProperty(fields, name, { value: next });
    }
  }

  #visitMap(map: Map<unknown, unknown>): void {
    const keys = [...map.keys()];
    const values = [...map.values()];
    const hasNewKeys = this.#visitList(keys);
    if (!this.#visitList(values) && !hasNewKeys) return;
    map.clear();
    for (const [at, key] of keys.entries()) map.set(key, values[at]);
  }

  #visitSet(set: Set<unknown>): void {
    const items = [...set];
    if (!this.#visitList(items)) return;
    set.clear();
    for (const item of items) set.add(item);
  }

  #sharesMemory(value: object): boolean {
    if (value instanceof ArrayBuffer) return this.#overlaps(value, 0, value.byteLength);
    if (!ArrayBuffer.isView(value)) return false;
    return this.#overlaps(value.buffer, value.byteOffset, value.byteOffset + value.byteLength);
  }

  /** Small Buffers share a pool, so sharing memory means sharing bytes. */
  #overlaps(buffer: ArrayBufferLike, start: number, end: number): boolean {
    this.#memory ??= new Map();
    const ranges = this.#memory.get(buffer) ?? { bounds: [], end: 0 };
    this.#memory.set(buffer, ranges);
    const { bounds } = ranges;
    for (let at = 0; start < ranges.end && at < bounds.length; at += 2) {
      if (Math.max(start, bounds[at] as number) < Math.min(end, bounds[at + 1] as number)) {
        return true;
      }
    }
    bounds.push(start, end);
    ranges.end = Math.max(ranges.end, end);
    return false;
  }
}

function isRecord(value: object): value is Record<string, unknown> {
  return isPlainObject(value) || Object.getPrototypeOf(value) === null;
}

/** `isKnown`: an earlier turn has left it in the state. Reading its descriptors again would double the cost of a turn. */
function flawOf(value: object, isKnown: boolean): string | undefined {
  if (!Object.isExtensible(value)) return PROPERTIES;
  if (isRecord(value)) return isKnown || hasOnlyData(value) ? undefined : PROPERTIES;
  if (isSubclass(value)) return SUBCLASS;
  if (Array.isArray(value)) return isDense(value) ? undefined : PROPERTIES;
  // Listing the properties of a view would list each of its elements.
  if (ArrayBuffer.isView(value)) return undefined;
  const names = Object.getOwnPropertyNames(value);
  const isError = value instanceof Error;
  if (isError && typeof Reflect.get(value, "code") === "object") return PROPERTIES;
  if (value instanceof ArrayBuffer && value.resizable) return PROPERTIES;
  return names.every((name) => isError && ERROR_FIELDS.has(name)) ? undefined : PROPERTIES;
}

function hasOnlyData(fields: object): boolean {
  const prototype: object | null = Object.getPrototypeOf(fields);
  const isBase = prototype === null || Object.hasOwn(prototype, "hasOwnProperty");
  if (!isBase || Object.getOwnPropertySymbols(fields).length > 0) return false;
  for (const name of Object.getOwnPropertyNames(fields)) {
    const { writable, enumerable, configurable } = Object.getOwnPropertyDescriptor(
      fields,
      name,
    ) as PropertyDescriptor;
    if (writable !== true || !enumerable || !configurable) return false;
  }
  return true;
}

/** Counts with `Object.values`, which makes no string of each index. */
function isDense(list: readonly unknown[]): boolean {
  return Object.values(list).length === list.length;
}

/** Compares names, because another realm has classes of its own. */
function isSubclass(value: object): boolean {
  const prototype: { constructor?: { name?: string } } = Object.getPrototypeOf(value);
  if (prototype === Array.prototype || prototype === Buffer.prototype) return false;
  const name = prototype.constructor?.name ?? "";
  const kind = Object.prototype.toString.call(value).slice("[object ".length, -1);
  return kind === "Error" ? !ERROR_CLASSES.test(name) : name !== kind || kind === "DOMException";
}
