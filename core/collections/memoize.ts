/** Caches results for strings that recur in requests, such as host names. */

const STRINGS_MAX = 1_000;
/** Clients choose these strings; long ones would only take up memory. */
const CHARACTERS_MAX = 255;

/** `of` must be a pure function, and what it returns immutable. */
export function memoize<Result>(of: (text: string) => Result): (text: string) => Result {
  const known = new Map<string, Result>();
  let lastText: string | undefined;
  let lastResult: Result | undefined;
  return (text) => {
    // Requests come in runs for the same service, and a comparison costs less than a lookup.
    if (text === lastText) return lastResult as Result;
    const result = known.get(text);
    if (result !== undefined) {
      lastText = text;
      lastResult = result;
      return result;
    }
    const found = of(text);
    if (text.length > CHARACTERS_MAX || found === undefined) return found;
    if (known.size >= STRINGS_MAX) known.clear();
    known.set(text, found);
    return found;
  };
}
