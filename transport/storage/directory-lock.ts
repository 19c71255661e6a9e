/**
 * A lock file that the operating system releases when its process ends, however it ends. The lock
 * is an exclusive SQLite transaction, which uses byte-range locks and also works between threads of
 * a process. A second file has the holder's pid, for error messages only. No other code may open
 * the lock file, because closing any handle would release the lock.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { orUndefined } from "../../core/errors.ts";

const SQLITE_BUSY = 5;
/** Prevents garbage collection of the handles, which would release their locks. */
const held = new Set<DatabaseSync>();

export interface HeldLock {
  release(): void;
}

/** Undefined if the lock is held. Throws file system errors. */
export function tryLock(path: string): HeldLock | undefined {
  const database = new DatabaseSync(path, { timeout: 0 });
  try {
    // Without a journal file, a crash leaves nothing to repair.
    database.exec("PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE");
  } catch (error) {
    database.close();
    if ((error as { errcode?: number }).errcode === SQLITE_BUSY) return undefined;
    throw error;
  }
  writeHolder(path);
  held.add(database);
  return {
    release() {
      if (!held.delete(database)) return;
      rmSync(holderPath(path), { force: true });
      database.close();
    },
  };
}

/** The pid of the holder, if known. */
export function lockHolder(path: string): number | undefined {
  const pid = Number(orUndefined(() => readFileSync(holderPath(path), "utf8")));
  return Number.isSafeInteger(pid) && pid > 0 ? pid : undefined;
}

function holderPath(path: string): string {
  return `${path}.pid`;
}

function writeHolder(path: string): void {
  try {
    writeFileSync(holderPath(path), `${process.pid}\n`, { mode: 0o600 });
  } catch {
    // The lock works without it; only error messages are less precise.
  }
}
