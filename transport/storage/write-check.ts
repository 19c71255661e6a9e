/**
 * Tests periodically whether the state can be written, so that a full or hanging disk is noticed before data is lost.
 * While all is well it mostly writes a plain file, because writing the database would keep that thread running.
 */
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Writer } from "./writer.ts";

const FILE = "write-check";
/** A page of the database. */
const FILE_BYTES = 4_096;
const QUERY = "INSERT INTO facts VALUES ('written', 1) ON CONFLICT DO UPDATE SET value = value + 1";
/** A disk that takes longer for a write is reported as a fault. */
const WRITE_MS_MAX = 10_000;
/** Some faults affect only the database. */
const CHECKS_PER_QUERY = 60;

export class WriteCheck {
  readonly #file: string;
  readonly #writer: Writer;
  readonly #timer: NodeJS.Timeout;
  #running: { readonly since: number; readonly done: Promise<void> } | undefined;
  #checks = 0;
  #isSuspect = false;
  #failure: string | undefined;

  constructor(dir: string, writer: Writer, intervalMs: number) {
    this.#file = join(dir, FILE);
    this.#writer = writer;
    this.#timer = setInterval(() => {
      this.#running ??= { since: performance.now(), done: this.#check() };
    }, intervalMs).unref();
  }

  get fault(): string | undefined {
    const ownMs = this.#running === undefined ? 0 : performance.now() - this.#running.since;
    const delayMs = Math.max(ownMs, this.#writer.delayMs);
    if (delayMs < WRITE_MS_MAX) return this.#failure;
    return `a write has been waiting for the disk for ${Math.round(delayMs / 1_000)} s`;
  }

  /** A write has failed: the database itself is tested until it works again. */
  suspect(): void {
    this.#isSuspect = true;
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await this.#running?.done;
  }

  async #check(): Promise<void> {
    this.#checks += 1;
    const isDue = this.#isSuspect || this.#checks % CHECKS_PER_QUERY === 0;
    try {
      if (isDue || !(await this.#canWriteFile())) {
        await this.#writer.write([{ query: QUERY, values: [] }], false);
        this.#isSuspect = false;
      }
      this.#failure = undefined;
    } catch (error) {
      this.#isSuspect = true;
      this.#failure = (error as Error).message;
    }
    this.#running = undefined;
  }

  async #canWriteFile(): Promise<boolean> {
    try {
      await writeFile(this.#file, new Uint8Array(FILE_BYTES), { mode: 0o600 });
      await rm(this.#file);
      return true;
    } catch {
      return false;
    }
  }
}
