/** Creates and opens the SQLite file of a store, and explains its errors. */
import { createHash, randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { hostname } from "node:os";
import { dirname } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { STORE_FORMAT } from "../../core/actors/store/contract.ts";
import { GrapevineError } from "../../core/errors.ts";
import { damaged, missing, type NewStore, tooNew } from "./contract.ts";
import { Witness } from "./sqlite-witness.ts";

/** Format 1. Each payload ends with its CRC-32, because SQLite does not notice changed bytes. */
const SCHEMA = `
CREATE TABLE store (
  id TEXT NOT NULL, format INTEGER NOT NULL, status TEXT NOT NULL, counterpart TEXT NOT NULL
) STRICT;
CREATE TABLE actors (
  type TEXT NOT NULL, key BLOB NOT NULL, token INTEGER NOT NULL, version INTEGER NOT NULL,
  expires_at_ms INTEGER, state BLOB, PRIMARY KEY (type, key)
) STRICT;
CREATE INDEX actors_expiry ON actors (expires_at_ms) WHERE expires_at_ms IS NOT NULL;
CREATE TABLE entries (
  type TEXT NOT NULL, key BLOB NOT NULL, collection BLOB NOT NULL, id BLOB NOT NULL,
  value BLOB NOT NULL, PRIMARY KEY (type, key, collection, id)
) STRICT;
CREATE TABLE messages (
  id INTEGER PRIMARY KEY AUTOINCREMENT, nonce INTEGER NOT NULL, type TEXT NOT NULL, key BLOB NOT NULL,
  name BLOB, method BLOB NOT NULL, every_ms INTEGER, sent_at_ms INTEGER NOT NULL, due_at_ms INTEGER,
  wake_at_ms INTEGER, tries INTEGER NOT NULL, error BLOB, args BLOB NOT NULL
) STRICT;
CREATE INDEX messages_inbox ON messages (type, key, due_at_ms);
CREATE INDEX messages_wake ON messages (type, wake_at_ms);
CREATE UNIQUE INDEX messages_reminder ON messages (type, key, name) WHERE name IS NOT NULL;
CREATE TABLE receipts (
  type TEXT NOT NULL, key BLOB NOT NULL, id BLOB NOT NULL, fingerprint BLOB NOT NULL,
  expires_at_ms INTEGER NOT NULL, result BLOB NOT NULL, PRIMARY KEY (type, key, id)
) STRICT;
CREATE INDEX receipts_expiry ON receipts (expires_at_ms);`;

/** On macOS, only fullfsync makes the drive write its cache. */
const DURABLE = "PRAGMA synchronous = FULL; PRAGMA fullfsync = ON";
const BUSY_TIMEOUT_MS = 2_000;

const CODES = { error: 1, busy: 5, locked: 6, io: 10, corrupt: 11, full: 13, notDatabase: 26 };
const IO_SHARED_MEMORY_SIZE = 4874;

export interface StoreFile {
  readonly database: DatabaseSync;
  readonly id: string;
  readonly place: string;
  /** Throws if the file has been removed or replaced: SQLite would go on writing to the old one. */
  checkPresent(): void;
  readonly witness: Witness;
  close(): void;
}

/** Returns false if the file exists. Nobody ever sees a file that is half made. */
export function createFile(path: string, { id, status, counterpart }: NewStore): boolean {
  const hasLog = fs.existsSync(`${path}-wal`);
  if (fs.existsSync(path)) return false;
  if (hasLog) {
    const what = `${path} is gone, but its log ${path}-wal is still there`;
    throw new GrapevineError("store_damaged", `${what}; restore the file, or remove the log too`);
  }
  const draft = `${path}.${randomBytes(4).toString("hex")}.new`;
  try {
    fs.writeFileSync(draft, "", { mode: 0o600, flag: "wx" });
    const database = new DatabaseSync(draft);
    try {
      database.exec(`${DURABLE}; BEGIN; ${SCHEMA}`);
      database
        .prepare("INSERT INTO store VALUES (?, ?, ?, ?)")
        .run(id, STORE_FORMAT, status, counterpart);
      database.exec("COMMIT; PRAGMA journal_mode = WAL");
    } finally {
      database.close();
    }
    fs.linkSync(draft, path);
    const folder = fs.openSync(dirname(path), "r");
    fs.fsyncSync(folder);
    fs.closeSync(folder);
    return true;
  } catch (thrown) {
    if ((thrown as { code?: string }).code === "EEXIST") return false;
    throw explain(path, thrown);
  } finally {
    fs.rmSync(draft, { force: true });
  }
}

export function openFile(path: string): StoreFile {
  // SQLite would create an empty database in place of a missing one.
  const inode = inodeOf(path);
  if (inode === undefined) throw missing(path, "the file does not exist");
  checkLog(path);
  let database: DatabaseSync | undefined;
  try {
    database = new DatabaseSync(path, { timeout: BUSY_TIMEOUT_MS });
    const id = readId(database, path);
    database.exec(`PRAGMA journal_mode = WAL; ${DURABLE}`);
    const witness = new Witness(fs.realpathSync(path), database, id);
    witness.check();
    const place = createHash("sha256").update(`${machine()} ${inode}`).digest("hex");
    const checkPresent = () => {
      if (inodeOf(path) === inode) return;
      throw missing(path, "the file was removed or replaced while this process had it open");
    };
    const close = () => {
      database?.close();
      witness.close();
    };
    return { database, id, place, checkPresent, witness, close };
  } catch (thrown) {
    database?.close();
    throw explain(path, thrown);
  }
}

/** SQLite creates the log before its index and removes it afterwards, and would not miss it. */
function checkLog(path: string): void {
  const isLost = () => fs.existsSync(`${path}-shm`) && !fs.existsSync(`${path}-wal`);
  // Twice, because another process may close the file between the two looks.
  if (!isLost() || !isLost()) return;
  const what = `${path}-wal, which holds the latest commits of ${path}, is gone`;
  const remedy = `put it back, or remove ${path}-shm and ${path}-commits to go on without them`;
  throw new GrapevineError("store_damaged", `${what}; ${remedy}`);
}

function readId(database: DatabaseSync, path: string): string {
  if (fs.statSync(path).size === 0) throw damaged(path, "the file is empty");
  if (database.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'store'").get() === undefined) {
    throw missing(path, "the file is a database of something else");
  }
  const { id, format } = database.prepare("SELECT * FROM store").get() ?? {};
  if (typeof format === "number" && format > STORE_FORMAT) throw tooNew(path, format);
  if (typeof id !== "string" || format !== STORE_FORMAT) throw damaged(path, "it has no id");
  return id;
}

function inodeOf(path: string): string | undefined {
  const stats = fs.statSync(path, { bigint: true, throwIfNoEntry: false });
  return stats && `${stats.dev} ${stats.ino}`;
}

/** Containers that share a file also share the kernel, while clones of a machine do not. */
function machine(): string {
  try {
    return fs.readFileSync("/proc/sys/kernel/random/boot_id", "utf8");
  } catch {
    return hostname();
  }
}

export function explain(path: string, thrown: unknown): GrapevineError {
  if (thrown instanceof GrapevineError) return thrown;
  const { errcode, code, message } = thrown as { errcode?: number; code?: string; message: string };
  // The low byte of an extended code is the primary code.
  const primary = (errcode ?? 0) & 0xff;
  if (primary === CODES.full || errcode === IO_SHARED_MEMORY_SIZE || code === "ENOSPC") {
    return new GrapevineError("store_full", `the disk of ${path} is full; free some space`);
  }
  if ([CODES.corrupt, CODES.notDatabase, CODES.error].includes(primary))
    return damaged(path, message);
  const isLocked = primary === CODES.busy || primary === CODES.locked;
  const why = isLocked ? "another process holds its lock" : message;
  return new GrapevineError("store_unavailable", `${path} cannot be used: ${why}`, {
    retryable: isLocked || primary === CODES.io,
    saved: primary === CODES.io ? "unknown" : "no",
  });
}
