/** A replacer for JSON.stringify: the kinds of actors' values that JSON lacks become lists or strings. */
export function plainValue(_name: string, value: unknown): unknown {
  if (typeof value === "bigint") return value.toString();
  if (value instanceof Map || value instanceof Set) return [...value];
  if (value instanceof Error) return { name: value.name, message: value.message };
  if (value instanceof ArrayBuffer) return [...new Uint8Array(value)];
  return ArrayBuffer.isView(value) && Symbol.iterator in value ? [...(value as Uint8Array)] : value;
}
