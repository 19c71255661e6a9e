/** One table in one namespace. After the first load, only differences are sent. */
import { randomInt } from "node:crypto";
import { within } from "./namespaces.ts";
import { runNftables } from "./nftables.ts";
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
    if (changes === undefined || (changes !== "" && this.#attempt(changes) === undefined)) {
      this.#run(wholeTable(table, this.#stamp));
    }
    this.#loaded = table;
  }

  /** Returns whether it was there. */
  remove(): boolean {
    this.#loaded = undefined;
    const isThere = this.#run("list tables inet").includes(`inet ${this.#name}\n`);
    if (isThere) this.#run(removal(this.#name));
    return isThere;
  }

  #isPresent(): boolean {
    const listed = this.#attempt(`list set inet ${this.#name} stamp`);
    return listed?.includes(this.#stamp.toString(16)) === true;
  }

  /** Undefined if the commands fail. */
  #attempt(commands: string): string | undefined {
    try {
      return this.#run(commands);
    } catch {
      return undefined;
    }
  }

  #run(commands: string): string {
    return within(this.#namespace, () => runNftables(commands));
  }
}
