/**
 * The stored policies, which decide the format of the database. Both change in one transaction, so
 * that no crash leaves protection in a format that an agent which ignores it would open.
 */
import type { StoredPolicy } from "./contract.ts";
import type { Change } from "./database.ts";
import type { Writer } from "./writer.ts";

export interface PolicyFormats {
  /** The newest format that this version reads. */
  readonly max: number;
  /** The format that these policies need. */
  of(policies: readonly Uint8Array[]): number;
}

export interface PolicyChange {
  readonly hash: string;
  /** Undefined deletes it. */
  readonly bytes: Uint8Array | undefined;
}

export class PolicyTable {
  readonly #writer: Writer;
  readonly #formats: PolicyFormats;
  /** What is on disk. */
  #stored: ReadonlyMap<string, Uint8Array>;
  #lastWrite: Promise<unknown> = Promise.resolve();

  constructor(stored: readonly StoredPolicy[], writer: Writer, formats: PolicyFormats) {
    this.#stored = new Map(stored.map(({ hash, bytes }) => [hash, bytes]));
    this.#writer = writer;
    this.#formats = formats;
  }

  get policies(): StoredPolicy[] {
    return [...this.#stored].map(([hash, bytes]) => ({ hash, bytes }));
  }

  get format(): number {
    return this.#formats.of([...this.#stored.values()]);
  }

  /** Writes all changes or none. It waits for earlier calls, whose success decides the format. */
  write(changes: readonly PolicyChange[], isDurable: boolean): Promise<void> {
    const written = this.#lastWrite.then(() => this.#write(changes, isDurable));
    this.#lastWrite = written.catch(() => {});
    return written;
  }

  async settled(): Promise<void> {
    await this.#lastWrite;
  }

  async #write(changes: readonly PolicyChange[], isDurable: boolean): Promise<void> {
    const next = new Map(this.#stored);
    for (const { hash, bytes } of changes) {
      if (bytes === undefined) next.delete(hash);
      else next.set(hash, bytes);
    }
    const format = formatChange(this.#formats.of([...next.values()]));
    await this.#writer.write([...changes.map(rowChange), format], isDurable);
    this.#stored = next;
  }
}

export function formatChange(format: number): Change {
  return { query: `PRAGMA user_version = ${format}`, values: [] };
}

function rowChange({ hash, bytes }: PolicyChange): Change {
  return bytes === undefined
    ? { query: "DELETE FROM policies WHERE hash = ?", values: [hash] }
    : { query: "INSERT OR REPLACE INTO policies VALUES (?, ?)", values: [hash, bytes] };
}
