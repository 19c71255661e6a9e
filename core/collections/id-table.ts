/**
 * Values by numbers that are used for a moment, such as the streams of a link. When a Map that changes
 * constantly is compacted, V8 leaves the old table behind, with all its values and a reference to the next
 * one. Once such a table has outlived the young generation, so does all that ever was in its successors: tens
 * of megabytes of finished requests per second, and pauses of 30 ms.
 */

const SLOTS_MIN = 16;
/** An empty table does not keep more than this after a burst. */
const SLOTS_KEPT = 1024;
/** 2^32 divided by the golden ratio: its multiples spread evenly, whatever the distance between ids. */
const SPREAD = 0x9e37_79b1;

export class IdTable<Value extends object> {
  #ids = new Int32Array(SLOTS_MIN);
  #values: (Value | undefined)[] = emptySlots(SLOTS_MIN);
  #size = 0;
  /** Leaves as many bits of a hash as the number of a slot has. */
  #shift = 32 - Math.log2(SLOTS_MIN);

  get size(): number {
    return this.#size;
  }

  get(id: number): Value | undefined {
    return this.#values[this.#slotOf(id)];
  }

  set(id: number, value: Value): void {
    let slot = this.#slotOf(id);
    if (this.#values[slot] === undefined) {
      if (2 * this.#size >= this.#values.length) {
        this.#resize(2 * this.#values.length, this.#filled());
        slot = this.#slotOf(id);
      }
      this.#size += 1;
    }
    this.#ids[slot] = id;
    this.#values[slot] = value;
  }

  /** Returns false if there was no such id. */
  delete(id: number): boolean {
    const [ids, values] = [this.#ids, this.#values];
    const mask = values.length - 1;
    let free = this.#slotOf(id);
    if (values[free] === undefined) return false;
    // Values behind a free slot would not be found, so those that belong there or before it move up.
    for (let at = (free + 1) & mask; values[at] !== undefined; at = (at + 1) & mask) {
      const detour = (at - this.#homeOf(ids[at] as number)) & mask;
      if (detour < ((at - free) & mask)) continue;
      ids[free] = ids[at] as number;
      values[free] = values[at];
      free = at;
    }
    values[free] = undefined;
    this.#size -= 1;
    if (this.#size === 0 && values.length > SLOTS_KEPT) this.clear();
    return true;
  }

  clear(): void {
    this.#size = 0;
    this.#resize(SLOTS_MIN, []);
  }

  /** In no particular order. The table must not change meanwhile. */
  each(visit: (value: Value) => void): void {
    for (const value of this.#values) if (value !== undefined) visit(value);
  }

  /** In ascending order of their ids. */
  list(): Value[] {
    return this.#filled()
      .sort(([one], [other]) => (one >>> 0) - (other >>> 0))
      .map(([, value]) => value);
  }

  #homeOf(id: number): number {
    return Math.imul(id, SPREAD) >>> this.#shift;
  }

  /** The slot of the id, or the free one where it would be. */
  #slotOf(id: number): number {
    const [ids, values] = [this.#ids, this.#values];
    const mask = values.length - 1;
    let slot = this.#homeOf(id);
    while (values[slot] !== undefined && ids[slot] !== (id | 0)) slot = (slot + 1) & mask;
    return slot;
  }

  #filled(): [number, Value][] {
    return this.#values.flatMap((value, slot) =>
      value === undefined ? [] : [[this.#ids[slot] as number, value]],
    );
  }

  #resize(slots: number, filled: readonly [number, Value][]): void {
    this.#ids = new Int32Array(slots);
    this.#values = emptySlots(slots);
    this.#shift = 32 - Math.log2(slots);
    for (const [id, value] of filled) {
      const slot = this.#slotOf(id);
      this.#ids[slot] = id;
      this.#values[slot] = value;
    }
  }
}

function emptySlots(count: number): undefined[] {
  return new Array<undefined>(count).fill(undefined);
}
