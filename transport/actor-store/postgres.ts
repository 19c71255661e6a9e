/** A store in PostgreSQL, which any number of machines may share. */

import { createHash } from "node:crypto";
import {
  ABSENT,
  type ActorId,
  BACKLOG_ROWS_MAX,
  type Commit,
  type Entry,
  type Input,
  type MessageRow,
  notReceiving,
  type Operation,
  type Output,
  REST_MS_MAX,
  STORE_FORMAT,
  type StoreDescription,
} from "../../core/actors/store/contract.ts";
import { GrapevineError } from "../../core/errors.ts";
import {
  columnsOf,
  fromSql,
  type Kind,
  pageSql,
  readRow,
  type SqlRow,
  type SqlValue,
} from "./columns.ts";
import { type Driver, damaged, type NewStore, type PostgresPool, tooNew } from "./contract.ts";
import { binaryArray } from "./postgres-arrays.ts";
import { PostgresConnection } from "./postgres-connection.ts";
import { DUE_ACTORS, FIND_REMINDERS, NOTE_TRIES } from "./postgres-messages.ts";
import { COMMIT_LISTS, LISTS, type ListName, SCHEMA, SQL_TYPES } from "./postgres-schema.ts";
import {
  barrierSql,
  HEAR_WARNINGS,
  STANDBY_SETUP,
  STORE_ID_WITHOUT_STANDBY,
  storeIdAfter,
} from "./postgres-standby.ts";

type Operations = { readonly [Name in Operation]: (input: Input<Name>) => Promise<Output<Name>> };
type Bytes = Uint8Array;

/** For the statements of operators, which may read or write much. */
const LONG_TIMEOUT_MS = 600_000;
/** Keeps two programs from creating the store at once: "grapevin" in ASCII. */
const CREATION_LOCK = "7454127460278757742";

/** What these return is shown to operators, and they may write nothing that would wait for the standby. */
const OPERATORS_READS: ReadonlySet<Operation> = new Set(["describe", "page", "retry", "setStatus"]);

/** With `fresh`, creates the store unless it exists. */
export async function openPostgres(
  location: string | PostgresPool,
  fresh: NewStore | undefined,
): Promise<Driver> {
  const connection = await PostgresConnection.to(location);
  const { name, query } = connection;
  try {
    if (fresh !== undefined) await create(connection, fresh);
    const [{ id, format } = {}] = await query("SELECT * FROM grapevine.store");
    if (Number(format) > STORE_FORMAT) throw tooNew(name, Number(format));
    if (typeof id !== "string") throw damaged(name, "it has no id");
    const [{ may_emit, has_standby } = {}] = await query(STANDBY_SETUP);
    const barrier = barrierSql(may_emit === true);
    const functions = functionsOf(connection, id, has_standby === true);
    const operations = {
      ...readOperations(functions, barrier),
      ...writeOperations(functions),
      ...messageOperations(connection, id),
      ...operatorOperations(connection),
    };
    let isFrozen = false;
    return {
      name,
      id,
      place: await placeOf(connection),
      run(operation, input) {
        const output = (operations as Operations)[operation](input);
        if (isFrozen || !OPERATORS_READS.has(operation)) return output;
        return output.then((found) => connection.awaitStandby(barrier).then(() => found));
      },
      risks: () => risksOf(connection),
      async freeze() {
        await connection.freeze();
        await connection.awaitStandby(barrier);
        isFrozen = true;
      },
      awaitStandby: () => connection.awaitStandby(barrier),
      close: () => connection.close(),
    };
  } catch (error) {
    await connection.close();
    throw error;
  }
}

function create(connection: PostgresConnection, { id, status, counterpart }: NewStore) {
  return connection.transaction(async (query) => {
    await query(`SELECT pg_advisory_xact_lock(${CREATION_LOCK})`);
    const existing =
      "SELECT 1 FROM pg_tables WHERE schemaname = 'grapevine' AND tablename = 'store'";
    if ((await query(existing)).length > 0) return;
    await query(SCHEMA);
    await query("INSERT INTO grapevine.store VALUES ($1, $2, $3, $4)", [
      id,
      STORE_FORMAT,
      status,
      counterpart,
    ]);
  });
}

/** A standby shares both numbers with its primary, while a restored dump has others. */
async function placeOf({ query }: PostgresConnection): Promise<string> {
  const [{ oid } = {}] = await query(
    "SELECT oid::text FROM pg_database WHERE datname = current_database()",
  );
  const [{ system } = {}] = await query(
    "SELECT system_identifier::text AS system FROM pg_control_system()",
  ).catch((error: GrapevineError) => {
    // Some providers withhold the function.
    if (error.retryable) throw error;
    return [] as SqlRow[];
  });
  return createHash("sha256").update(`${system} ${oid}`).digest("hex");
}

async function risksOf({ name, query }: PostgresConnection): Promise<readonly string[]> {
  const standbys = await query(
    "SELECT 1 FROM pg_stat_replication WHERE current_setting('synchronous_standby_names') = ''",
  );
  if (standbys.length === 0) return [];
  const what = `${name} has only asynchronous standbys, so a failover loses the last acknowledged writes`;
  return [`${what}; set synchronous_standby_names`];
}

/** The parameters of a list: one array for each of its fields. */
function arraysOf(list: ListName, items: readonly object[]): Buffer[] {
  return Object.entries(LISTS[list]).map(([field, kind]: [string, Kind]) =>
    binaryArray(
      kind,
      items.map((item) => Reflect.get(item, field) as SqlValue),
    ),
  );
}

/** The select list of a call, and the expression that passes the store's id, which is `$1`. */
interface CallForm {
  readonly select: string;
  readonly storeId: string;
}

const WRITING: CallForm = { select: "*", storeId: storeIdAfter(HEAR_WARNINGS) };
const READING: CallForm = { select: "*", storeId: "$1" };

/** Calls the functions of the schema. */
function functionsOf(connection: PostgresConnection, id: string, mayHaveStandby: boolean) {
  const call = (name: string, values: readonly unknown[], { select, storeId } = WRITING) => {
    const marks = [storeId, ...values.map((_value, at) => `$${at + 2}`)].join(", ");
    return connection.query(`SELECT ${select} FROM grapevine.${name}(${marks}) AS answer`, [
      id,
      ...values,
    ]);
  };
  /** The rows that belong to each item. */
  const lookUp = async (name: string, list: ListName, items: readonly object[], form = READING) => {
    const groups = items.map((): SqlRow[] => []);
    for (const row of await call(name, arraysOf(list, items), form))
      groups[Number(row["ord"]) - 1]?.push(row);
    return groups;
  };
  let needsBarrier = mayHaveStandby;
  /** Planning a barrier takes a fifth of a lookup, so it is left out until there is a standby. */
  const lookUpSafely = async (
    name: string,
    list: ListName,
    items: readonly object[],
    withBarrier: CallForm,
    select = "*",
  ) => {
    if (!needsBarrier) {
      try {
        return await lookUp(name, list, items, { select, storeId: STORE_ID_WITHOUT_STANDBY });
      } catch (error) {
        if ((error as GrapevineError).short !== "store_mismatch") throw error;
        needsBarrier = true;
      }
    }
    return await lookUp(name, list, items, withBarrier);
  };
  return { call, lookUp, lookUpSafely };
}

type Functions = ReturnType<typeof functionsOf>;

/**
 * A read waits for the standby if an answer could rest on its result. A token only confirms a state that
 * is safe already, and without a row, receipt or message, there is nothing that a failover could undo.
 */
function readOperations({ lookUp, lookUpSafely }: Functions, barrier: string) {
  const ifFound = { ...READING, select: `*, ${barrier} AS is_safe` };
  const always = { ...READING, storeId: storeIdAfter(barrier) };
  const messages = "ord, read_at_ms, (message).*";
  const ifMessage = {
    ...READING,
    select: `${messages}, CASE WHEN (message).id IS NOT NULL THEN ${barrier} END AS is_safe`,
  };
  return {
    load: async (actors) =>
      (await lookUpSafely("load", "actor", actors, ifFound)).map(
        ([{ token = ABSENT, version = 0, state = null } = {}]) => ({
          token: Number(token),
          version: Number(version),
          state: state as Bytes | null,
        }),
      ),
    tokens: async (actors) =>
      (await lookUp("tokens", "actor", actors)).map(([row]) => Number(row?.["token"] ?? ABSENT)),
    receipts: async (wanted) =>
      (await lookUpSafely("find_receipts", "wanted", wanted, ifFound)).map(([row], at) => {
        const { fingerprint, result } = (row ?? {}) as { fingerprint: Bytes; result: Bytes };
        return row ? { id: wanted[at]?.id ?? "", fingerprint, result } : null;
      }),
    async entries(ranges) {
      const spans = ranges.map((range) => ({
        ...range,
        low: range.from,
        high: range.to,
        most: range.limit,
        reverse: Number(range.reverse),
      }));
      // An entry may be missing because of a deletion that the standby lacks.
      return (await lookUpSafely("find_entries", "span", spans, always)).map((rows, at) =>
        sortedEntries(rows, ranges[at]?.reverse === true),
      );
    },
    inboxes: async (actors) =>
      (await lookUpSafely("inboxes", "actor", actors, ifMessage, messages)).map(inboxOf),
  } satisfies Partial<Operations>;
}

function writeOperations({ call }: Functions) {
  const count = async (name: string, value: unknown) =>
    Number((await call(name, [value]))[0]?.["answer"]);
  return {
    async commit(commits) {
      const lists = listsOf(commits);
      const rows = await call(
        "commit_turns",
        COMMIT_LISTS.flatMap((list) => arraysOf(list, lists[list])),
      );
      const refused = new Set(rows.map(({ answer }) => Number(answer)));
      return commits.map((_commit, at) => !refused.has(at + 1));
    },
    takeDue: async ({ types, limit, restMs }) =>
      (await call("take_due", [binaryArray("text", types), limit, restMs])).map(actorOf),
    sweep: (limit) => count("sweep", limit),
    erase: ({ type, key, token }) =>
      call("erase", [type, Buffer.from(key), token]).then(() => null),
    retry: (message) => count("retry", message),
  } satisfies Partial<Operations>;
}

function messageOperations({ query }: PostgresConnection, id: string) {
  return {
    async reminders(wanted) {
      const names = wanted.map((each) => ({ ...each, id: each.name }));
      const rows = await query(FIND_REMINDERS, [id, ...arraysOf("wanted", names)]);
      rows.sort((one, other) => Number(one["ord"]) - Number(other["ord"]));
      return rows.map((row) => inboxOf([row]));
    },
    async noteTries(notes) {
      const rows = await query(NOTE_TRIES, [id, ...arraysOf("note", notes)]);
      const noted = new Set(rows.map(({ ord }) => Number(ord)));
      return notes.map((_note, at) => noted.has(at + 1));
    },
    dueActors: async ({ types, limit }) =>
      (await query(DUE_ACTORS, [id, binaryArray("text", types), limit])).map(actorOf),
  } satisfies Partial<Operations>;
}

function actorOf({ type, key }: SqlRow): ActorId {
  return { type: String(type), key: String(fromSql("name", key)) };
}

function sortedEntries(rows: readonly SqlRow[], isReverse: boolean): Entry[] {
  return rows
    .map(({ id, value }) => ({ id: id as Bytes, value: value as Bytes }))
    .sort((one, other) => Buffer.compare(one.id, other.id) * (isReverse ? -1 : 1));
}

function inboxOf(rows: readonly SqlRow[]) {
  const messages = rows
    .filter(({ id }) => id !== null)
    .map((row) => readRow("messages", row) as MessageRow)
    .sort((one, other) => Number(one.dueAtMs) - Number(other.dueAtMs) || one.id - other.id);
  return { nowMs: Number(rows[0]?.["read_at_ms"]), messages };
}

function listsOf(
  commits: readonly Commit[],
): Record<(typeof COMMIT_LISTS)[number], readonly object[]> {
  const effects = (of: (commit: Commit) => readonly object[]) =>
    commits.flatMap((commit, at) =>
      of(commit).map((effect) => ({ n: at + 1, type: commit.type, key: commit.key, ...effect })),
    );
  return {
    turn: commits,
    cleared: effects(({ clears }) => (clears ? [{}] : [])),
    entry: effects(({ entries }) => entries),
    consumed: effects(({ consumed }) => consumed.map((id) => ({ id }))),
    postponed: effects(({ postponed }) => postponed),
    canceled: effects(({ canceled }) => canceled.map((name) => ({ name }))),
    // A due time of 0 would put a reminder among the messages.
    sent: effects(({ sent, token }) =>
      sent.map((message) => ({
        ...message,
        nonce: token,
        atMs: message.atMs === 0 ? 1 : message.atMs,
      })),
    ),
    receipt: effects(({ receipts }) => receipts),
  };
}

const OLDEST_DUE = `SELECT (
  SELECT c.now_ms - min(greatest(m.due_at_ms, m.sent_at_ms)) FROM (
    SELECT t.due_at_ms, t.sent_at_ms FROM grapevine.messages t
    WHERE t.type = w.type AND t.wake_at_ms <= c.now_ms + ${REST_MS_MAX}
    ORDER BY t.wake_at_ms LIMIT ${BACKLOG_ROWS_MAX}) m WHERE m.due_at_ms <= c.now_ms) AS age
  FROM unnest($1::text[]) WITH ORDINALITY w(type, ord),
    (SELECT floor(extract(epoch FROM now()) * 1000)::int8 AS now_ms) c ORDER BY w.ord`;

function operatorOperations(connection: PostgresConnection) {
  return {
    async oldestDue(types) {
      const rows = await connection.query(OLDEST_DUE, [binaryArray("text", types)]);
      return rows.map(({ age }) => Math.max(0, Number(age ?? 0)));
    },
    async describe() {
      const [row] = await connection.query("SELECT * FROM grapevine.store");
      if (row === undefined)
        throw new GrapevineError("store_damaged", `${connection.name} has no id`);
      return row as unknown as StoreDescription;
    },
    setStatus: ({ from, to, counterpart }) =>
      connection.transaction(async (query) => {
        await query("LOCK TABLE grapevine.store IN EXCLUSIVE MODE");
        const sql =
          "UPDATE grapevine.store SET status = $1, counterpart = $2 WHERE status = $3 RETURNING 1";
        return (await query(sql, [to, counterpart, from])).length > 0;
      }),
    async page(query) {
      const { text, values } = pageSql(query, "grapevine.", "$");
      const buffers = values.map((value) =>
        value instanceof Uint8Array ? Buffer.from(value) : value,
      );
      const rows = await connection.query(text, buffers, LONG_TIMEOUT_MS);
      return rows.map((row) => readRow(query.table, row));
    },
    receive: ({ table, rows }) =>
      connection.transaction(async (query) => {
        const [{ status } = {}] = await query("SELECT status FROM grapevine.store FOR SHARE");
        if (status !== "receiving") throw notReceiving(connection.name);
        if (rows === null) return query(`TRUNCATE grapevine.${table}`).then(() => null);
        const wake = { field: "dueAtMs", column: "wake_at_ms", kind: "number" } as const;
        const columns = [...columnsOf(table), ...(table === "messages" ? [wake] : [])];
        const sql = `INSERT INTO grapevine.${table} (${columns.map(({ column }) => column).join(", ")})
          SELECT * FROM unnest(${columns.map(({ kind }, at) => `$${at + 1}::${SQL_TYPES[kind]}[]`).join(", ")})`;
        const arrays = columns.map(({ field, kind }) =>
          binaryArray(
            kind,
            rows.map((row) => Reflect.get(row, field)),
          ),
        );
        await query(sql, arrays, LONG_TIMEOUT_MS);
        if (table === "messages") {
          await query(
            "SELECT setval(pg_get_serial_sequence('grapevine.messages', 'id'), max(id)) FROM grapevine.messages",
          );
        }
        return null;
      }),
  } satisfies Partial<Operations>;
}
