/** Runs operations on the same key sequentially, and those on different keys concurrently. */
export class Sequencer {
  /** The last pending operation on each key. */
  readonly #tails = new Map<string, Promise<unknown>>();

  async run<Result>(key: string, work: () => Promise<Result>): Promise<Result> {
    const earlier = this.#tails.get(key) ?? Promise.resolve();
    const mine = earlier.then(work, work);
    const settled = mine.catch(() => undefined);
    this.#tails.set(key, settled);
    try {
      return await mine;
    } finally {
      if (this.#tails.get(key) === settled) this.#tails.delete(key);
    }
  }

  /** Resolves once all pending operations have settled. */
  async whenIdle(): Promise<void> {
    await Promise.all([...this.#tails.values()]);
  }
}
