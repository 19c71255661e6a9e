/**
 * Opens and checks the state database. SQLite in WAL mode survives crashes, but not external
 * damage. A damaged database is moved aside and replaced by an empty one: services can register
 * again, and everything else comes from the mesh.
 */
import { chmodSync, existsSync, renameSync, statSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { GrapevineError, messageOf } from "../../core/errors.ts";

/** How long a write waits for another process, such as a backup. */
export const BUSY_TIMEOUT_MS = 2_000;

/** Later formats have the same tables; they only keep out agents that would ignore a policy. */
export const FIRST_FORMAT = 1;
const SCHEMA = `
  CREATE TABLE facts (key TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID;
  CREATE TABLE registrations (
    namespace TEXT NOT NULL, name TEXT NOT NULL, id TEXT NOT NULL, document TEXT NOT NULL,
    PRIMARY KEY (namespace, name, id)
  ) WITHOUT ROWID;
  CREATE TABLE forwards (key TEXT PRIMARY KEY, document TEXT NOT NULL) WITHOUT ROWID;
  CREATE TABLE peers (
    id TEXT PRIMARY KEY, bind TEXT NOT NULL, last_seen INTEGER NOT NULL
  ) WITHOUT ROWID;
  CREATE TABLE documents (owner TEXT PRIMARY KEY, bytes BLOB NOT NULL);
`;
/** Added later; older versions do not look at it. */
const POLICIES = "CREATE TABLE IF NOT EXISTS policies (hash TEXT PRIMARY KEY, bytes BLOB NOT NULL)";
const WITHOUT_EARLIER =
  "the agent starts without its previous registrations and forwards: register the services again";
/** SQLite's error codes for a damaged file or one that is not a database. */
const SQLITE_CORRUPT = 11;
const SQLITE_NOTADB = 26;

export interface Change {
  readonly query: string;
  readonly values: readonly (string | number | Uint8Array)[];
}

export interface OpenedDatabase {
  readonly database: DatabaseSync;
  /** Set if a damaged database was replaced. */
  readonly warning: string | undefined;
}

/** Throws `data_dir_invalid` if the database is from a newer version, or SQLite's error. */
export function openDatabase(path: string, formatMax = FIRST_FORMAT): OpenedDatabase {
  // SQLite treats an empty file as a new database, but here it is a truncated one.
  const isCutOff = existsSync(path) && statSync(path).size === 0;
  try {
    const warning = isCutOff ? `${path} was empty; ${WITHOUT_EARLIER}` : undefined;
    return { database: openChecked(path, formatMax), warning };
  } catch (error) {
    if (!isCorruption(error)) throw error;
    const aside = setAside(path);
    const why = messageOf(error).replaceAll(/\s+/g, " ");
    return {
      database: openChecked(path, formatMax),
      warning: `${path} was damaged (${why}) and has been moved to ${aside}; ${WITHOUT_EARLIER}`,
    };
  }
}

/** Executes all changes or none. Returns the number of changed rows; if `isDurable`, they are on disk. */
export function change(
  database: DatabaseSync,
  changes: readonly Change[],
  isDurable: boolean,
): number {
  // On macOS, only fullfsync makes the drive write its cache.
  const synchronous = isDurable ? "FULL" : "NORMAL";
  database.exec(`PRAGMA fullfsync = ON; PRAGMA synchronous = ${synchronous}; BEGIN IMMEDIATE`);
  try {
    let rows = 0;
    for (const { query, values } of changes) {
      rows += Number(database.prepare(query).run(...values).changes);
    }
    database.exec("COMMIT");
    return rows;
  } catch (error) {
    if (database.isTransaction) database.exec("ROLLBACK");
    throw error;
  }
}

export function formatOf(database: DatabaseSync): number {
  return Number(database.prepare("PRAGMA user_version").get()?.["user_version"]);
}

export function isCorruption(error: unknown): boolean {
  const code = (error as { errcode?: number }).errcode;
  // The low byte of extended codes is the primary code.
  return code !== undefined && [SQLITE_CORRUPT, SQLITE_NOTADB].includes(code & 0xff);
}

function openChecked(path: string, formatMax: number): DatabaseSync {
  const database = new DatabaseSync(path, { timeout: BUSY_TIMEOUT_MS });
  try {
    database.exec("PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;");
    const check = database.prepare("PRAGMA quick_check(1)").get() as { quick_check: string };
    if (check.quick_check !== "ok") throw corruption(check.quick_check);
    chmodSync(path, 0o600);
    migrate(database, path, formatMax);
    database.exec(POLICIES);
    return database;
  } catch (error) {
    database.close();
    throw error;
  }
}

function migrate(database: DatabaseSync, path: string, formatMax: number): void {
  const version = formatOf(database);
  if (version > formatMax) {
    throw new GrapevineError(
      "data_dir_invalid",
      `${path} was written by a newer version of Grapevine (format ${version}, supported ` +
        `${formatMax}). It may hold policies that this version would ignore: start the newer ` +
        "version and delete those that its log names, or use another --data-dir",
    );
  }
  if (version >= FIRST_FORMAT) return;
  database.exec(`BEGIN; ${SCHEMA} PRAGMA user_version = ${FIRST_FORMAT}; COMMIT;`);
}

function setAside(path: string): string {
  const stamp = new Date().toISOString().replaceAll(/[:.]/g, "-");
  const aside = `${path}.corrupt-${stamp}`;
  for (const suffix of ["", "-wal", "-shm"]) {
    if (existsSync(path + suffix)) renameSync(path + suffix, aside + suffix);
  }
  return aside;
}

function corruption(detail: string): Error {
  return Object.assign(new Error(detail), { errcode: SQLITE_CORRUPT });
}
