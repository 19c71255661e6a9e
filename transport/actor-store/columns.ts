/**
 * How the rows of the contract map to SQL. Text that users choose is stored as bytes: PostgreSQL's
 * text refuses NUL, and one such key would fail the commits of all other actors.
 */
import {
  type PageQuery,
  PRIMARY_KEYS,
  type Row,
  type Rows,
  type TableName,
} from "../../core/actors/store/contract.ts";

/** "name": a string, stored as UTF-8 bytes. "payload": an encoded value. */
export type Kind = "text" | "name" | "number" | "bytes" | "payload";

const ACTOR = { type: "text", key: "name" } as const;

const COLUMNS: { readonly [Table in TableName]: Record<keyof Rows[Table], Kind> } = {
  actors: { ...ACTOR, token: "number", version: "number", state: "payload", expiresAtMs: "number" },
  entries: { ...ACTOR, collection: "name", id: "bytes", value: "payload" },
  messages: {
    ...ACTOR,
    id: "number",
    nonce: "number",
    name: "name",
    method: "name",
    args: "payload",
    everyMs: "number",
    sentAtMs: "number",
    dueAtMs: "number",
    tries: "number",
    error: "name",
  },
  receipts: {
    ...ACTOR,
    id: "name",
    fingerprint: "bytes",
    result: "payload",
    expiresAtMs: "number",
  },
};

export const TABLES = Object.keys(COLUMNS) as readonly TableName[];

export type SqlValue = string | number | Uint8Array | null;
export type SqlRow = Readonly<Record<string, unknown>>;

export interface Column {
  readonly field: string;
  readonly column: string;
  readonly kind: Kind;
}

const LISTS = new Map(
  TABLES.map((table) => [
    table,
    Object.entries(COLUMNS[table]).map(([field, kind]) => ({
      field,
      column: columnOf(field),
      kind,
    })),
  ]),
);

export function columnsOf(table: TableName): readonly Column[] {
  return LISTS.get(table) ?? [];
}

function columnOf(field: string): string {
  return field.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

export function toSql(kind: Kind, value: unknown): SqlValue {
  return kind === "name" && value !== null ? Buffer.from(value as string) : (value as SqlValue);
}

export function fromSql(kind: Kind, value: unknown): SqlValue {
  if (value === null || value === undefined) return null;
  if (kind === "number") return Number(value);
  return kind === "name" ? Buffer.from(value as Uint8Array).toString() : (value as SqlValue);
}

export function readRow(table: TableName, row: SqlRow, read = fromSql): Row {
  const fields = columnsOf(table).map(({ field, column, kind }) => [
    field,
    read(kind, row[column]),
  ]);
  return Object.fromEntries(fields) as Row;
}

/** `prefix` precedes the table's name, and `mark` the number of each parameter. */
export function pageSql(query: PageQuery, prefix: string, mark: "$" | "?") {
  const { table, type, key, isParked, after, limit } = query;
  const kinds: Readonly<Record<string, Kind>> = COLUMNS[table];
  const values: SqlValue[] = [];
  const bind = (field: string, value: unknown) =>
    `${mark}${values.push(toSql(kinds[field] ?? "number", value))}`;
  const order: readonly string[] = PRIMARY_KEYS[table];
  const conditions = ["true"];
  if (type !== undefined) conditions.push(`type = ${bind("type", type)}`);
  if (key !== undefined) conditions.push(`key = ${bind("key", key)}`);
  if (isParked === true) conditions.push("due_at_ms IS NULL");
  if (after !== undefined) {
    const last = order.map((field) => bind(field, Reflect.get(after, field)));
    conditions.push(`(${order.join(", ")}) > (${last.join(", ")})`);
  }
  const text = `SELECT * FROM ${prefix}${table} WHERE ${conditions.join(" AND ")}
    ORDER BY ${order.join(", ")} LIMIT ${bind("limit", limit)}`;
  return { text, values };
}
