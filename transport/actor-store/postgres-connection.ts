/** Runs statements on a pool of connections, within a time limit, and explains their errors. */
import { createRequire } from "node:module";
import { join } from "node:path";
import { notActive } from "../../core/actors/store/contract.ts";
import { GrapevineError } from "../../core/errors.ts";
import type { SqlRow } from "./columns.ts";
import { damaged, missing, type PostgresClient, type PostgresPool } from "./contract.ts";
import { RAISED } from "./postgres-schema.ts";
import { HEAR_WARNINGS, isWaitCanceled, type Notice } from "./postgres-standby.ts";

const CONNECTIONS = 4;
const CONNECT_TIMEOUT_MS = 5_000;
/** A server that is cut off never closes the connection. */
const QUERY_TIMEOUT_MS = 10_000;

/** No such database, schema, table or function. */
const MISSING = new Set(["3D000", "3F000", "42P01", "42883"]);

export type Query = (text: string, values?: unknown[], timeoutMs?: number) => Promise<SqlRow[]>;

interface OwnPool extends PostgresPool {
  on(event: "error", listener: () => void): unknown;
  end(): Promise<void>;
}

export class PostgresConnection {
  readonly name: string;
  readonly #pool: PostgresPool;
  /** Undefined for the program's pool, which is not ours to end. */
  readonly #own: OwnPool | undefined;
  #pinned: Session | undefined;
  #isClosed = false;

  private constructor(name: string, pool: PostgresPool, own: OwnPool | undefined) {
    this.name = name;
    this.#pool = pool;
    this.#own = own;
  }

  static async to(location: string | PostgresPool): Promise<PostgresConnection> {
    if (typeof location !== "string") {
      return new PostgresConnection("the database of the pool", location, undefined);
    }
    const Pool = await loadPool();
    const pool = new Pool({
      connectionString: location,
      max: CONNECTIONS,
      connectionTimeoutMillis: CONNECT_TIMEOUT_MS,
      fallback_application_name: "grapevine",
      keepAlive: true,
    });
    // The pool replaces an idle connection that breaks.
    pool.on("error", ignore);
    return new PostgresConnection(withoutSecrets(location), pool, pool);
  }

  readonly query: Query = async (text, values, timeoutMs) => {
    if (this.#pinned !== undefined) return await this.#pinned.query(text, values, timeoutMs);
    return await this.#queryAlone(text, values, timeoutMs);
  };

  /** Resolves once the standby has all that was visible before. `barrier` is from `barrierSql`. */
  async awaitStandby(barrier: string): Promise<void> {
    try {
      await this.#queryAlone(`SELECT ${barrier}`);
    } catch (thrown) {
      const { short, message, saved, retryable } = thrown as GrapevineError;
      if (saved === "no") throw thrown;
      const remedy = "check that its synchronous standby runs, or read from the standby";
      throw new GrapevineError(short, `${message}; ${remedy}`, { retryable, cause: thrown });
    }
  }

  readonly #queryAlone: Query = async (text, values, timeoutMs) => {
    const session = await this.#connect();
    try {
      return await session.query(text, values, timeoutMs);
    } finally {
      session.release();
    }
  };

  /** For operators' commands only: a host must never hold locks while it could be frozen. */
  async transaction<Result>(work: (query: Query) => Promise<Result>): Promise<Result> {
    const session = await this.#connect();
    try {
      await session.query(
        `BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL synchronous_commit = on; SELECT ${HEAR_WARNINGS}`,
      );
      const result = await work(session.query);
      await session.query("COMMIT");
      return result;
    } catch (error) {
      session.isBroken = true;
      throw error;
    } finally {
      session.release();
    }
  }

  /** Runs all further statements on one snapshot. */
  async freeze(): Promise<void> {
    this.#pinned = await this.#connect();
    this.#pinned.isBroken = true;
    await this.query(
      "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT FROM grapevine.store",
    );
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#pinned?.release();
    await this.#own?.end();
  }

  async #connect(): Promise<Session> {
    if (this.#isClosed) {
      throw new GrapevineError("store_unavailable", `${this.name} has been closed`, {
        retryable: false,
      });
    }
    const connecting = this.#pool.connect();
    try {
      return new Session(this.name, await within(CONNECT_TIMEOUT_MS, connecting));
    } catch (thrown) {
      connecting.then((late) => late.release(), ignore);
      throw explain(this.name, thrown, false);
    }
  }
}

/** A connection that is checked out. */
class Session {
  isBroken = false;
  readonly #name: string;
  readonly #client: PostgresClient;
  #isWaitCanceled = false;
  readonly #onNotice = (notice: Notice) => {
    this.#isWaitCanceled ||= isWaitCanceled(notice);
  };

  constructor(name: string, client: PostgresClient) {
    this.#name = name;
    this.#client = client;
    // The running statement is rejected as well.
    client.on("error", ignore);
    client.on("notice", this.#onNotice);
  }

  readonly query: Query = async (text, values, timeoutMs = QUERY_TIMEOUT_MS) => {
    try {
      const { rows } = await within(timeoutMs, this.#client.query(text, values));
      if (this.#isWaitCanceled) throw new Error("the wait for its standby was canceled");
      return rows as SqlRow[];
    } catch (thrown) {
      const error = explain(this.#name, thrown, true);
      // A new connection may reach the new primary.
      this.isBroken ||= error.retryable;
      throw error;
    }
  };

  release(): void {
    this.#client.off("notice", this.#onNotice);
    if (!this.isBroken) this.#client.off("error", ignore);
    this.#client.release(this.isBroken);
  }
}

function within<Result>(timeoutMs: number, work: Promise<Result>): Promise<Result> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(
      () => reject(new Error(`no answer within ${timeoutMs} ms`)),
      timeoutMs,
    );
    work.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

function explain(store: string, thrown: unknown, wasSent: boolean): GrapevineError {
  const { code = "", severity, message } = thrown as Error & { code?: string; severity?: string };
  // A server that reports an ERROR has rolled the statement back. A proxy (class 08) cannot know.
  const isRefused = severity === "ERROR" && !code.startsWith("08");
  const saved = wasSent && !isRefused ? "unknown" : "no";
  const what = `${store} cannot be used: ${message || code}`;
  if (code === RAISED.inactive) return notActive(store, message);
  if (code === RAISED.unsafe) return new GrapevineError("store_unsupported", what);
  if (code === RAISED.otherStore) {
    const why = "it has been replaced by another store since this process opened it";
    return new GrapevineError("store_mismatch", `${store} cannot be used: ${why}`);
  }
  if (MISSING.has(code)) return missing(store, message);
  if (code === "XX001" || code === "XX002") return damaged(store, message);
  if (code === "53100")
    return new GrapevineError("store_full", `${what}; free some space`, { saved });
  if (isRefused && /^(?:2[123]|54)/.test(code))
    return new GrapevineError("internal", what, { saved });
  // Wrong credentials and missing rights do not pass by themselves.
  const retryable = !/^(?:28|42)/.test(code);
  return new GrapevineError("store_unavailable", what, { saved, retryable, cause: thrown });
}

/** The package is the program's own. Bundlers must not follow the import, because it is optional. */
async function loadPool(): Promise<new (options: object) => OwnPool> {
  const name = ["p", "g"].join("");
  try {
    return (await import(name)).default.Pool;
  } catch {
    try {
      // A command that is installed for the whole machine finds it in the current project.
      return createRequire(join(process.cwd(), "package.json"))(name).Pool;
    } catch (cause) {
      const what = "a store in PostgreSQL needs the package pg; run `npm install pg`";
      throw new GrapevineError("store_unsupported", what, { cause });
    }
  }
}

function withoutSecrets(url: string): string {
  const parsed = URL.parse(url);
  return parsed === null ? "the database" : `${parsed.protocol}//${parsed.host}${parsed.pathname}`;
}

function ignore(): void {}
