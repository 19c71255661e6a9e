/** One table in one namespace. After the first load, only differences are sent. */
import { randomInt } from "node:crypto";
import { orUndefined } from "../../core/errors.ts";
import { LibraryCrash } from "./foreign-sets.ts";
import { within } from "./namespaces.ts";
import { canRun, NftablesSession, runNftables } from "./nftables.ts";
import { deleteTable, listTables } from "./nftables-netlink.ts";
import { type Table, tableChanges, wholeTable } from "./rules.ts";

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
      this.#replace(wholeTable(table, this.#stamp));
    }
    this.#loaded = table;
  }

  /** Returns whether it was there. */
  remove(): boolean {
    this.#loaded = undefined;
    return within(this.#namespace, () => deleteTable(this.#name));
  }

  /** Whoever has loaded it. */
  exists(): boolean {
    return within(this.#namespace, listTables).includes(`inet ${this.#name}`);
  }

  /** The ports in one of its sets, as the system has it; none if it cannot be read. */
  readPorts(set: string): number[] {
    try {
      const listed = this.#run(`list set inet ${this.#name} ${set}`);
      const [, elements = ""] = /elements = \{([^}]*)\}/.exec(listed) ?? [];
      return elements.match(/\d+/g)?.map(Number) ?? [];
    } catch {
      return [];
    }
  }

  #replace(commands: string): void {
    try {
      this.#run(commands);
    } catch (error) {
      // A newer nft has written this very table, for example when it restored a saved ruleset.
      if (!(error instanceof LibraryCrash) || !this.#canLoadAfresh(commands)) throw error;
      this.remove();
      this.#run(commands);
    }
  }

  /** Unless the table itself is at fault, it must stay: it may guard ports. */
  #canLoadAfresh(commands: string): boolean {
    const elsewhere = commands.replaceAll(`inet ${this.#name}`, "inet grapevine_trial");
    return within(this.#namespace, () => canRun(elsewhere));
  }

  #isPresent(): boolean {
    return (
      orUndefined(() =>
        this.#run(`list set inet ${this.#name} stamp`).includes(this.#stamp.toString(16)),
      ) ?? false
    );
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
