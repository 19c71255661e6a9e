/** An agent's data directory: accessible only to its owner, and used by one agent at a time. */
import { accessSync, chmodSync, constants, existsSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { GrapevineError, messageOf } from "../../core/errors.ts";
import { type HeldLock, lockHolder, tryLock } from "./directory-lock.ts";
import { checkFolder, makeFolder } from "./make-folder.ts";

const LOCK_FILE = "agent.lock";
const REMEDY = "choose another directory with --data-dir, or change its owner or mode";

/**
 * Creates the directory (mode 0700) if necessary and locks it. Throws `data_dir_invalid` or
 * `data_dir_in_use`.
 */
export function lockDataDir(dir: string): HeldLock {
  const path = resolve(dir);
  try {
    makeFolder(path, 0o700);
    accessSync(path, constants.R_OK | constants.W_OK | constants.X_OK);
  } catch (cause) {
    throw unusable(path, cause);
  }
  restrict(path);
  return lockOf(path);
}

/** Throws the errors of lockDataDir, but neither creates nor locks the directory. */
export function checkDataDir(dir: string): void {
  const path = resolve(dir);
  try {
    checkFolder(path);
  } catch (cause) {
    throw unusable(path, cause);
  }
  if (existsSync(join(path, LOCK_FILE))) lockOf(path).release();
}

/** The pid of the agent that uses the directory, if known. */
export function dataDirHolder(dir: string): number | undefined {
  return lockHolder(join(resolve(dir), LOCK_FILE));
}

function lockOf(path: string): HeldLock {
  const file = join(path, LOCK_FILE);
  let lock: HeldLock | undefined;
  try {
    lock = tryLock(file);
  } catch (cause) {
    throw unusable(path, cause);
  }
  if (lock === undefined) {
    const pid = lockHolder(file);
    throw new GrapevineError(
      "data_dir_in_use",
      `data directory ${path} is in use by another agent (pid ${pid ?? "unknown"}); stop it, or ` +
        "choose another directory with --data-dir",
    );
  }
  return lock;
}

export function unusable(path: string, cause: unknown): GrapevineError {
  return new GrapevineError(
    "data_dir_invalid",
    `cannot use the data directory ${path}: ${messageOf(cause)}; ${REMEDY}`,
    { cause },
  );
}

/** Protects keys and registrations from other users. */
function restrict(path: string): void {
  try {
    if ((statSync(path).mode & 0o077) !== 0) chmodSync(path, 0o700);
  } catch {
    // The directory belongs to another user.
  }
}
