/**
 * Reads /proc in the thread pool, so that requests do not wait for it. Each such read costs a turn of
 * the event loop, though, and a scan needs hundreds: a starved agent would need a minute for it. So a
 * read that was slow is followed by blocking ones, for a part of the time that it took.
 */
import { read, readdirSync, readlinkSync, readSync } from "node:fs";
import { readdir, readlink } from "node:fs/promises";
import { promisify } from "node:util";

const readLater = promisify(read);
const SLOW_MS = 20;
const BLOCKING_SHARE = 0.25;
const BLOCKING_MS_MAX = 100;

export class ProcReader {
  readonly #now: () => number;
  #blocksUntil = Number.NEGATIVE_INFINITY;

  constructor(now: () => number) {
    this.#now = now;
  }

  /** Returns the number of bytes; 0 at the end of the file. */
  read(file: number, into: Buffer): Promise<number> {
    return this.#either(
      async () => (await readLater(file, into, 0, into.length, null)).bytesRead,
      () => readSync(file, into),
    );
  }

  list(folder: string): Promise<string[]> {
    return this.#either(
      () => readdir(folder),
      () => readdirSync(folder),
    );
  }

  readLink(path: string): Promise<string> {
    return this.#either(
      () => readlink(path),
      () => readlinkSync(path),
    );
  }

  async #either<Result>(inPool: () => Promise<Result>, blocking: () => Result): Promise<Result> {
    const startedAt = this.#now();
    if (startedAt < this.#blocksUntil) return blocking();
    const result = await inPool();
    const now = this.#now();
    const tookMs = now - startedAt;
    if (tookMs >= SLOW_MS) {
      this.#blocksUntil = now + Math.min(BLOCKING_MS_MAX, BLOCKING_SHARE * tookMs);
    }
    return result;
  }
}
