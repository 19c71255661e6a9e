/** What the `store` commands share. They work on the store itself, and need no agent. */
import { resolve } from "node:path";
import { actorService, actorTypeOf } from "../core/actors/definition.ts";
import type { ActorId, MessageRow, PageQuery, Row } from "../core/actors/store/contract.ts";
import { decodeValue, UNDECODABLE } from "../core/actors/values.ts";
import { GrapevineError } from "../core/errors.ts";
import { type Copied, type Progress, pagesOf } from "../transport/actor-store/copy.ts";
import { defaultLocation, type OpenStore, openStore } from "../transport/actor-store/open.ts";
import { type Call, type Flag, pathFlag, usageError, valueFlag } from "./command.ts";
import { plainValue } from "./plain-value.ts";

const LIMIT_DEFAULT = 100;
const PROGRESS_INTERVAL_MS = 1_000;

export const STORE_FLAG: Flag = pathFlag(
  "store",
  "PATH|URL",
  "SQLite file or postgres:// URL of the store",
  { variable: "GRAPEVINE_STORE", fallback: "./actors.db" },
);

export const NAMESPACE_FLAG: Flag = valueFlag(
  "namespace",
  "NAMESPACE",
  "namespace of the actor type",
  { fallback: "default" },
);

export const LIMIT_FLAG: Flag = valueFlag("limit", "NUMBER", "most rows to show", {
  fallback: `${LIMIT_DEFAULT}`,
});

export function locationOf(call: Call, given = call.values.one("store")): string {
  const location = given ?? defaultLocation(call.terminal.env);
  return location === "" || location.includes("://")
    ? location
    : resolve(call.terminal.folder, location);
}

export function storeOf(call: Call): Promise<OpenStore> {
  return openStore(locationOf(call));
}

/** Reads TYPE or TYPE/KEY, in the namespace of the flag. */
export function selectionOf(call: Call, text: string | undefined): Partial<ActorId> {
  const namespace = call.values.one("namespace");
  if (text === undefined) {
    if (namespace !== undefined) throw usageError("--namespace needs an actor type");
    return {};
  }
  const slash = text.indexOf("/");
  const name = slash < 0 ? text : text.slice(0, slash);
  const type = actorTypeOf(actorService(namespace === undefined ? name : `${namespace}/${name}`));
  return slash < 0 ? { type } : { type, key: text.slice(slash + 1) };
}

export function actorOf(call: Call): ActorId {
  const [text] = call.positionals;
  const { type, key } = selectionOf(call, text);
  if (type !== undefined && key !== undefined) return { type, key };
  throw usageError(`"${text}" is not TYPE/KEY, such as cart/ada`);
}

export function wholeNumber(what: string, text: string): number {
  if (/^[1-9]\d{0,14}$/.test(text)) return Number(text);
  throw usageError(`${what} is a whole number from 1, not "${text}"`);
}

/** The matching rows, up to the flag's limit. Says on standard error if there are more. */
export async function readRows<Shape>(
  call: Call,
  store: OpenStore,
  query: Omit<PageQuery, "limit">,
  shapeOf: (row: Row) => Shape | undefined,
): Promise<Shape[]> {
  const limit = wholeNumber("--limit", call.values.one("limit") ?? `${LIMIT_DEFAULT}`);
  const shapes: Shape[] = [];
  for await (const rows of pagesOf(store, query)) {
    for (const shape of rows.map(shapeOf)) if (shape !== undefined) shapes.push(shape);
    if (shapes.length <= limit) continue;
    call.terminal.err(`only the first ${limit} ${query.table} are shown; raise --limit\n`);
    break;
  }
  return shapes.slice(0, limit);
}

/** A stored value as JSON. Kinds that JSON lacks become lists or strings. */
export function jsonOf(bytes: Uint8Array): unknown {
  const value = decodeValue(bytes);
  if (value === UNDECODABLE) throw new GrapevineError("store_damaged", "a value cannot be decoded");
  return JSON.parse(JSON.stringify(value, plainValue) ?? "null");
}

export function messageShape(row: Row) {
  const { id, type, key, name, method, args, everyMs, sentAtMs, dueAtMs, tries, error } =
    row as MessageRow;
  const timeOf = (ms: number) => new Date(ms).toISOString();
  const dueAt = dueAtMs === null ? null : timeOf(dueAtMs || sentAtMs);
  const sentAt = timeOf(sentAtMs);
  return {
    id,
    type,
    key,
    reminder: name,
    method,
    args: jsonOf(args),
    everyMs,
    sentAt,
    dueAt,
    parked: dueAt === null,
    tries,
    error,
  };
}

export function progressOf({ terminal }: Call): Progress {
  let shownAt = performance.now();
  return (table, rows) => {
    if (performance.now() - shownAt < PROGRESS_INTERVAL_MS) return;
    shownAt = performance.now();
    terminal.err(`copied ${rows} ${table}\n`);
  };
}

export function describeCopy({ rows }: Copied): string {
  return Object.entries(rows)
    .map(([table, count]) => `${table}: ${count}`)
    .join(", ");
}
