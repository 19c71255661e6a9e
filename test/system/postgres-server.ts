/** A PostgreSQL server of the test's own, on a free port of the loopback interface. */
import { execFile, execFileSync } from "node:child_process";
import {
  appendFileSync,
  chownSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import pg from "pg";
import { findProgram } from "../programs/programs.ts";
import { eventually } from "../support/polling.ts";
import { freePort } from "../support/ports.ts";

/** The server refuses to run as root. */
export function account(): { uid?: number; gid?: number } {
  if (process.getuid?.() !== 0) return {};
  const id = (flag: string) => Number(execFileSync("id", [flag, "nobody"], { encoding: "utf8" }));
  return { uid: id("-u"), gid: id("-g") };
}

export class PostgresServer implements AsyncDisposable {
  port: number;
  readonly #folder = mkdtempSync(join(tmpdir(), "grapevine-postgres-"));
  readonly #data = join(this.#folder, "data");
  readonly #account = account();
  #databases = 0;

  private constructor(port: number) {
    this.port = port;
    const { uid, gid = 0 } = this.#account;
    if (uid !== undefined) chownSync(this.#folder, uid, gid);
  }

  /** With `primary`, starts a standby of that server, or a server on a snapshot of its files. */
  static async create(
    primary?: PostgresServer,
    as: "standby" | "snapshot" = "standby",
  ): Promise<PostgresServer> {
    const server = new PostgresServer(await freePort());
    const from = ["-h", "127.0.0.1", "-p", `${primary?.port}`, "-c", "fast"];
    if (as === "standby") from.push("-R");
    const common = ["-D", server.#data, "-U", "postgres", "--no-sync"];
    if (primary === undefined) await server.#run("initdb", ...common, "-A", "trust", "--no-locale");
    else await server.#run("pg_basebackup", ...common, ...from);
    const settings = [
      "listen_addresses = '127.0.0.1'",
      "unix_socket_directories = ''",
      "wal_retrieve_retry_interval = 100ms",
    ];
    appendFileSync(join(server.#data, "postgresql.conf"), `${settings.join("\n")}\n`);
    await server.start();
    return server;
  }

  /** Of the process whose children do the work. */
  get pid(): number {
    return Number.parseInt(readFileSync(join(this.#data, "postmaster.pid"), "utf8"), 10);
  }

  url(database = "postgres"): string {
    return `postgres://postgres@127.0.0.1:${this.port}/${database}`;
  }

  /** Creates an empty database, and returns its URL. */
  async database(): Promise<string> {
    this.#databases += 1;
    const name = `test${this.#databases}`;
    await this.sql(`CREATE DATABASE ${name}`);
    return this.url(name);
  }

  async sql(text: string, url = this.url()): Promise<Record<string, unknown>[]> {
    const client = new pg.Client(url);
    await client.connect();
    try {
      return (await client.query(text)).rows;
    } finally {
      await client.end();
    }
  }

  /** Resolves once commits wait for a standby, which must be running. */
  async requireStandby(): Promise<void> {
    await this.sql("ALTER SYSTEM SET synchronous_standby_names = '*'");
    await this.sql("SELECT pg_reload_conf()");
    const standbys = () => this.sql("SELECT 1 FROM pg_stat_replication WHERE sync_state = 'sync'");
    await eventually("the standby", 60_000, standbys, ({ length }) => length > 0);
    // The checkpointer tells the other processes, and reads the setting before a checkpoint.
    await this.sql("CHECKPOINT");
  }

  /** Calls `action` with each process whose commit waits for the standby. Returns their number. */
  async interruptWaits(action: "pg_cancel_backend" | "pg_terminate_backend"): Promise<number> {
    const sql = `SELECT ${action}(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'`;
    return (await this.sql(sql)).length;
  }

  start(): Promise<void> {
    return this.#control("start", "-l", join(this.#folder, "log"), "-o", `-p ${this.port}`);
  }

  /** Ends the server without a checkpoint, as a crash does. */
  crash(): Promise<void> {
    return this.#control("stop", "-m", "immediate");
  }

  promote(): Promise<void> {
    return this.#control("promote");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.crash().catch(() => undefined);
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 3 });
  }

  #control(...args: readonly string[]): Promise<void> {
    return this.#run("pg_ctl", "-D", this.#data, "-w", ...args);
  }

  async #run(program: string, ...args: readonly string[]): Promise<void> {
    const path = join(dirname(realpathSync(findProgram("postgres") ?? "postgres")), program);
    await promisify(execFile)(path, args, { ...this.#account, cwd: this.#folder });
  }
}
