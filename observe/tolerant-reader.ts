/**
 * Reads what agents of other versions wrote, so that a rolling upgrade hides nothing: unknown fields are
 * ignored, and one that is missing or unreadable gets a default. Only a row that lacks what identifies it
 * is dropped.
 */
import { isRecord, isText, isWhole } from "../core/trust/fields.ts";

const TEXT_MAX = 4_096;

/** Undefined if the value is missing or unreadable. */
export type Reader<Value> = (value: unknown) => Value | undefined;

/** The type of the rows that a reader yields. */
export type RowOf<Read extends Reader<object>> = Readonly<NonNullable<ReturnType<Read>>>;

/** A reader for each field. */
export type Shape<Row extends object> = {
  readonly [Name in keyof Row]-?: Reader<Row[Name]>;
};

export function text(value: unknown): string | undefined {
  return isText(value, TEXT_MAX) ? value : undefined;
}

/** For a union of words: newer agents may know further ones, which are shown as they are. */
export const word = text as Reader<never>;

export function number(value: unknown): number | undefined {
  return typeof value === "number" && Number.isFinite(value) ? value : undefined;
}

/** Whole and not negative. */
export function count(value: unknown): number | undefined {
  return isWhole(value, Number.MAX_SAFE_INTEGER) ? value : undefined;
}

export function oneOf<Value extends string>(...values: readonly Value[]): Reader<Value> {
  return (given) => values.find((value) => value === given);
}

export function or<Value>(read: Reader<Value>, otherwise: Value): Reader<Value> {
  return (value) => read(value) ?? otherwise;
}

export function orNull<Value>(read: Reader<Value>): Reader<Value | null> {
  return or<Value | null>(read, null);
}

/** Leaves out unreadable items, and those beyond the maximum. */
export function listOf<Item>(read: Reader<Item>, itemsMax: number): Reader<readonly Item[]> {
  return (value) => {
    if (!Array.isArray(value)) return undefined;
    const items = (value as readonly unknown[]).slice(0, itemsMax).map(read);
    return items.filter((item) => item !== undefined) as Item[];
  };
}

export function mapOf<Item>(
  read: Reader<Item>,
  itemsMax: number,
): Reader<Readonly<Record<string, Item>>> {
  return (value) => {
    if (!isRecord(value)) return undefined;
    const items = Object.entries(value).slice(0, itemsMax);
    const known = items.flatMap(([key, item]) => {
      const found = text(key) === undefined ? undefined : read(item);
      return found === undefined ? [] : [[key, found] as const];
    });
    return Object.fromEntries(known);
  };
}

/** Undefined if a field without a default is missing. */
export function row<Row extends object>(shape: Shape<Row>): Reader<Row> {
  const fields = Object.entries(shape) as [string, Reader<unknown>][];
  return (value) => {
    if (!isRecord(value)) return undefined;
    const found: Record<string, unknown> = {};
    for (const [name, read] of fields) {
      const field = read(value[name]);
      if (field === undefined) return undefined;
      found[name] = field;
    }
    return found as Row;
  };
}
