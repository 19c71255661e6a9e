/** Enough for the swings of a busy thread; whatever a burst leaves beyond this is garbage. */
const POOLED_MAX = 512;

/**
 * Objects of finished requests, kept for the next ones. Giving one back is optional, and only safe if
 * nothing refers to it any more: unusual requests leave theirs to the garbage collector.
 */
export class ObjectPool<Item extends object> {
  readonly #items: (Item | undefined)[] = [];
  /** Tracked separately, because an array releases its memory when its length drops to zero. */
  #count = 0;

  /** The one that was given back last, which is most likely still in the processor's cache. */
  take(): Item | undefined {
    if (this.#count === 0) return undefined;
    this.#count -= 1;
    const item = this.#items[this.#count];
    this.#items[this.#count] = undefined;
    return item;
  }

  give(item: Item): void {
    if (this.#count === POOLED_MAX) return;
    this.#items[this.#count] = item;
    this.#count += 1;
  }
}
