/** Moves a store, or makes a backup of it. Both copy all rows, read them back and compare digests. */
import { createHash } from "node:crypto";
import { existsSync, linkSync, rmSync } from "node:fs";
import { MARK_TYPE } from "../../core/actors/copies/marks.ts";
import type { PageQuery, Row, TableName } from "../../core/actors/store/contract.ts";
import { notActive } from "../../core/actors/store/contract.ts";
import { GrapevineError } from "../../core/errors.ts";
import { columnsOf, TABLES } from "./columns.ts";
import { isPostgres, newStore, type OpenStore, openStore } from "./open.ts";

const PAGE_ROWS_MIN = 16;
const PAGE_ROWS_MAX = 2_048;
const PAGE_BYTES = 4 * 1024 * 1024;

export interface Copied {
  readonly rows: Readonly<Record<TableName, number>>;
  /** SHA-256 of all rows, in hexadecimal. */
  readonly digest: string;
}

export type Progress = (table: TableName, rows: number) => void;

/** Reads the matching rows in order, in pages of a few megabytes. The marks of hosts are left out. */
export async function* pagesOf(
  store: OpenStore,
  query: Omit<PageQuery, "limit">,
): AsyncGenerator<Row[]> {
  let { after } = query;
  for (let limit = PAGE_ROWS_MIN; ; ) {
    const rows = await store.run("page", { ...query, after, limit });
    const wanted = rows.filter(({ type }) => type !== MARK_TYPE);
    if (wanted.length > 0) yield wanted;
    if (rows.length < limit) return;
    after = rows.at(-1);
    const bytes = rows.flatMap(Object.values).reduce((sum, value) => sum + (value?.length ?? 8), 0);
    limit = Math.max(
      PAGE_ROWS_MIN,
      Math.min(PAGE_ROWS_MAX, 2 * limit, Math.floor((limit * PAGE_BYTES) / bytes)),
    );
  }
}

/**
 * Seals the source, copies it, and only then activates the target, so that at no time both accept
 * commits. After a crash, it can be run again. Returns undefined if the move was complete already.
 */
export async function moveStore(
  from: string,
  to: string,
  progress: Progress,
): Promise<Copied | undefined> {
  await using source = await openStore(from);
  const own = await source.run("describe", null);
  if (own.status === "receiving") throw notActive(source.name, own.status);
  const fresh = { ...newStore(), status: "receiving", counterpart: source.id } as const;
  const sealedForOther = () => {
    const what = `${source.name} has been sealed for a move to another store, ${own.counterpart}`;
    return new GrapevineError(
      "store_sealed",
      `${what}; if that is lost, run \`grapevine store unseal\``,
    );
  };
  await using target = await openStore(to, own.status === "active" ? fresh : undefined).catch(
    (error: GrapevineError) => {
      throw own.status === "sealed" && error.short === "store_missing" ? sealedForOther() : error;
    },
  );
  const other = await target.run("describe", null);
  if (own.status === "sealed" && own.counterpart !== target.id) throw sealedForOther();
  if (own.status === "sealed" && other.status !== "receiving") return undefined;
  if (other.status !== "receiving" || other.counterpart !== source.id) {
    const what = `${target.name} holds a store already; a move creates its target itself`;
    throw new GrapevineError("conflict", what);
  }
  const seal = { from: "active", to: "sealed", counterpart: target.id } as const;
  const checkSeal = async () => {
    const { status, counterpart } = await source.run("describe", null);
    if (status === "sealed" && counterpart === target.id) return;
    throw new GrapevineError(
      "conflict",
      `another command has changed the status of ${source.name}`,
    );
  };
  await source.run("setStatus", seal);
  await checkSeal();
  await source.freeze();
  const copied = await copy(source, target, progress);
  await using again = await openStore(from);
  if ((await again.run("describe", null)).counterpart !== target.id) {
    throw new GrapevineError("conflict", `${source.name} was unsealed during the move`);
  }
  await target.run("setStatus", { from: "receiving", to: "active", counterpart: source.id });
  return copied;
}

/** Writes the store as it is at one moment to a new SQLite file, while its hosts go on. */
export async function backUpStore(from: string, path: string, progress: Progress): Promise<Copied> {
  if (isPostgres(path))
    throw new GrapevineError("invalid_argument", "a backup is written to a file");
  if (existsSync(path)) throw new GrapevineError("conflict", `${path} exists; choose another name`);
  await using source = await openStore(from);
  await source.freeze();
  const { status } = await source.run("describe", null);
  if (status === "receiving") throw notActive(source.name, status);
  const draft = `${path}.${newStore().id}.partial`;
  try {
    const target = await openStore(draft, { id: source.id, status: "receiving", counterpart: "" });
    let copied: Copied;
    try {
      copied = await copy(source, target, progress);
      await target.run("setStatus", { from: "receiving", to: "active", counterpart: "" });
    } finally {
      await target.close();
    }
    // Closing moves the log into the file. On a full disk, that fails silently.
    if (existsSync(`${draft}-wal`)) {
      throw new GrapevineError("store_full", `${path} could not be completed; is its disk full?`);
    }
    linkSync(draft, path);
    return copied;
  } finally {
    for (const suffix of ["", "-wal", "-shm"]) rmSync(`${draft}${suffix}`, { force: true });
  }
}

async function copy(source: OpenStore, target: OpenStore, progress: Progress): Promise<Copied> {
  for (const table of TABLES) await target.run("receive", { table, rows: null });
  const sent = await digestOf(source, async (table, rows, count) => {
    await target.run("receive", { table, rows });
    progress(table, count);
  });
  const received = await digestOf(target, async () => undefined);
  if (received.digest === sent.digest) return sent;
  throw new GrapevineError("store_damaged", `${target.name} does not hold what was copied to it`);
}

async function digestOf(
  store: OpenStore,
  onPage: (table: TableName, rows: Row[], count: number) => Promise<void>,
): Promise<Copied> {
  const hash = createHash("sha256");
  const counts = { actors: 0, entries: 0, messages: 0, receipts: 0 };
  for (const table of TABLES) {
    for await (const rows of pagesOf(store, { table })) {
      const values = rows.map((row) =>
        columnsOf(table).map(({ field }) => textOf(Reflect.get(row, field))),
      );
      for (const row of values) hash.update(`${table}${JSON.stringify(row)}`);
      counts[table] += rows.length;
      await onPage(table, rows, counts[table]);
    }
  }
  return { rows: counts, digest: hash.digest("hex") };
}

function textOf(value: unknown): unknown {
  return value instanceof Uint8Array ? Buffer.from(value).toString("base64") : value;
}
