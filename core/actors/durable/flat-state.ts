/**
 * A note of a state whose fields hold no objects, as those of most counters do. Comparing with it
 * is much cheaper than encoding or normalizing the state.
 */
import { isPlainObject } from "../values.ts";
import type { Fields } from "./facade.ts";

export class FlatState {
  readonly #fields: Fields;
  readonly #names: readonly string[];
  readonly #values: unknown[];

  private constructor(fields: Fields) {
    this.#fields = fields;
    this.#names = Object.keys(fields);
    this.#values = Object.values(fields);
  }

  /** The state must be normalized. Returns undefined unless it is flat. */
  static of(state: unknown): FlatState | undefined {
    return isPlainObject(state) && Object.values(state).every(isPrimitive)
      ? new FlatState(state)
      : undefined;
  }

  /** Whether the state is as noted. */
  matches(state: unknown): boolean {
    if (!this.#hasSameNames(state)) return false;
    return this.#names.every((name, at) => Object.is(this.#fields[name], this.#values[at]));
  }

  /** Notes new values. Returns false, and must be dropped, if the state may need normalizing. */
  follow(state: unknown): boolean {
    if (!this.#hasSameNames(state)) return false;
    return this.#names.every((name, at) => {
      this.#values[at] = this.#fields[name];
      return isPrimitive(this.#values[at]);
    });
  }

  #hasSameNames(state: unknown): boolean {
    if (state !== this.#fields || !Object.isExtensible(state)) return false;
    let at = 0;
    for (const name in this.#fields) if (name !== this.#names[at++]) return false;
    return at === this.#names.length;
  }
}

function isPrimitive(value: unknown): boolean {
  return typeof value !== "object" || value === null;
}
