/** Streams that have ended recently, to distinguish late frames from invalid ones. */

const RESET_MAX = 512;
/** These only determine the code of an error, so it does no harm if one displaces another. */
const CLOSED_SLOTS = 32;

export class EndedStreams {
  /** The oldest is first. */
  readonly #reset = new Set<number>();
  readonly #closed = new Array<number>(CLOSED_SLOTS).fill(0);

  /** This side has reset the stream. The peer may send more until it learns of that. */
  addReset(id: number): void {
    this.#reset.add(id);
    if (this.#reset.size <= RESET_MAX) return;
    const [oldest = 0] = this.#reset;
    this.#reset.delete(oldest);
  }

  /** The peer knows that the stream has ended. */
  addClosed(id: number): void {
    if (this.#reset.size > 0) this.#reset.delete(id);
    this.#closed[(id >> 1) % CLOSED_SLOTS] = id;
  }

  isReset(id: number): boolean {
    return this.#reset.has(id);
  }

  isClosed(id: number): boolean {
    return this.#closed[(id >> 1) % CLOSED_SLOTS] === id;
  }
}
