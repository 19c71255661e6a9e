/** Counts the successful calls that get no decision record, so that error rates have the right base. */
import type { ServiceKey } from "../types.ts";

/** Calls of further types are not counted until the counts have been taken. */
const TYPES_MAX = 2_000;

export class UnrecordedCalls {
  #counts = new Map<ServiceKey, number>();
  /** Consecutive calls are mostly of one type, which saves the lookup. */
  #type: ServiceKey | undefined;
  #calls = 0;

  add(type: ServiceKey): void {
    if (type !== this.#type) this.#changeTo(type);
    this.#calls += 1;
  }

  /** The calls since the last time, by type. */
  take(): ReadonlyMap<ServiceKey, number> {
    this.#changeTo(undefined);
    const counts = this.#counts;
    this.#counts = new Map();
    return counts;
  }

  #changeTo(next: ServiceKey | undefined): void {
    const type = this.#type;
    if (type !== undefined && (this.#counts.size < TYPES_MAX || this.#counts.has(type))) {
      this.#counts.set(type, (this.#counts.get(type) ?? 0) + this.#calls);
    }
    this.#type = next;
    this.#calls = 0;
  }
}
