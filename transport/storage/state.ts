/**
 * Keeps the state of an agent in SQLite. Once the agent runs, another thread writes, because a busy disk
 * would delay requests and probes.
 */
import { statSync } from "node:fs";
import { join, resolve } from "node:path";
import type { DatabaseSync } from "node:sqlite";
import { GrapevineError, messageOf, orUndefined } from "../../core/errors.ts";
import { MEMBERS_MAX } from "../../core/limits.ts";
import type { NodeId } from "../../core/types.ts";
import type {
  DocumentKey,
  KnownPeer,
  RegistrationKey,
  StoredDocument,
  StoredPolicy,
  StoredRegistration,
} from "./contract.ts";
import { lockDataDir, unusable } from "./data-dir.ts";
import { type Change, change, FIRST_FORMAT, formatOf, openDatabase } from "./database.ts";
import type { HeldLock } from "./directory-lock.ts";
import { readEpoch, writeEpoch } from "./epoch-file.ts";
import {
  formatChange,
  type PolicyChange,
  type PolicyFormats,
  PolicyTable,
} from "./policy-table.ts";
import { WriteBehind } from "./write-behind.ts";
import { WriteCheck } from "./write-check.ts";
import { Writer } from "./writer.ts";

const DATABASE = "state.db";
const SURPLUS_PEERS =
  "DELETE FROM peers WHERE id IN (SELECT id FROM peers ORDER BY last_seen DESC LIMIT -1 OFFSET ?)";
/** How often the agent tests whether it can write. */
const CHECK_INTERVAL_MS = 10_000;
const ONE_FORMAT: PolicyFormats = { max: FIRST_FORMAT, of: () => FIRST_FORMAT };

export interface OpenStateOptions {
  /** By default, there is only the first format. */
  readonly formats?: PolicyFormats;
  /** Called if peers or documents cannot be written; the write is retried. */
  readonly onWarning?: (warning: string) => void;
  /** Default CHECK_INTERVAL_MS. */
  readonly checkIntervalMs?: number;
}

/**
 * Locks and opens a data directory. Throws `data_dir_in_use` or `data_dir_invalid`; later calls
 * fail with `storage_failed`, for example if the disk is full, without changing anything.
 */
export function openState(dir: string, options: OpenStateOptions = {}): AgentState {
  const path = resolve(dir);
  const lock = lockDataDir(path);
  try {
    const { max } = options.formats ?? ONE_FORMAT;
    const { database, warning } = openDatabase(join(path, DATABASE), max);
    const warnings = warning === undefined ? [] : [warning];
    return new AgentState(path, database, lock, warnings, options);
  } catch (cause) {
    lock.release();
    throw cause instanceof GrapevineError ? cause : unusable(path, cause);
  }
}

export class AgentState {
  /** Problems found when opening, such as a damaged database. */
  readonly warnings: readonly string[];
  readonly #dir: string;
  readonly #inode: number | undefined;
  /** For reading, and for writing before the agent runs. */
  readonly #database: DatabaseSync;
  readonly #lock: HeldLock;
  readonly #writer: Writer;
  readonly #behind: WriteBehind<Change>;
  readonly #policies: PolicyTable;
  readonly #policiesBehind: WriteBehind<PolicyChange>;
  readonly #check: WriteCheck;
  #closed: Promise<void> | undefined;

  constructor(
    dir: string,
    database: DatabaseSync,
    lock: HeldLock,
    warnings: readonly string[],
    { onWarning, checkIntervalMs = CHECK_INTERVAL_MS, formats = ONE_FORMAT }: OpenStateOptions,
  ) {
    const file = join(dir, DATABASE);
    this.#dir = dir;
    this.#inode = inodeOf(file);
    this.#database = database;
    this.#lock = lock;
    this.warnings = warnings;
    this.#writer = new Writer(file, database);
    const stored = this.#all("SELECT * FROM policies ORDER BY hash").flatMap(({ hash, bytes }) =>
      bytes instanceof Uint8Array ? [{ hash: String(hash), bytes }] : [],
    );
    this.#policies = new PolicyTable(stored, this.#writer, formats);
    // An older agent stores the policies of its peers, even those that it does not enforce.
    const { format } = this.#policies;
    if (format !== formatOf(database)) change(database, [formatChange(format)], true);
    this.#check = new WriteCheck(dir, this.#writer, checkIntervalMs);
    const onFailure = (what: string) => (why: string) => {
      this.#check.suspect();
      onWarning?.(`cannot store ${what} in ${dir}: ${why}`);
    };
    this.#behind = new WriteBehind(this.#writer, onFailure("known members"));
    this.#policiesBehind = new WriteBehind(this.#policies, onFailure("policies"));
  }

  /** The agent's last name; undefined on the first start. */
  nodeName(): string | undefined {
    return this.#fact("name");
  }

  setNodeName(name: string): void {
    this.#guard("the name", () => change(this.#database, [factChange("name", name)], true));
  }

  /** Returns an epoch greater than all earlier ones and at least `wallMs`, stored durably. */
  nextEpoch(wallMs: number): number {
    const file = join(this.#dir, "epoch");
    const kept = Math.max(readEpoch(file), Number(this.#fact("epoch") ?? 0));
    const epoch = Math.max(kept + 1, Math.floor(wallMs));
    this.#guard("the epoch", () => {
      change(this.#database, [factChange("epoch", String(epoch))], true);
      writeEpoch(file, epoch);
    });
    return epoch;
  }

  registrations(): StoredRegistration[] {
    const rows = this.#all("SELECT * FROM registrations ORDER BY namespace, name, id");
    return rows.flatMap(({ namespace, name, id, document }) => {
      const read = parsed(document);
      const key = { namespace: String(namespace), name: String(name), id: String(id) };
      return read === undefined ? [] : [{ ...key, document: read }];
    });
  }

  registration(key: RegistrationKey): unknown {
    const row = this.#guard("a registration", () =>
      this.#database
        .prepare("SELECT document FROM registrations WHERE namespace = ? AND name = ? AND id = ?")
        .get(key.namespace, key.name, key.id),
    );
    return parsed(row?.["document"]);
  }

  async putRegistration(key: RegistrationKey, document: unknown): Promise<void> {
    await this.#write(
      `registration ${key.namespace}/${key.name}/${key.id}`,
      "INSERT INTO registrations VALUES (?, ?, ?, ?) " +
        "ON CONFLICT DO UPDATE SET document = excluded.document",
      [key.namespace, key.name, key.id, JSON.stringify(document)],
    );
  }

  /** False if there was none. */
  async deleteRegistration(key: RegistrationKey): Promise<boolean> {
    const rows = await this.#write(
      `registration ${key.namespace}/${key.name}/${key.id}`,
      "DELETE FROM registrations WHERE namespace = ? AND name = ? AND id = ?",
      [key.namespace, key.name, key.id],
    );
    return rows > 0;
  }

  forwards(): { readonly key: string; readonly document: unknown }[] {
    return this.#all("SELECT * FROM forwards ORDER BY key").flatMap(({ key, document }) => {
      const read = parsed(document);
      return read === undefined ? [] : [{ key: String(key), document: read }];
    });
  }

  async putForward(key: string, document: unknown): Promise<void> {
    await this.#write(
      `forward ${key}`,
      "INSERT INTO forwards VALUES (?, ?) ON CONFLICT DO UPDATE SET document = excluded.document",
      [key, JSON.stringify(document)],
    );
  }

  async deleteForward(key: string): Promise<boolean> {
    return (await this.#write(`forward ${key}`, "DELETE FROM forwards WHERE key = ?", [key])) > 0;
  }

  /** The last value of putNames; undefined if missing or damaged. */
  names(): unknown {
    return parsed(this.#fact("names"));
  }

  /** Stores the virtual addresses of names and related data. */
  putNames(document: unknown): Promise<void> {
    return this.#putFact("names", JSON.stringify(document));
  }

  /** The last value of putMaintenance. */
  maintenance(): Readonly<Record<string, string>> {
    return (parsed(this.#fact("maintenance")) ?? {}) as Readonly<Record<string, string>>;
  }

  putMaintenance(reasons: Readonly<Record<string, string>>): Promise<void> {
    return this.#putFact("maintenance", JSON.stringify(reasons));
  }

  /** Passwords of workloads by their names: the last value of putWorkloads. */
  workloads(): Readonly<Record<string, string>> {
    return (parsed(this.#fact("workloads")) ?? {}) as Readonly<Record<string, string>>;
  }

  putWorkloads(passwords: Readonly<Record<string, string>>): Promise<void> {
    return this.#putFact("workloads", JSON.stringify(passwords));
  }

  /** The directories that registered Unix sockets must stay in, by registration. */
  socketGuards(): Readonly<Record<string, string>> {
    return (parsed(this.#fact("socket guards")) ?? {}) as Readonly<Record<string, string>>;
  }

  putSocketGuards(directories: Readonly<Record<string, string>>): Promise<void> {
    return this.#putFact("socket guards", JSON.stringify(directories));
  }

  /** Signed lists of revoked certificates, as given to putRevocations. */
  revocations(): readonly Uint8Array[] {
    const lists = (parsed(this.#fact("revocations")) ?? []) as readonly string[];
    return lists.map((list) => new Uint8Array(Buffer.from(list, "base64")));
  }

  putRevocations(lists: readonly Uint8Array[]): Promise<void> {
    return this.#putFact(
      "revocations",
      JSON.stringify(lists.map((list) => Buffer.from(list).toString("base64"))),
    );
  }

  /** As of the start, most recently seen first. */
  knownPeers(): KnownPeer[] {
    return this.#all("SELECT * FROM peers ORDER BY last_seen DESC, id").map((row) => ({
      id: String(row["id"]) as NodeId,
      bind: String(row["bind"]),
      lastSeen: Number(row["last_seen"]),
    }));
  }

  /** Written soon, like documents. */
  putKnownPeer({ id, bind, lastSeen }: KnownPeer): void {
    this.#behind.add(`peer ${id}`, {
      query:
        "INSERT INTO peers VALUES (?, ?, ?) " +
        "ON CONFLICT DO UPDATE SET bind = excluded.bind, last_seen = excluded.last_seen",
      values: [id, bind, Math.floor(lastSeen)],
    });
    this.#behind.add("surplus peers", { query: SURPLUS_PEERS, values: [MEMBERS_MAX] });
  }

  /** As of the start. */
  documents(): StoredDocument[] {
    return this.#all("SELECT * FROM documents ORDER BY owner").flatMap(({ owner, bytes }) => {
      const [id = "", part = ""] = String(owner).split("#");
      const isWhole = bytes instanceof Uint8Array && part !== "";
      return isWhole ? [{ owner: id as NodeId, part: Number(part), bytes }] : [];
    });
  }

  putDocument(key: DocumentKey, bytes: Uint8Array): void {
    const row = rowOf(key);
    this.#behind.add(`document ${row}`, {
      query: "INSERT INTO documents VALUES (?, ?) ON CONFLICT DO UPDATE SET bytes = excluded.bytes",
      values: [row, bytes],
    });
  }

  deleteDocument(key: DocumentKey): void {
    const row = rowOf(key);
    const query = "DELETE FROM documents WHERE owner = ?";
    this.#behind.add(`document ${row}`, { query, values: [row] });
  }

  /** Deletes all documents of the owner. */
  forgetOwner(owner: NodeId): void {
    // "$" follows "#".
    const query = "DELETE FROM documents WHERE owner > ? AND owner < ?";
    this.#behind.add(`owner ${owner}`, { query, values: [`${owner}#`, `${owner}$`] });
  }

  policies(): StoredPolicy[] {
    return this.#policies.policies;
  }

  /** Stores all of them, or rejects and stores none. */
  putPolicies(policies: readonly StoredPolicy[]): Promise<void> {
    return this.#watch("policies", this.#policies.write(policies, true));
  }

  /** Written soon; without bytes it is deleted. */
  keepPolicy(hash: string, bytes: Uint8Array | undefined): void {
    this.#policiesBehind.add(hash, { hash, bytes });
  }

  /** Why the database is not writable, if the latest test has failed. */
  fault(): string | undefined {
    const file = join(this.#dir, DATABASE);
    // SQLite keeps writing to a deleted file without an error.
    if (inodeOf(file) !== this.#inode) return `${file} was deleted or replaced`;
    return this.#check.fault;
  }

  /** Writes pending data and unlocks the directory. */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close(): Promise<void> {
    try {
      await this.#check.stop();
      await this.#behind.close();
      await this.#policiesBehind.close();
      await this.#policies.settled();
      await this.#writer.close();
      this.#database.close();
    } finally {
      this.#lock.release();
    }
  }

  #fact(key: string): string | undefined {
    const row = this.#guard("the state", () =>
      this.#database.prepare("SELECT value FROM facts WHERE key = ?").get(key),
    );
    return row === undefined ? undefined : String(row["value"]);
  }

  async #putFact(key: string, value: string): Promise<void> {
    await this.#writeAll(`the ${key}`, [factChange(key, value)]);
  }

  #all(query: string): Record<string, unknown>[] {
    return this.#guard("the state", () => this.#database.prepare(query).all());
  }

  #write(what: string, query: string, values: readonly string[]): Promise<number> {
    return this.#writeAll(what, [{ query, values }]);
  }

  /** Resolves with the number of changed rows once they are on disk. */
  #writeAll(what: string, changes: readonly Change[]): Promise<number> {
    return this.#watch(what, this.#writer.write(changes, true));
  }

  async #watch<Result>(what: string, write: Promise<Result>): Promise<Result> {
    try {
      return await write;
    } catch (cause) {
      this.#check.suspect();
      throw this.#failure(what, cause);
    }
  }

  #guard<Result>(what: string, run: () => Result): Result {
    try {
      return run();
    } catch (cause) {
      throw this.#failure(what, cause);
    }
  }

  #failure(what: string, cause: unknown): GrapevineError {
    return new GrapevineError(
      "storage_failed",
      `cannot access ${what} in ${this.#dir}: ${messageOf(cause)}; check the disk's free space and health`,
      { cause },
    );
  }
}

function factChange(key: string, value: string): Change {
  const query = "INSERT INTO facts VALUES (?, ?) ON CONFLICT DO UPDATE SET value = excluded.value";
  return { query, values: [key, value] };
}

function rowOf({ owner, part }: DocumentKey): string {
  return `${owner}#${part}`;
}

function inodeOf(path: string): number | undefined {
  return statSync(path, { throwIfNoEntry: false })?.ino;
}

/** Undefined for rows damaged on disk. */
function parsed(document: unknown): unknown {
  return typeof document === "string" ? orUndefined(() => JSON.parse(document)) : undefined;
}
