/**
 * A folder of small files in the data directory, each replaced as a whole. They are written in the
 * background, so a slow or full disk delays nobody; reads see what is still waiting to be written.
 */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { mkdir, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { orUndefined } from "../../core/errors.ts";

export interface FolderEntry {
  readonly name: string;
  /** Unix milliseconds. */
  readonly writtenAt: number;
}

export class FileFolder {
  readonly #path: string;
  readonly #onError: (error: Error) => void;
  readonly #temporarySuffix: string;
  /** Null deletes the file. What fails stays here, and is tried again with the next change. */
  readonly #waiting = new Map<string, Uint8Array | null>();
  #writing: Promise<boolean> | undefined;

  /** Processes that write the same files need different suffixes for their temporary files. */
  constructor(path: string, onError: (error: Error) => void, temporarySuffix = ".new") {
    this.#path = path;
    this.#onError = onError;
    this.#temporarySuffix = temporarySuffix;
  }

  /** The files on disk, the oldest first. */
  entries(): readonly FolderEntry[] {
    const entries = this.#orNothing(() =>
      readdirSync(this.#path)
        .filter((name) => !name.endsWith(this.#temporarySuffix))
        .flatMap((name) => {
          const file = statSync(join(this.#path, name), { throwIfNoEntry: false });
          return file?.isFile() === true ? [{ name, writtenAt: file.mtimeMs }] : [];
        }),
    );
    return (entries ?? []).sort((one, other) => one.writtenAt - other.writtenAt);
  }

  read(name: string): Uint8Array | undefined {
    if (this.#waiting.has(name)) return this.#waiting.get(name) ?? undefined;
    return this.#orNothing(() => new Uint8Array(readFileSync(join(this.#path, name))));
  }

  /** Undefined if the file is missing or damaged. */
  readJson(name: string): unknown {
    return orUndefined(() => JSON.parse(new TextDecoder().decode(this.read(name))));
  }

  write(name: string, bytes: Uint8Array): void {
    this.#waiting.set(name, bytes);
    void this.flush();
  }

  writeJson(name: string, value: unknown): void {
    this.write(name, new TextEncoder().encode(JSON.stringify(value)));
  }

  remove(name: string): void {
    this.#waiting.set(name, null);
    void this.flush();
  }

  /** Resolves with whether every change is on disk. */
  flush(): Promise<boolean> {
    if (this.#waiting.size === 0) return Promise.resolve(true);
    this.#writing ??= this.#writeAll();
    return this.#writing;
  }

  async #writeAll(): Promise<boolean> {
    try {
      await mkdir(this.#path, { recursive: true, mode: 0o700 });
      // A Map's iterator also visits what is added meanwhile.
      for (const [name, bytes] of this.#waiting) {
        await this.#writeOne(join(this.#path, name), bytes);
        const latest = this.#waiting.get(name) ?? null;
        this.#waiting.delete(name);
        if (latest !== bytes) this.#waiting.set(name, latest);
      }
      return true;
    } catch (error) {
      this.#onError(error as Error);
      return false;
    } finally {
      this.#writing = undefined;
    }
  }

  async #writeOne(path: string, bytes: Uint8Array | null): Promise<void> {
    if (bytes === null) return await rm(path, { force: true });
    const temporary = path + this.#temporarySuffix;
    await writeFile(temporary, bytes, { mode: 0o600, flush: true });
    await rename(temporary, path);
  }

  #orNothing<Result>(read: () => Result): Result | undefined {
    try {
      return read();
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") this.#onError(error as Error);
      return undefined;
    }
  }
}
