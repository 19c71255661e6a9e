/**
 * Stores the virtual addresses of names, because a program that has cached one must not reach another server there
 * after the agent restarts.
 */
import { readFileSync } from "node:fs";
import { rename, writeFile } from "node:fs/promises";

const FORMAT_VERSION = 1;

type Entries = [name: string, address: string][];

/** Its failures are only warnings. */
export class AddressFile {
  readonly #path: string;
  readonly #warn: (text: string) => void;

  constructor(path: string, warn: (text: string) => void) {
    this.#path = path;
    this.#warn = warn;
  }

  read(): Entries {
    try {
      const { version, addresses } = JSON.parse(readFileSync(this.#path, "utf8"));
      if (version !== FORMAT_VERSION) throw new Error(`${this.#path} has format ${version}`);
      return (addresses as unknown[][]).map(([name, address]) => [String(name), String(address)]);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") this.#report(error);
      return [];
    }
  }

  /** Calls must not overlap. */
  async write(addresses: Entries): Promise<void> {
    const text = JSON.stringify({ version: FORMAT_VERSION, addresses });
    try {
      await writeFile(`${this.#path}.new`, text, { mode: 0o600 });
      await rename(`${this.#path}.new`, this.#path);
    } catch (error) {
      this.#report(error);
    }
  }

  #report(error: unknown): void {
    this.#warn(`names may get other addresses after a restart: ${(error as Error).message}`);
  }
}
