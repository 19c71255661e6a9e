/** A collection: entries that are read from the store on demand, and changed with the turn's commit. */
import { GrapevineError } from "../../errors.ts";
import type { Done, Entry, EntryRange } from "../store/contract.ts";
import { decodeCopy, UNDECODABLE } from "../values.ts";
import type { Collection, ListOptions } from "./api.ts";
import { checkFields, checkName, checkText, encodeItem, invalid } from "./arguments.ts";
import { ENTRY_KEY_BYTES_MAX, LIST_ENTRIES_MAX } from "./limits.ts";
import type { Transaction } from "./transaction.ts";

export interface EntryReader {
  defer<Value>(): PromiseWithResolvers<Value>;
  readEntries(range: EntryRange, done: Done<Entry[]>): void;
}

type Bounds = Pick<EntryRange, "from" | "to" | "limit" | "reverse">;

const LIST_ENTRIES_DEFAULT = 100;
/** No UTF-8 contains this byte, so it follows every key. */
const BEYOND = 0xff;

export function createCollection<Value>(
  name: string,
  transaction: Transaction,
  reader: EntryReader,
): Collection<Value> {
  const collection = checkName("the name of a collection", name);
  const write = (what: string, key: string, value: Uint8Array | null) => {
    transaction.checkOpen(what);
    const id = idOf(key);
    transaction.addOwn({ kind: "entry", collection, id, value }, id.length + (value?.length ?? 0));
  };
  const read = <Result>(bounds: () => Bounds, result: (found: [string, Value][]) => Result) => {
    const { promise, resolve, reject } = reader.defer<Result>();
    try {
      transaction.checkOpen(`a read of the collection ${collection}`);
      const range = { ...transaction.actor, collection, ...bounds() };
      readRange(range, transaction, reader, (found) => {
        const pairs = found instanceof GrapevineError ? found : decodeEntries(range, found);
        if (pairs instanceof GrapevineError) reject(pairs);
        else resolve(result(pairs as [string, Value][]));
      });
    } catch (thrown) {
      reject(thrown);
    }
    return promise;
  };
  return {
    get: (key) =>
      read(
        () => ({ from: idOf(key), to: idOf(key, 0), limit: 1, reverse: false }),
        ([found]) => found?.[1],
      ),
    list: (options = {}) =>
      read(
        () => boundsOf(options),
        (found) => found,
      ),
    set: (key, value) => write("set()", key, encodeItem(`the value for ${collection}`, value)),
    delete: (key) => write("delete()", key, null),
  };
}

function idOf(key: string, ...suffix: readonly number[]): Uint8Array {
  const text = Buffer.from(checkText("a key in a collection", key, ENTRY_KEY_BYTES_MAX));
  const id = new Uint8Array(text.length + suffix.length);
  id.set(text);
  id.set(suffix, text.length);
  return id;
}

function boundsOf(options: ListOptions): Bounds {
  checkFields("list()", options, ["prefix", "after", "limit", "reverse"]);
  const { prefix = "", after, limit = LIST_ENTRIES_DEFAULT, reverse = false } = options;
  if (!Number.isInteger(limit) || limit < 1 || limit > LIST_ENTRIES_MAX) {
    throw invalid(`the limit of list() is a whole number from 1 to ${LIST_ENTRIES_MAX}`);
  }
  let [from, to] = [idOf(prefix), idOf(prefix, BEYOND)];
  if (after !== undefined) {
    if (reverse && Buffer.compare(idOf(after), to) < 0) to = idOf(after);
    if (!reverse && Buffer.compare(idOf(after), from) >= 0) from = idOf(after, 0);
  }
  return { from, to, limit, reverse };
}

/** Reads the stored entries, and applies the changes that are not committed yet. */
function readRange(
  range: EntryRange,
  transaction: Transaction,
  reader: EntryReader,
  done: Done<Entry[]>,
): void {
  const { collection, from, to, limit, reverse } = range;
  const changes = new Map<string, { id: Uint8Array; value: Uint8Array | null }>();
  let isErased = false;
  for (const effect of transaction.effects) {
    if (effect.kind === "erase") {
      isErased = true;
      changes.clear();
    } else if (effect.kind === "entry" && effect.collection === collection) {
      const isInside = Buffer.compare(effect.id, from) >= 0 && Buffer.compare(effect.id, to) < 0;
      if (isInside) changes.set(textOf(effect.id), effect);
    }
  }
  const merge: Done<Entry[]> = (stored) => {
    if (stored instanceof GrapevineError) return done(stored);
    const entries = stored.filter(({ id }) => !changes.has(textOf(id)));
    for (const { id, value } of changes.values()) if (value !== null) entries.push({ id, value });
    entries.sort((one, other) => Buffer.compare(one.id, other.id) * (reverse ? -1 : 1));
    done(entries.slice(0, limit));
  };
  if (isErased) merge([]);
  // Each change may hide a stored entry.
  else reader.readEntries({ ...range, limit: limit + changes.size }, merge);
}

function decodeEntries({ type, key, collection }: EntryRange, entries: readonly Entry[]) {
  const pairs = entries.map(({ id, value }) => [textOf(id), decodeCopy(value)] as const);
  const damaged = pairs.find(([, value]) => value === UNDECODABLE);
  if (damaged === undefined) return pairs;
  const what = `the entry ${damaged[0]} in the collection ${collection} of ${type}/${key}`;
  return new GrapevineError("store_damaged", `${what} cannot be decoded`);
}

function textOf(id: Uint8Array): string {
  return Buffer.from(id.buffer, id.byteOffset, id.length).toString();
}
