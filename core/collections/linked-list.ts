/** Short-lived values in the order of their arrival. A Set would keep them in memory: see id-table.ts. */

export class ListEntry<Value> {
  readonly value: Value;
  previous: ListEntry<Value> = this;
  next: ListEntry<Value> = this;

  constructor(value: Value) {
    this.value = value;
  }

  /** Has no effect the second time. */
  remove(): void {
    this.previous.next = this.next;
    this.next.previous = this.previous;
    this.previous = this.next = this;
  }
}

export class LinkedList<Value> {
  /** Closes the ring of entries. Its value is never read. */
  readonly #end = new ListEntry(undefined as Value);

  add(value: Value): ListEntry<Value> {
    const entry = new ListEntry(value);
    entry.previous = this.#end.previous;
    entry.next = this.#end;
    entry.previous.next = entry;
    this.#end.previous = entry;
    return entry;
  }

  /** Returns the oldest match. The list must not change meanwhile. */
  find(matches: (value: Value) => boolean): Value | undefined {
    for (let entry = this.#end.next; entry !== this.#end; entry = entry.next) {
      if (matches(entry.value)) return entry.value;
    }
    return undefined;
  }

  list(): Value[] {
    const values: Value[] = [];
    for (let entry = this.#end.next; entry !== this.#end; entry = entry.next)
      values.push(entry.value);
    return values;
  }
}
