/**
 * Data that only speeds up the next start: known members, their documents, and policies. It is written
 * once per second, in one transaction. Of each row, only the latest value counts.
 */

const WRITE_BEHIND_MS = 1_000;
/** After a failed write: full disks usually stay full for a while. */
const RETRY_MS = 30_000;

interface Target<Change> {
  write(changes: readonly Change[], isDurable: boolean): Promise<unknown>;
}

export class WriteBehind<Change> {
  readonly #writer: Target<Change>;
  readonly #onFailure: (why: string) => void;
  /** The last change of each row that is not written. */
  #pending = new Map<string, Change>();
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(writer: Target<Change>, onFailure: (why: string) => void) {
    this.#writer = writer;
    this.#onFailure = onFailure;
  }

  /** Replaces an earlier change of the same row. */
  add(row: string, change: Change): void {
    this.#put(row, change);
    this.#writeLater(WRITE_BEHIND_MS);
  }

  /** What has failed is written later. */
  async #flush(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const pending = this.#pending;
    if (pending.size === 0) return;
    this.#pending = new Map();
    try {
      await this.#writer.write([...pending.values()], false);
    } catch (error) {
      this.#onFailure((error as Error).message);
      const newer = this.#pending;
      this.#pending = pending;
      for (const [row, change] of newer) this.#put(row, change);
      this.#writeLater(RETRY_MS);
    }
  }

  /** Writes what is left, without another attempt. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#flush();
  }

  #put(row: string, change: Change): void {
    // It must come after changes of several rows that were added in between.
    this.#pending.delete(row);
    this.#pending.set(row, change);
  }

  #writeLater(delayMs: number): void {
    if (this.#timer !== undefined || this.#isClosed) return;
    this.#timer = setTimeout(() => void this.#flush(), delayMs).unref();
  }
}
