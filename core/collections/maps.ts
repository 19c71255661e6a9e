/** The usual updates of a map. */

/** A Map or a WeakMap. */
interface Keyed<Key, Value> {
  get(key: Key): Value | undefined;
  set(key: Key, value: Value): unknown;
}

/** The value of `key`, which is created and stored if there is none. */
export function getOrCreate<Key, Value>(
  map: Keyed<Key, Value>,
  key: Key,
  create: () => NoInfer<Value>,
): Value {
  const known = map.get(key);
  if (known !== undefined) return known;
  const value = create();
  map.set(key, value);
  return value;
}

export function append<Key, Item>(lists: Keyed<Key, Item[]>, key: Key, item: NoInfer<Item>): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [item]);
  else list.push(item);
}

/** Deletes the entry that was inserted first, if there are more than `sizeMax`. */
export function evictOldest<Key>(map: Map<Key, unknown> | Set<Key>, sizeMax: number): void {
  if (map.size > sizeMax) map.delete(map.keys().next().value as Key);
}

/** Before an insertion: deletes the oldest entry if the map is full. */
export function makeRoom<Key>(map: Map<Key, unknown> | Set<Key>, sizeMax: number): void {
  evictOldest(map, sizeMax - 1);
}

/** The entries as an object, ordered by key. */
export function sortedRecord<Value>(map: ReadonlyMap<string, Value>): Record<string, Value> {
  return Object.fromEntries([...map].sort(([one], [other]) => (one < other ? -1 : 1)));
}
