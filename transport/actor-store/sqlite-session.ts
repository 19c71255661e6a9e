/** One connection to an SQLite store, driven by messages that can cross threads. */
import type { Operation } from "../../core/actors/store/contract.ts";
import type { GrapevineError } from "../../core/errors.ts";
import type { NewStore } from "./contract.ts";
import { createFile, explain, openFile, type StoreFile } from "./sqlite-file.ts";
import { SqliteTables } from "./sqlite-tables.ts";

export type Request =
  | readonly ["open", NewStore | undefined]
  | readonly ["freeze" | "verify" | "close", null]
  | readonly [Operation, unknown];

export type Answer =
  | { readonly output: unknown }
  | { readonly error: Pick<GrapevineError, "short" | "message" | "saved" | "retryable"> };

export class SqliteSession {
  readonly #path: string;
  #file: StoreFile | undefined;
  #tables: SqliteTables | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  answer(request: Request): Answer {
    try {
      return { output: this.#perform(request) };
    } catch (thrown) {
      const { short, message, saved, retryable } = explain(this.#path, thrown);
      return { error: { short, message, saved, retryable } };
    }
  }

  #perform([name, input]: Request): unknown {
    if (name === "close") return this.#file?.close();
    if (name === "verify") return this.#tables?.verify();
    if (name === "freeze") return this.#tables?.freeze();
    if (name !== "open") return this.#tables?.perform(name, input as never);
    if (input !== undefined) createFile(this.#path, input);
    this.#file = openFile(this.#path);
    this.#tables = new SqliteTables(this.#path, this.#file);
    return { id: this.#file.id, place: this.#file.place };
  }
}
