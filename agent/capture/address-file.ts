/**
 * Stores the virtual addresses of names, because a program that has cached one must not reach another server there
 * after the agent restarts.
 */
import { FileFolder } from "../../transport/storage/file-folder.ts";

const FORMAT_VERSION = 1;

type Entries = [name: string, address: string][];

/** Its failures are only warnings. */
export class AddressFile {
  readonly #folder: FileFolder;
  readonly #name: string;
  readonly #warn: (reason: string) => void;

  constructor(dataDir: string, name: string, warn: (text: string) => void) {
    this.#name = name;
    this.#warn = (reason) => warn(`names may get other addresses after a restart: ${reason}`);
    this.#folder = new FileFolder(dataDir, ({ message }) => this.#warn(message));
  }

  read(): Entries {
    const bytes = this.#folder.read(this.#name);
    if (bytes === undefined) return [];
    try {
      const { version, addresses } = JSON.parse(new TextDecoder().decode(bytes));
      if (version !== FORMAT_VERSION) throw new Error(`it has format ${version}`);
      return (addresses as unknown[][]).map(([name, address]) => [String(name), String(address)]);
    } catch (error) {
      this.#warn(`cannot read ${this.#name}: ${(error as Error).message}`);
      return [];
    }
  }

  /** Resolves once these addresses, or later ones, are on disk, or the write has failed. */
  async write(addresses: Entries): Promise<void> {
    this.#folder.writeJson(this.#name, { version: FORMAT_VERSION, addresses });
    await this.#folder.flush();
  }
}
