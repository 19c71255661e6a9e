/** PgBouncer in front of a test's server, until the test ends. */
import { type ChildProcess, spawn } from "node:child_process";
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { findProgram } from "../programs/programs.ts";
import { account, type PostgresServer } from "./postgres-server.ts";

/** Two server connections for all hosts, so that no statement finds the session of the last. */
export function startPgBouncer(folder: string, port: number, server: PostgresServer): ChildProcess {
  const file = join(folder, "pgbouncer.ini");
  const lines = [
    "[databases]",
    `* = host=127.0.0.1 port=${server.port} user=postgres`,
    "[pgbouncer]",
    ...["listen_addr = 127.0.0.1", `listen_port = ${port}`, "unix_socket_dir =", "auth_type = any"],
    ...["pool_mode = transaction", "default_pool_size = 2", "server_login_retry = 1"],
  ];
  writeFileSync(file, lines.join("\n"));
  chmodSync(folder, 0o711);
  const child = spawn(`${findProgram("pgbouncer")}`, [file], { ...account(), stdio: "ignore" });
  onTestFinished(() => void child.kill("SIGKILL"));
  return child;
}
