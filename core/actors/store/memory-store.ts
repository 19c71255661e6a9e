/** A store in memory, for tests and simulations. It keeps the same contract as those on disk. */
import { GrapevineError } from "../../errors.ts";
import type { Clock } from "../../seams.ts";
import {
  ABSENT,
  type ActorId,
  type ActorRow,
  type ActorStore,
  type Commit,
  type Done,
  type EntryRange,
  type EntryRow,
  INBOX_PAGE,
  type Input,
  type MessageRow,
  nameOf,
  notActive,
  notReceiving,
  type Operation,
  type Output,
  type PageQuery,
  PRIMARY_KEYS,
  RETENTION_MS,
  type ReceiptRow,
  type Row,
  STORE_FORMAT,
  type StoreOperations,
  type StoreStatus,
  scheduleOf,
  type TableName,
} from "./contract.ts";

export interface MemoryStoreOptions {
  readonly clock: Pick<Clock, "wall">;
  /** Runs a request after its caller has returned. */
  readonly later: (callback: () => void) => void;
  /** Default "memory". */
  readonly id?: string;
}

export class MemoryStore implements ActorStore {
  readonly identity: string;
  /** The operations without the round trip. They throw what `request` answers. */
  readonly tables: StoreOperations;
  readonly #later: MemoryStoreOptions["later"];

  constructor({ clock, later, id = "memory" }: MemoryStoreOptions) {
    this.identity = id;
    this.tables = new MemoryTables(id, clock);
    this.#later = later;
  }

  request<Name extends Operation>(name: Name, input: Input<Name>, done: Done<Output<Name>>): void {
    this.#later(() => done(this.perform(name, input)));
  }

  /** Performs a request at once, for simulations that decide when it arrives. */
  perform<Name extends Operation>(name: Name, input: Input<Name>): Output<Name> | GrapevineError {
    try {
      return this.tables[name](input as never) as Output<Name>;
    } catch (thrown) {
      if (thrown instanceof GrapevineError) return thrown;
      throw thrown;
    }
  }
}

/** The rows of a table, by actor. */
class Table<Kept extends Row> {
  readonly #groups = new Map<string, Map<string, Kept>>();
  readonly #idOf: (row: Kept) => string;

  constructor(idOf: (row: Kept) => string) {
    this.#idOf = idOf;
  }

  get(actor: ActorId, id: string): Kept | undefined {
    return this.#groups.get(nameOf(actor))?.get(id);
  }

  of(actor: ActorId): Kept[] {
    return [...(this.#groups.get(nameOf(actor))?.values() ?? [])];
  }

  all(): Kept[] {
    return [...this.#groups.values()].flatMap((group) => [...group.values()]);
  }

  put(row: Kept): void {
    const group = this.#groups.get(nameOf(row)) ?? new Map<string, Kept>();
    this.#groups.set(nameOf(row), group.set(this.#idOf(row), row));
  }

  remove(rows: readonly (Kept | undefined)[]): void {
    for (const row of rows) {
      if (row === undefined) continue;
      const group = this.#groups.get(nameOf(row));
      group?.delete(this.#idOf(row));
      if (group?.size === 0) this.#groups.delete(nameOf(row));
    }
  }
}

class MemoryTables implements StoreOperations {
  readonly #id: string;
  readonly #clock: Pick<Clock, "wall">;
  readonly #actors = new Table<ActorRow>(() => "");
  readonly #entries = new Table<EntryRow>(entryId);
  readonly #messages = new Table<MessageRow>(({ id }) => `${id}`);
  readonly #receipts = new Table<ReceiptRow>(({ id }) => id);
  /** When `takeDue` returns a message, if that differs from when it is due. */
  readonly #wakeTimes = new WeakMap<MessageRow, number>();
  #lastMessageId = 0;
  #status: StoreStatus = "active";
  #counterpart = "";

  constructor(id: string, clock: Pick<Clock, "wall">) {
    this.#id = id;
    this.#clock = clock;
  }

  load(actors: readonly ActorId[]) {
    this.#begin();
    return actors.map((actor) => {
      const { token = ABSENT, version = 0, state = null } = this.#actors.get(actor, "") ?? {};
      return { token, version, state };
    });
  }

  tokens(actors: readonly ActorId[]) {
    return this.load(actors).map(({ token }) => token);
  }

  receipts(wanted: Input<"receipts">) {
    this.#begin();
    return wanted.map((each) => {
      const row = this.#receipts.get(each, each.id);
      return row ? { id: row.id, fingerprint: row.fingerprint, result: row.result } : null;
    });
  }

  entries(ranges: readonly EntryRange[]) {
    this.#begin();
    return ranges.map((range) =>
      this.#entries
        .of(range)
        .filter(({ collection }) => collection === range.collection)
        .filter(({ id }) => compare(id, range.from) >= 0 && compare(id, range.to) < 0)
        .sort((one, other) => compare(one.id, other.id) * (range.reverse ? -1 : 1))
        .slice(0, range.limit)
        .map(({ id, value }) => ({ id, value })),
    );
  }

  inboxes(actors: readonly ActorId[]) {
    const nowMs = this.#begin();
    return actors.map((actor) => {
      const due = this.#messages
        .of(actor)
        .filter(({ dueAtMs }) => dueAtMs !== null && dueAtMs <= nowMs)
        .sort((one, other) => Number(one.dueAtMs) - Number(other.dueAtMs) || one.id - other.id);
      const ordered = due.filter(({ dueAtMs }) => dueAtMs === 0).slice(0, INBOX_PAGE);
      const timed = due.filter(({ dueAtMs }) => dueAtMs !== 0).slice(0, INBOX_PAGE);
      return { nowMs, messages: [...ordered, ...timed] };
    });
  }

  reminders(wanted: Input<"reminders">) {
    const nowMs = this.#begin();
    return wanted.map((each) => {
      const messages = this.#messages.of(each).filter(({ name }) => name === each.name);
      return { nowMs, messages };
    });
  }

  noteTries(notes: Input<"noteTries">) {
    this.#begin();
    return notes.map((note) => {
      const { tries, error, dueAtMs } = note;
      const row = this.#messages.get(note, `${note.id}`);
      if (row === undefined) return false;
      if (row.tries === tries && row.error === error) return true;
      if (row.tries !== note.formerTries || row.error !== note.formerError) return false;
      const next = { ...row, tries, error, dueAtMs };
      this.#messages.put(next);
      if (dueAtMs !== null) this.#wakeTimes.set(next, Math.max(this.#wakeOf(row), dueAtMs));
      return true;
    });
  }

  commit(commits: readonly Commit[]) {
    const nowMs = this.#begin();
    return commits.map((commit) => {
      if ((this.#actors.get(commit, "")?.token ?? ABSENT) !== commit.previous) return false;
      const { type, key, token, version, state } = commit;
      const expiresAtMs = nowMs + RETENTION_MS;
      this.#actors.put({
        type,
        key,
        token,
        version,
        state,
        expiresAtMs: state ? null : expiresAtMs,
      });
      if (commit.clears) this.#entries.remove(this.#entries.of(commit));
      for (const { collection, id, value } of commit.entries) {
        if (value !== null) this.#entries.put({ type, key, collection, id, value });
        else this.#entries.remove([this.#entries.get(commit, entryId({ collection, id }))]);
      }
      this.#commitMessages(commit, nowMs);
      for (const receipt of commit.receipts) {
        this.#receipts.put({ type, key, ...receipt, expiresAtMs });
      }
      return true;
    });
  }

  takeDue({ types, limit, restMs }: Input<"takeDue">) {
    const nowMs = this.#begin();
    const due = this.#woken(nowMs);
    const taken = types.flatMap((type) => due.filter((row) => row.type === type).slice(0, limit));
    for (const row of taken) this.#wakeTimes.set(row, nowMs + restMs);
    return receiversOf(taken);
  }

  dueActors({ types, limit }: Input<"dueActors">) {
    const due = receiversOf(this.#woken(this.#begin()));
    return types.flatMap((type) => due.filter((actor) => actor.type === type).slice(0, limit));
  }

  oldestDue(types: readonly string[]) {
    const nowMs = this.#clock.wall();
    const due = this.#messages.all().filter(({ dueAtMs }) => dueAtMs !== null && dueAtMs <= nowMs);
    return types.map((type) =>
      due
        .filter((row) => row.type === type)
        .reduce((age, row) => Math.max(age, nowMs - Math.max(row.dueAtMs ?? 0, row.sentAtMs)), 0),
    );
  }

  sweep(limit: number) {
    const nowMs = this.#begin();
    const isExpired = (row: ActorRow | ReceiptRow) => (row.expiresAtMs ?? Infinity) <= nowMs;
    const actors = this.#actors.all().filter(isExpired).slice(0, limit);
    const receipts = this.#receipts.all().filter(isExpired).slice(0, limit);
    this.#actors.remove(actors);
    this.#receipts.remove(receipts);
    return actors.length + receipts.length;
  }

  erase({ type, key, token }: Input<"erase">) {
    const expiresAtMs = this.#begin() + RETENTION_MS;
    for (const name of Object.keys(PRIMARY_KEYS) as TableName[]) {
      const table = this.#table(name);
      table.remove(table.of({ type, key }));
    }
    this.#actors.put({ type, key, token, version: 0, state: null, expiresAtMs });
    return null;
  }

  retry(id: number | null) {
    const nowMs = this.#begin();
    const rows = this.#messages
      .all()
      .filter((row) => (id === null ? row.dueAtMs === null : row.id === id && row.tries > 0));
    for (const row of rows) this.#messages.put({ ...row, dueAtMs: nowMs, tries: 0 });
    return rows.length;
  }

  describe() {
    return {
      id: this.#id,
      format: STORE_FORMAT,
      status: this.#status,
      counterpart: this.#counterpart,
    };
  }

  setStatus({ from, to, counterpart }: Input<"setStatus">) {
    if (this.#status !== from) return false;
    this.#status = to;
    this.#counterpart = counterpart;
    return true;
  }

  page({ table, type, key, isParked, after, limit }: PageQuery) {
    const order = (one: Partial<Row>, other: Partial<Row>) =>
      PRIMARY_KEYS[table]
        .map((field) => compare(Reflect.get(one, field), Reflect.get(other, field)))
        .find((difference) => difference !== 0) ?? 0;
    return this.#table(table)
      .all()
      .filter((row) => (type ?? row.type) === row.type && (key ?? row.key) === row.key)
      .filter((row) => isParked !== true || (row as MessageRow).dueAtMs === null)
      .filter((row) => after === undefined || order(row, after) > 0)
      .sort(order)
      .slice(0, limit);
  }

  receive({ table: name, rows }: Input<"receive">) {
    if (this.#status !== "receiving") throw notReceiving("the store");
    const table = this.#table(name);
    if (rows === null) table.remove(table.all());
    for (const row of rows ?? []) {
      table.put(row);
      if ("nonce" in row) this.#lastMessageId = Math.max(this.#lastMessageId, row.id);
    }
    return null;
  }

  /** Returns the time. */
  #begin(): number {
    if (this.#status !== "active") throw notActive("the store", this.#status);
    return Math.floor(this.#clock.wall());
  }

  #wakeOf(row: MessageRow): number {
    return this.#wakeTimes.get(row) ?? row.dueAtMs ?? Infinity;
  }

  #woken(nowMs: number): MessageRow[] {
    return this.#messages
      .all()
      .filter((row) => this.#wakeOf(row) <= nowMs)
      .sort((one, other) => this.#wakeOf(one) - this.#wakeOf(other));
  }

  #table(name: TableName): Table<Row> {
    const tables = {
      actors: this.#actors,
      entries: this.#entries,
      messages: this.#messages,
      receipts: this.#receipts,
    };
    return tables[name] as unknown as Table<Row>;
  }

  #commitMessages(commit: Commit, nowMs: number): void {
    const messages = this.#messages;
    const { clears, canceled } = commit;
    messages.remove(commit.consumed.map((id) => messages.get(commit, `${id}`)));
    for (const { id, afterMs, error } of commit.postponed) {
      const row = messages.get(commit, `${id}`);
      const dueAtMs = afterMs === null ? null : nowMs + afterMs;
      if (row !== undefined) messages.put({ ...row, dueAtMs, tries: row.tries + 1, error });
    }
    if (clears || canceled.length > 0) {
      const isGone = ({ name }: MessageRow) => name !== null && (clears || canceled.includes(name));
      messages.remove(messages.of(commit).filter(isGone));
    }
    for (const message of commit.sent) {
      const { type, key, name, method, args, everyMs } = message;
      const { dueAtMs, wakeAtMs } = scheduleOf(message, nowMs);
      this.#lastMessageId += 1;
      const row: MessageRow = {
        id: this.#lastMessageId,
        nonce: commit.token,
        type,
        key,
        name,
        method,
        args,
        everyMs,
        sentAtMs: nowMs,
        dueAtMs,
        tries: 0,
        error: null,
      };
      messages.put(row);
      this.#wakeTimes.set(row, wakeAtMs);
    }
  }
}

function receiversOf(rows: readonly MessageRow[]): ActorId[] {
  return [...new Map(rows.map(({ type, key }) => [nameOf({ type, key }), { type, key }])).values()];
}

function entryId({ collection, id }: Pick<EntryRow, "collection" | "id">): string {
  return `${Buffer.from(id).toString("hex")} ${collection}`;
}

function compare<Field extends number | string | Uint8Array>(one: Field, other: Field): number {
  if (typeof one === "number") return one - Number(other);
  return Buffer.compare(Buffer.from(one as string), Buffer.from(other as string));
}
