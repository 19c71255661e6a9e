/** One table in one namespace. After the first load, only differences are sent. */
import { randomInt } from "node:crypto";
import { within } from "./namespaces.ts";
import { NftablesSession, runNftables } from "./nftables.ts";
import { removal, type Table, tableChanges, wholeTable } from "./rules.ts";

export class LoadedTable {
  readonly #namespace: number;
  readonly #name: string;
  readonly #stamp = randomInt(2 ** 28, 2 ** 32);
  #loaded: Table | undefined;

  constructor(namespace: number, name: string) {
    this.#namespace = namespace;
    this.#name = name;
  }

  /** With `verify`, it is loaded anew if another program has removed or replaced it. */
  load(table: Table, verify: boolean): void {
    const known = verify && !this.#isPresent() ? undefined : this.#loaded;
    const changes = known && tableChanges(known, table, this.#stamp);
    this.#loaded = undefined;
    if (changes === undefined || (changes !== "" && !this.#change(changes))) {
      this.#run(wholeTable(table, this.#stamp));
    }
    this.#loaded = table;
  }

  /** Returns whether it was there. */
  remove(): boolean {
    this.#loaded = undefined;
    try {
      // Listing the tables of a node would read all chains of kube-proxy.
      this.#run(`list set inet ${this.#name} stamp`);
    } catch (error) {
      if ((error as Error).message.includes("No such file or directory")) return false;
      throw error;
    }
    this.#run(removal(this.#name));
    return true;
  }

  #isPresent(): boolean {
    try {
      return this.#run(`list set inet ${this.#name} stamp`).includes(this.#stamp.toString(16));
    } catch {
      return false;
    }
  }

  /** False if the commands fail. */
  #change(commands: string): boolean {
    return within(this.#namespace, () => {
      const session = new NftablesSession();
      try {
        session.run(commands);
        return true;
      } catch {
        return false;
      } finally {
        session.closeSoon();
      }
    });
  }

  #run(commands: string): string {
    return within(this.#namespace, () => runNftables(commands));
  }
}
