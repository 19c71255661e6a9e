/** Small files that both agents of a node share. Each can be rebuilt, so one that cannot be read counts as absent. */
import { readFileSync } from "node:fs";
import { rename, writeFile } from "node:fs/promises";
import { join } from "node:path";

const VERSION = 1;
/** Changes come in bursts. */
const WRITE_DELAY_MS = 500;

export class NodeFiles {
  readonly #folder: string;
  readonly #slot: number;
  readonly #waiting = new Map<string, unknown>();
  #writing: Promise<void> = Promise.resolve();
  #timer: NodeJS.Timeout | undefined;
  #problem = "";

  constructor(folder: string, slot: number) {
    this.#folder = folder;
    this.#slot = slot;
  }

  /** Why the last write has failed; "" if it has not. */
  get problem(): string {
    return this.#problem;
  }

  read(name: string): unknown {
    try {
      const { version, content } = JSON.parse(readFileSync(this.#path(name), "utf8"));
      return version === VERSION ? content : undefined;
    } catch {
      return undefined;
    }
  }

  write(name: string, content: unknown): void {
    this.#waiting.set(name, content);
    this.#timer ??= setTimeout(() => void this.flush(), WRITE_DELAY_MS);
  }

  flush(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#writing = this.#writing.then(() => this.#writeWaiting());
    return this.#writing;
  }

  async #writeWaiting(): Promise<void> {
    try {
      for (const [name, content] of [...this.#waiting]) {
        const temporary = `${this.#path(name)}.${this.#slot}`;
        await writeFile(temporary, JSON.stringify({ version: VERSION, content }), { mode: 0o600 });
        await rename(temporary, this.#path(name));
        if (this.#waiting.get(name) === content) this.#waiting.delete(name);
      }
      this.#problem = "";
    } catch (error) {
      this.#problem = (error as Error).message;
    }
  }

  #path(name: string): string {
    return join(this.#folder, `${name}.json`);
  }
}
