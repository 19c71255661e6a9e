/** Arrays in PostgreSQL's binary format. The driver would send bytes as text, at twice the size. */
import type { Kind, SqlValue } from "./columns.ts";
import { SQL_TYPES } from "./postgres-schema.ts";

const OIDS = { text: 25, bytea: 17, int8: 20 } as const;
/** Dimensions, whether there are nulls, the type of the elements, their number, the first index. */
const HEAD_BYTES = 20;
const NULL_LENGTH = -1;

/** Strings are written as UTF-8. */
export function binaryArray(kind: Kind, values: readonly SqlValue[]): Buffer {
  const lengths = values.map((value) => {
    if (value === null) return NULL_LENGTH;
    return typeof value === "number" ? 8 : Buffer.byteLength(value);
  });
  const bytes = Buffer.allocUnsafe(
    lengths.reduce((sum, each) => sum + 4 + Math.max(0, each), HEAD_BYTES),
  );
  let at = 0;
  for (const word of [1, Number(values.includes(null)), OIDS[SQL_TYPES[kind]], values.length, 1]) {
    at = bytes.writeInt32BE(word, at);
  }
  for (const [index, value] of values.entries()) {
    const length = lengths[index] as number;
    at = bytes.writeInt32BE(length, at);
    if (typeof value === "number") bytes.writeBigInt64BE(BigInt(value), at);
    else if (typeof value === "string") bytes.write(value, at);
    else if (value !== null) bytes.set(value, at);
    at += Math.max(0, length);
  }
  return bytes;
}
