/** The operations of a store on an SQLite file. They block, and so usually run in a thread. */

import type { StatementSync } from "node:sqlite";
import { crc32 } from "node:zlib";
import {
  ABSENT,
  type ActorId,
  BACKLOG_ROWS_MAX,
  type Commit,
  type EntryRange,
  INBOX_PAGE,
  type Input,
  type MessageRow,
  nameOf,
  notActive,
  notReceiving,
  type Operation,
  type Output,
  type PageQuery,
  REST_MS_MAX,
  RETENTION_MS,
  type StoreDescription,
  type StoreOperations,
  scheduleOf,
  type TableName,
} from "../../core/actors/store/contract.ts";
import {
  columnsOf,
  fromSql,
  type Kind,
  pageSql,
  readRow,
  type SqlRow,
  type SqlValue,
  TABLES,
  toSql,
} from "./columns.ts";
import { damaged } from "./contract.ts";
import { explain, type StoreFile } from "./sqlite-file.ts";
import { DAMAGE_NEAR, type KeyedTable } from "./sqlite-index-check.ts";

const CHECKSUM_BYTES = 4;
/** Reading a larger file whole would delay the start of a host by seconds. */
const VERIFIED_BYTES_MAX = 64 * 1024 * 1024;
const OF_ACTOR = "type = ? AND key = ?";
/** These take the lock before they read, so that they never have to start again. */
const WRITING: ReadonlySet<Operation> = new Set([
  "commit",
  "noteTries",
  "erase",
  "retry",
  "setStatus",
  "receive",
]);
const IN_ANY_STATUS: ReadonlySet<Operation> = new Set([
  "oldestDue",
  "describe",
  "setStatus",
  "page",
  "receive",
]);

export class SqliteTables implements StoreOperations {
  readonly #path: string;
  readonly #file: StoreFile;
  readonly #statements = new Map<string, StatementSync>();
  #isFrozen = false;

  constructor(path: string, file: StoreFile) {
    this.#path = path;
    this.#file = file;
  }

  /** Runs an operation as one transaction. Throws a GrapevineError. */
  perform<Name extends Operation>(name: Name, input: Input<Name>): Output<Name> {
    const { database, checkPresent, witness } = this.#file;
    try {
      checkPresent();
      if (!this.#isFrozen) this.#run(WRITING.has(name) ? "BEGIN IMMEDIATE" : "BEGIN");
      if (!IN_ANY_STATUS.has(name)) this.#checkActive();
      const output = (this as StoreOperations)[name](input as never) as Output<Name>;
      if (this.#isFrozen) return output;
      const count = WRITING.has(name) ? witness.count() : undefined;
      this.#run("COMMIT");
      if (count !== undefined) witness.committed(count);
      return output;
    } catch (thrown) {
      if (database.isTransaction && !this.#isFrozen) database.exec("ROLLBACK");
      throw explain(this.#path, thrown);
    }
  }

  freeze(): void {
    this.#run("BEGIN");
    this.#isFrozen = true;
    this.#checkIntegrity();
  }

  /** Checks the structure of the whole file, unless it is large. */
  verify(): void {
    const sql = "SELECT page_count * page_size AS bytes FROM pragma_page_count, pragma_page_size";
    if (Number(this.#get(sql)?.["bytes"]) <= VERIFIED_BYTES_MAX) this.#checkIntegrity();
  }

  load(actors: readonly ActorId[]) {
    return actors.map((actor) => {
      this.#checkIndex("actors", actor);
      const sql = `SELECT token, version, state FROM actors WHERE ${OF_ACTOR}`;
      const { token = ABSENT, version = 0, state = null } = this.#get(sql, ...idOf(actor)) ?? {};
      const checked = state === null ? null : this.#checked(state, actor);
      return { token: Number(token), version: Number(version), state: checked };
    });
  }

  tokens(actors: readonly ActorId[]) {
    const sql = `SELECT token FROM actors WHERE ${OF_ACTOR}`;
    return actors.map((actor) => Number(this.#get(sql, ...idOf(actor))?.["token"] ?? ABSENT));
  }

  receipts(wanted: Input<"receipts">) {
    const sql = `SELECT fingerprint, result FROM receipts WHERE ${OF_ACTOR} AND id = ?`;
    return wanted.map((each) => {
      this.#checkIndex("receipts", each, Buffer.from(each.id));
      const row = this.#get(sql, ...idOf(each), Buffer.from(each.id));
      if (row === undefined) return null;
      const fingerprint = row["fingerprint"] as Uint8Array;
      return { id: each.id, fingerprint, result: this.#checked(row["result"], each) };
    });
  }

  entries(ranges: readonly EntryRange[]) {
    return ranges.map((range) => {
      const { collection, from, to, limit, reverse } = range;
      const name = Buffer.from(collection);
      // The subquery reads the key from the row; the outer query has it from the index.
      const sql = `SELECT id, value, (type, key, collection, id) IS NOT (SELECT type, key, collection, id
          FROM entries AS stored WHERE stored.rowid = entries.rowid) AS differs
        FROM entries WHERE ${OF_ACTOR} AND collection = ?
        AND id >= ? AND id < ? ORDER BY id ${reverse ? "DESC" : "ASC"} LIMIT ?`;
      const rows = this.#all(sql, ...idOf(range), name, from, to, limit);
      if (rows.some(({ differs }) => differs === 1)) throw this.#badIndex(range);
      this.#checkIndex("entries", range, name, reverse ? to : from);
      const last = rows.at(-1)?.["id"] as Uint8Array | undefined;
      if (last !== undefined) this.#checkIndex("entries", range, name, last);
      return rows.map(({ id, value }) => ({
        id: id as Uint8Array,
        value: this.#checked(value, range),
      }));
    });
  }

  inboxes(actors: readonly ActorId[]) {
    const nowMs = Date.now();
    const sql = `SELECT * FROM messages WHERE ${OF_ACTOR} AND due_at_ms BETWEEN ? AND ?
      ORDER BY due_at_ms, id LIMIT ${INBOX_PAGE}`;
    return actors.map((actor) => {
      const rows = [
        ...this.#all(sql, ...idOf(actor), 0, 0),
        ...this.#all(sql, ...idOf(actor), 1, nowMs),
      ];
      return { nowMs, messages: rows.map((row) => this.#readRow("messages", row) as MessageRow) };
    });
  }

  reminders(wanted: Input<"reminders">) {
    const nowMs = Date.now();
    const sql = `SELECT * FROM messages WHERE ${OF_ACTOR} AND name = ?`;
    return wanted.map((each) => {
      const rows = this.#all(sql, ...idOf(each), Buffer.from(each.name));
      return { nowMs, messages: rows.map((row) => this.#readRow("messages", row) as MessageRow) };
    });
  }

  noteTries(notes: Input<"noteTries">) {
    const sql = `UPDATE messages SET tries = ?1, error = ?2, due_at_ms = ?3, wake_at_ms = max(wake_at_ms, ?3)
      WHERE id = ?4 AND type = ?5 AND key = ?6
      AND ((tries = ?7 AND error IS ?8) OR (tries = ?1 AND error = ?2))`;
    return notes.map((note) => {
      const next = [note.tries, Buffer.from(note.error), note.dueAtMs];
      const former = [note.formerTries, toSql("name", note.formerError)];
      return this.#run(sql, ...next, note.id, ...idOf(note), ...former) > 0;
    });
  }

  commit(commits: readonly Commit[]) {
    const nowMs = Date.now();
    return commits.map((commit) => {
      const actor = idOf(commit);
      const { previous, token, version, state } = commit;
      const row = [
        token,
        version,
        state ? null : nowMs + RETENTION_MS,
        state && withChecksum(state),
      ];
      const changes =
        previous === ABSENT
          ? this.#run(
              "INSERT INTO actors VALUES (?, ?, ?, ?, ?, ?) ON CONFLICT DO NOTHING",
              ...actor,
              ...row,
            )
          : this.#run(
              `UPDATE actors SET token = ?, version = ?, expires_at_ms = ?, state = ?
                WHERE ${OF_ACTOR} AND token = ?`,
              ...row,
              ...actor,
              previous,
            );
      if (changes === 0) return false;
      this.#commitEntries(commit, actor);
      this.#commitMessages(commit, actor, nowMs);
      for (const { id, fingerprint, result } of commit.receipts) {
        const receipt = [Buffer.from(id), fingerprint, nowMs + RETENTION_MS, withChecksum(result)];
        this.#run(
          "INSERT OR REPLACE INTO receipts VALUES (?, ?, ?, ?, ?, ?)",
          ...actor,
          ...receipt,
        );
      }
      return true;
    });
  }

  takeDue({ types, limit, restMs }: Input<"takeDue">) {
    const nowMs = Date.now();
    const due =
      "SELECT id FROM messages WHERE type = ? AND wake_at_ms <= ? ORDER BY wake_at_ms LIMIT ?";
    const busy = types.filter((type) => this.#get(due, type, nowMs, 1) !== undefined);
    if (busy.length > 0) this.#takeLock();
    const sql = `UPDATE messages SET wake_at_ms = ? WHERE id IN (${due}) RETURNING key`;
    const actors = busy.flatMap((type) =>
      this.#all(sql, nowMs + restMs, type, nowMs, limit).map(({ key }) => ({
        type,
        key: fromSql("name", key) as string,
      })),
    );
    return [...new Map(actors.map((actor) => [nameOf(actor), actor])).values()];
  }

  dueActors({ types, limit }: Input<"dueActors">) {
    const sql =
      "SELECT DISTINCT +key AS key FROM messages WHERE type = ? AND wake_at_ms <= ? LIMIT ?";
    return types.flatMap((type) =>
      this.#all(sql, type, Date.now(), limit).map(({ key }) => ({
        type,
        key: fromSql("name", key) as string,
      })),
    );
  }

  oldestDue(types: readonly string[]) {
    const nowMs = Date.now();
    const sql = `SELECT min(max(due_at_ms, sent_at_ms)) AS since FROM (
      SELECT due_at_ms, sent_at_ms FROM messages WHERE type = ? AND wake_at_ms <= ?
      ORDER BY wake_at_ms LIMIT ${BACKLOG_ROWS_MAX}) WHERE due_at_ms <= ?`;
    return types.map((type) => {
      const since = this.#get(sql, type, nowMs + REST_MS_MAX, nowMs)?.["since"] ?? nowMs;
      return Math.max(0, nowMs - Number(since));
    });
  }

  sweep(limit: number) {
    const nowMs = Date.now();
    let count = 0;
    for (const table of ["actors", "receipts"]) {
      const expired = `SELECT rowid FROM ${table} WHERE expires_at_ms <= ? LIMIT ?`;
      if (this.#get(expired, nowMs, 1) === undefined) continue;
      this.#takeLock();
      count += this.#run(`DELETE FROM ${table} WHERE rowid IN (${expired})`, nowMs, limit);
    }
    return count;
  }

  erase(actor: Input<"erase">) {
    // Otherwise the bytes would stay in free pages.
    this.#get("PRAGMA secure_delete = ON");
    for (const table of TABLES) this.#run(`DELETE FROM ${table} WHERE ${OF_ACTOR}`, ...idOf(actor));
    const sql = "INSERT INTO actors VALUES (?, ?, ?, 0, ?, NULL)";
    this.#run(sql, ...idOf(actor), actor.token, Date.now() + RETENTION_MS);
    return null;
  }

  retry(id: number | null) {
    const sql = "UPDATE messages SET due_at_ms = ?1, wake_at_ms = ?1, tries = 0 WHERE";
    return id === null
      ? this.#run(`${sql} due_at_ms IS NULL`, Date.now())
      : this.#run(`${sql} id = ?2 AND tries > 0`, Date.now(), id);
  }

  describe() {
    return { ...this.#get("SELECT * FROM store") } as unknown as StoreDescription;
  }

  setStatus({ from, to, counterpart }: Input<"setStatus">) {
    const sql = "UPDATE store SET status = ?, counterpart = ? WHERE status = ?";
    return this.#run(sql, to, counterpart, from) > 0;
  }

  page(query: PageQuery) {
    const { text, values } = pageSql(query, "", "?");
    return this.#all(text, ...values).map((row) => this.#readRow(query.table, row));
  }

  receive({ table, rows }: Input<"receive">) {
    if (this.describe().status !== "receiving") throw notReceiving(this.#path);
    if (rows === null) this.#run(`DELETE FROM ${table}`);
    const wake = { field: "dueAtMs", column: "wake_at_ms", kind: "number" } as const;
    const columns = [...columnsOf(table), ...(table === "messages" ? [wake] : [])];
    const sql = `INSERT INTO ${table} (${columns.map(({ column }) => column).join(", ")})
      VALUES (${columns.map(() => "?").join(", ")})`;
    for (const row of rows ?? []) {
      const values = columns.map(({ field, kind }) => {
        const value = toSql(kind, Reflect.get(row, field));
        return kind === "payload" && value !== null ? withChecksum(value as Uint8Array) : value;
      });
      this.#run(sql, ...values);
    }
    return null;
  }

  #commitEntries({ clears, entries }: Commit, actor: readonly SqlValue[]): void {
    if (clears) this.#run(`DELETE FROM entries WHERE ${OF_ACTOR}`, ...actor);
    for (const { collection, id, value } of entries) {
      const entry = [...actor, Buffer.from(collection), id];
      if (value === null) {
        this.#run(`DELETE FROM entries WHERE ${OF_ACTOR} AND collection = ? AND id = ?`, ...entry);
      } else {
        this.#run(
          "INSERT OR REPLACE INTO entries VALUES (?, ?, ?, ?, ?)",
          ...entry,
          withChecksum(value),
        );
      }
    }
  }

  #commitMessages(commit: Commit, actor: readonly SqlValue[], nowMs: number): void {
    const remove = `DELETE FROM messages WHERE ${OF_ACTOR} AND`;
    if (commit.clears) this.#run(`${remove} name IS NOT NULL`, ...actor);
    for (const id of commit.consumed) this.#run(`${remove} id = ?`, ...actor, id);
    for (const { id, afterMs, error } of commit.postponed) {
      const sql = `UPDATE messages SET due_at_ms = ?1, wake_at_ms = ?1, tries = tries + 1, error = ?2
        WHERE type = ?3 AND key = ?4 AND id = ?5`;
      this.#run(sql, afterMs === null ? null : nowMs + afterMs, Buffer.from(error), ...actor, id);
    }
    for (const name of commit.canceled)
      this.#run(`${remove} name = ?`, ...actor, Buffer.from(name));
    for (const message of commit.sent) {
      const { name, method, everyMs, args } = message;
      const { dueAtMs, wakeAtMs } = scheduleOf(message, nowMs);
      const sql = "INSERT INTO messages VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?, ?, 0, NULL, ?)";
      const names = [...idOf(message), toSql("name", name), Buffer.from(method)];
      this.#run(sql, commit.token, ...names, everyMs, nowMs, dueAtMs, wakeAtMs, withChecksum(args));
    }
  }

  #checkIntegrity(): void {
    const [verdict] = Object.values(this.#get("PRAGMA integrity_check(1)") ?? {});
    if (verdict !== "ok") throw damaged(this.#path, String(verdict));
  }

  #checkIndex(table: KeyedTable, actor: ActorId, ...rest: readonly SqlValue[]): void {
    if (this.#get(DAMAGE_NEAR[table], ...idOf(actor), ...rest)) throw this.#badIndex(actor);
  }

  #badIndex({ type, key }: ActorId): Error {
    return damaged(this.#path, `its index does not match its rows near ${type}/${key}`);
  }

  #checkActive(): void {
    const status = this.#get("SELECT status FROM store")?.["status"];
    if (status !== "active") throw notActive(this.#path, String(status));
  }

  /** For operations that seldom write. Most of the time they leave the lock to commits. */
  #takeLock(): void {
    this.#run("COMMIT");
    this.#run("BEGIN IMMEDIATE");
    this.#checkActive();
  }

  #readRow(table: TableName, row: SqlRow) {
    const actor = { type: String(row["type"]), key: String(fromSql("name", row["key"])) };
    return readRow(table, row, (kind: Kind, value) =>
      kind === "payload" && value !== null ? this.#checked(value, actor) : fromSql(kind, value),
    );
  }

  #checked(stored: unknown, { type, key }: ActorId): Uint8Array {
    if (stored instanceof Uint8Array && stored.length >= CHECKSUM_BYTES) {
      const payload = stored.subarray(0, -CHECKSUM_BYTES);
      const checksum = new DataView(stored.buffer, stored.byteOffset).getUint32(payload.length);
      if (crc32(payload) === checksum) return payload;
    }
    throw damaged(this.#path, `what it holds for ${type}/${key} does not match its checksum`);
  }

  #prepared(sql: string): StatementSync {
    const statement = this.#statements.get(sql) ?? this.#file.database.prepare(sql);
    this.#statements.set(sql, statement);
    return statement;
  }

  #run(sql: string, ...values: readonly SqlValue[]): number {
    return Number(this.#prepared(sql).run(...values.map(bindable)).changes);
  }

  #get(sql: string, ...values: readonly SqlValue[]): SqlRow | undefined {
    return this.#prepared(sql).get(...values.map(bindable));
  }

  #all(sql: string, ...values: readonly SqlValue[]): SqlRow[] {
    return this.#prepared(sql).all(...values.map(bindable));
  }
}

/** Empty, but with an address. */
const EMPTY = Buffer.alloc(1).subarray(0, 0);

/** Node binds an array without memory as NULL. */
function bindable(value: SqlValue): SqlValue {
  return value instanceof Uint8Array && value.length === 0 ? EMPTY : value;
}

function idOf({ type, key }: ActorId): readonly SqlValue[] {
  return [type, Buffer.from(key)];
}

function withChecksum(payload: Uint8Array): Uint8Array {
  const bytes = Buffer.allocUnsafe(payload.length + CHECKSUM_BYTES);
  bytes.set(payload);
  bytes.writeUInt32BE(crc32(payload), payload.length);
  return bytes;
}
