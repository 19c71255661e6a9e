import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { connect } from "../../../index.ts";
import { Fleet } from "../../integration/fleet.ts";
import { findProgram, isMissing } from "../../programs/programs.ts";
import { account, freePort, PostgresServer } from "../postgres-server.ts";
import { Hosts, PATIENTLY, payDuring, TIMEOUT_MS } from "./hosts.ts";

/** Two server connections for all hosts, so that no statement finds the session of the last. */
function startPgBouncer(folder: string, port: number, server: PostgresServer): ChildProcess {
  const file = join(folder, "pgbouncer.ini");
  const lines = [
    "[databases]",
    `postgres = host=127.0.0.1 port=${server.port} user=postgres`,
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

it.skipIf(isMissing("postgres", "pgbouncer"))(
  "durable actors lose and double nothing with their store behind the mesh and PgBouncer",
  { timeout: TIMEOUT_MS },
  async () => {
    await using server = await PostgresServer.create();
    await using fleet = new Fleet();
    using hosts = new Hosts();
    const [pooled, forwarded] = [await freePort(), await freePort()];
    const pooler = startPgBouncer(fleet.directory, pooled, server);
    const near = await fleet.agent("near");
    const far = await fleet.agent("far", { join: near.bind });
    await fleet.command(far, ["register", "db", "--port", `${pooled}`, "--protocol", "tcp"]);
    await fleet.command(near, ["forward", "db", `127.0.0.1:${forwarded}`]);
    const store = `postgres://postgres@127.0.0.1:${forwarded}/postgres`;
    await expect.poll(() => server.sql("SELECT 1", store), PATIENTLY).toHaveLength(1);
    await hosts.start(near.socket, store);
    await hosts.start(near.socket, store);
    await using node = await connect({ socket: near.socket });
    await payDuring(node, async (progress) => {
      hosts.running[0]?.child.kill("SIGKILL");
      await progress();
      await server.crash();
      await server.start();
      await progress();
      pooler.kill("SIGKILL");
      await once(pooler, "exit");
      startPgBouncer(fleet.directory, pooled, server);
      await progress();
      far.child.kill("SIGKILL");
      await far.exited;
      await fleet.agent("far", { join: near.bind });
      await progress();
    });
  },
);
