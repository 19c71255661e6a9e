/** A queue that allocates nothing while it holds one item at a time, as most mailboxes do. */

/** The queue is compacted once it has this many empty slots at its front. */
const HOLES_MAX = 64;

export class Mailbox<Item> {
  #slots: (Item | undefined)[] = [undefined];
  #front = 1;

  get isEmpty(): boolean {
    return this.#front === this.#slots.length;
  }

  push(item: Item): void {
    if (this.isEmpty) this.unshift(item);
    else this.#slots.push(item);
  }

  unshift(item: Item): void {
    if (this.#front === 0) this.#slots.unshift(item);
    else {
      this.#front -= 1;
      this.#slots[this.#front] = item;
    }
  }

  shift(): Item | undefined {
    if (this.isEmpty) return undefined;
    const item = this.#slots[this.#front];
    this.#slots[this.#front] = undefined;
    this.#front += 1;
    if (this.#front > 1 && this.isEmpty) {
      this.#slots = [undefined];
      this.#front = 1;
    } else if (this.#front >= HOLES_MAX && this.#front * 2 >= this.#slots.length) {
      this.#slots = this.#slots.slice(this.#front);
      this.#front = 0;
    }
    return item;
  }
}
