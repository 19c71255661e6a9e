/** Saves work on large inputs that are immutable, and mostly the same as last time. */

/** Calls `compute` only if an argument is another object than last time. Arguments must be immutable. */
export function reusing<Given extends readonly unknown[], Result>(
  compute: (...given: Given) => Result,
): (...given: Given) => Result {
  let last: { readonly given: Given; readonly result: Result } | undefined;
  return (...given) => {
    if (last === undefined || !haveSameItems(last.given, given)) {
      last = { given, result: compute(...given) };
    }
    return last.result;
  };
}

export function haveSameItems<Item>(
  one: readonly Item[],
  other: readonly Item[],
  isSame: (one: Item, other: Item) => boolean = Object.is,
): boolean {
  return one.length === other.length && one.every((item, at) => isSame(item, other[at] as Item));
}
