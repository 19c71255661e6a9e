/**
 * Notices commits that have vanished. SQLite takes a damaged log for one that a crash has cut short, and
 * silently opens the file as it was before. So the store counts its commits, and repeats the count in
 * FILE-commits. That file is written after each commit and never synced: it may lag, but is never ahead.
 */
import * as fs from "node:fs";
import type { DatabaseSync, StatementSync } from "node:sqlite";
import { crc32 } from "node:zlib";
import { GrapevineError } from "../../core/errors.ts";

const TABLE = "CREATE TABLE IF NOT EXISTS commits (count INTEGER NOT NULL) STRICT";
const COUNT = `INSERT INTO commits (rowid, count) VALUES (1, 1)
  ON CONFLICT DO UPDATE SET count = count + 1 RETURNING count`;
/** The version of the format, the store's id, the count, and the CRC-32 of these. */
const LINE = /^(1 (\S+) (\d{16})) ([0-9a-f]{8})\n/;

export class Witness {
  readonly #path: string;
  readonly #database: DatabaseSync;
  readonly #id: string;
  #counter: StatementSync | undefined;
  #descriptor: number | undefined;

  /** `path` has no symbolic links, like the one that SQLite names its log after. */
  constructor(path: string, database: DatabaseSync, id: string) {
    this.#path = path;
    this.#database = database;
    this.#id = id;
  }

  /** Throws store_damaged if the store holds fewer commits than it has acknowledged. */
  check(): void {
    // In this order, the commits of other processes can only add to the second number.
    const lost = this.#acknowledged() - this.#held();
    if (lost <= 0) return;
    const path = this.#path;
    const what = `${path} has lost its last ${lost === 1 ? "commit" : `${lost} commits`}`;
    const why = `its log ${path}-wal is damaged or gone, or an older copy has taken its place`;
    const remedy = `put the right files back, or remove ${path}-commits to accept the loss`;
    throw new GrapevineError("store_damaged", `${what}: ${why}; ${remedy}${this.#keepLog()}`);
  }

  /** Counts the open transaction. The result is for `committed`. */
  count(): number {
    if (this.#counter === undefined) this.#database.exec(TABLE);
    return Number((this.#counter ?? this.#database.prepare(COUNT)).get()?.["count"]);
  }

  committed(count: number): void {
    // Only now is the table sure to stay.
    this.#counter ??= this.#database.prepare(COUNT);
    const text = `1 ${this.#id} ${String(count).padStart(16, "0")}`;
    try {
      this.#descriptor ??= this.#open();
      fs.writeSync(this.#descriptor, `${text} ${checksumOf(text)}\n`, 0);
    } catch {
      // The commit is on the disk, so it must not be reported as failed. The next one tries again.
    }
  }

  /** Call this after closing the database. The last process to close it leaves a single file. */
  close(): void {
    if (this.#descriptor !== undefined) fs.closeSync(this.#descriptor);
    this.#descriptor = undefined;
    if (!fs.existsSync(`${this.#path}-wal`)) fs.rmSync(`${this.#path}-commits`, { force: true });
  }

  #acknowledged(): number {
    let text: string;
    try {
      text = fs.readFileSync(`${this.#path}-commits`, "latin1");
    } catch (thrown) {
      if ((thrown as { code?: string }).code === "ENOENT") return 0;
      throw thrown;
    }
    const [, checked = "", id, count, checksum] = LINE.exec(text) ?? [];
    return id === this.#id && checksum === checksumOf(checked) ? Number(count) : 0;
  }

  #held(): number {
    const row = (sql: string) => this.#database.prepare(sql).get();
    if (row("SELECT 1 FROM sqlite_schema WHERE name = 'commits'") === undefined) return 0;
    return Number(row("SELECT count FROM commits")?.["count"] ?? 0);
  }

  /** Closing the database removes the log, in which an expert might still find the commits. */
  #keepLog(): string {
    const [log, kept] = [`${this.#path}-wal`, `${this.#path}-wal.damaged`];
    if (fs.statSync(log, { throwIfNoEntry: false })?.size) fs.copyFileSync(log, kept);
    return fs.existsSync(kept) ? `. The log is kept as ${kept}` : "";
  }

  /** Whoever may use the store may use this file, also if root has created it. */
  #open(): number {
    const { mode, uid, gid } = fs.statSync(this.#path);
    const flags = fs.constants.O_WRONLY | fs.constants.O_CREAT | fs.constants.O_NOFOLLOW;
    const descriptor = fs.openSync(`${this.#path}-commits`, flags, mode);
    const made = fs.fstatSync(descriptor);
    if (made.uid === process.geteuid?.()) fs.fchmodSync(descriptor, mode & 0o777);
    if (process.geteuid?.() === 0) fs.fchownSync(descriptor, uid, gid);
    return descriptor;
  }
}

function checksumOf(text: string): string {
  return crc32(text).toString(16).padStart(8, "0");
}
