/** Values that encodings get wrong, and what the guide says that a store makes of them. */

class Tally extends Map<string, number> {}
class Stack extends Array<number> {}
class Refusal extends Error {}

const twice = <Value>(value: Value) => [value, value];
const views = (memory: ArrayBuffer) => [new Uint8Array(memory), new Uint8Array(memory, 1)];

export const ODD_VALUES: readonly (() => unknown)[] = [
  () => undefined,
  () => [null, -0, Number.NaN, 2 ** 53, 0.1, -(2n ** 70n)],
  () => ["\ud800", "\udc00", "\0", `\ufeff${"long ".repeat(40)}`],
  () => [],
  () => ({ b: 1, a: 2, 7: 3 }),
  () => JSON.parse('{ "__proto__": [1], "$kind": "Map" }'),
  () => Object.assign(Object.create(null), { list: [] }),
  () => [new Date(-1), new Date(8.64e15)],
  () => new Map<unknown, unknown>([[{ id: 1 }, new Set([[]])]]),
  () => new Tally([["a", 1]]),
  () => Stack.of(1, 2),
  () => Object.assign(new Refusal("no"), { code: 409, detail: 1 }),
  () => Object.assign(new Array(3), { 1: "only" }),
  () => Object.assign([1], { label: "a list" }),
  () => Object.freeze({ list: Object.freeze([1]) }),
  () => Object.defineProperty({}, "list", { get: () => [1], enumerable: true }),
  () => Object.defineProperty({ [Symbol("hidden")]: 1 }, "secret", { value: 2 }),
  () => twice([1]),
  () => new Map([twice({ list: [] }) as [unknown, unknown]]),
  () => [Buffer.from("ab"), ...views(new ArrayBuffer(2))],
];

/** A copy in which nothing is shared, and only data is left. */
export function plainCopy(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return Array.from(value, plainCopy);
  if (value instanceof Map) return new Map([...value].map(plainCopy) as [unknown, unknown][]);
  if (value instanceof Set) return new Set([...value].map(plainCopy));
  if (value instanceof Date) return new Date(value);
  if (value instanceof Buffer) return Buffer.from(value);
  if (value instanceof Uint8Array) return Uint8Array.from(value);
  if (value instanceof Error) {
    return Object.assign(new Error(value.message), { code: Reflect.get(value, "code") });
  }
  const copy = Object.fromEntries(
    Object.entries(value).map(([name, item]) => [name, plainCopy(item)]),
  );
  return Object.getPrototypeOf(value) === null ? Object.setPrototypeOf(copy, null) : copy;
}

/** Shows all that a program could notice: classes, order, hidden properties and shared objects. */
export function describe(value: unknown, seen = new Set<unknown>()): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value !== "object" || value === null) {
    return Object.is(value, -0) ? "-0" : `${typeof value} ${String(value)}`;
  }
  if (seen.has(value)) return "again";
  seen.add(value);
  const kind = Object.getPrototypeOf(value)?.constructor.name + (Object.isSealed(value) ? "!" : "");
  if (value instanceof Date) return `${kind} ${value.getTime()}`;
  const contents = value instanceof Map || value instanceof Set ? [...value] : [];
  const parts = Reflect.ownKeys(value)
    .filter((name) => name !== "stack")
    .map((name) => `${String(name)}: ${describe(Reflect.get(value, name), seen)}`);
  return `${kind} { ${[...contents.map((item) => describe(item, seen)), ...parts].join(", ")} }`;
}

/** Changes everything in the value that can grow, which shows what is shared or frozen. */
export function grow(value: unknown): void {
  if (typeof value !== "object" || value === null) return;
  if (value instanceof Uint8Array) value.set(value.map((byte) => byte + 1));
  else for (const item of value instanceof Map ? value.values() : Object.values(value)) grow(item);
  if (Array.isArray(value) && Object.isExtensible(value)) value.push(value.length);
}
