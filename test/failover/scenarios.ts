/** The faults in the table of docs/actors.md. Each returns the node through which accounts are read. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { ActorReferences } from "../../index.ts";
import { eventually } from "../integration/fleet.ts";
import type { PostgresServer } from "../system/postgres-server.ts";
import { end, type Stage } from "./stage.ts";

/** Longer than a call waits, and than an agent waits for a frozen host. */
const OUTAGE_MS = 8_000;

export interface Scenario {
  readonly id: string;
  readonly fault: string;
  readonly store: "PostgreSQL" | "SQLite";
  /** Only with an asynchronous standby. */
  readonly mayLose?: true;
  play(stage: Stage): Promise<ActorReferences>;
}

/** Two agents with a host each, and payments through the first. */
async function twoHosts(stage: Stage, server: PostgresServer) {
  const a = await stage.fleet.agent("a");
  const b = await stage.fleet.agent("b", { join: a.bind });
  const [, host] = await Promise.all([stage.host(a, server.url()), stage.host(b, server.url())]);
  return { b, host, node: await stage.caller(a) };
}

/** The standby takes the address of the primary, which has crashed. */
async function takeOver(standby: PostgresServer, primary: PostgresServer): Promise<void> {
  await standby.promote();
  await standby.crash();
  standby.port = primary.port;
  await standby.start();
}

export const SCENARIOS: readonly Scenario[] = [
  {
    id: "join",
    fault: "a host joins, another leaves",
    store: "PostgreSQL",
    async play(stage) {
      const server = await stage.postgres();
      const { b, host, node } = await twoHosts(stage, server);
      await stage.host(b, server.url());
      await stage.ledger.progress();
      await end(host, "SIGTERM");
      return node;
    },
  },
  {
    id: "kill",
    fault: "a process is killed",
    store: "PostgreSQL",
    async play(stage) {
      const { host, node } = await twoHosts(stage, await stage.postgres());
      await end(host, "SIGKILL");
      return node;
    },
  },
  {
    id: "freeze",
    fault: "a host and its agent are frozen",
    store: "PostgreSQL",
    async play(stage) {
      const { b, host, node } = await twoHosts(stage, await stage.postgres());
      for (const child of [host, b.child]) child.kill("SIGSTOP");
      await stage.ledger.progress();
      for (const child of [host, b.child]) child.kill("SIGCONT");
      await sleep(OUTAGE_MS);
      return node;
    },
  },
  {
    id: "partition",
    fault: "two owners that cannot reach each other",
    store: "PostgreSQL",
    async play(stage) {
      const server = await stage.postgres();
      const [a, b] = [await stage.fleet.agent("a"), await stage.fleet.agent("b")];
      for (const agent of [a, b]) await stage.host(agent, server.url());
      await stage.caller(b);
      const node = await stage.caller(a);
      await sleep(OUTAGE_MS);
      return node;
    },
  },
  {
    id: "restart",
    fault: "the store crashes and restarts",
    store: "PostgreSQL",
    async play(stage) {
      const server = await stage.postgres();
      const { node } = await twoHosts(stage, server);
      await server.crash();
      await sleep(OUTAGE_MS);
      await server.start();
      return node;
    },
  },
  {
    id: "synchronous",
    fault: "the primary is lost; synchronous standby",
    store: "PostgreSQL",
    async play(stage) {
      const primary = await stage.postgres();
      const standby = await stage.postgres(primary);
      await primary.sql("ALTER SYSTEM SET synchronous_standby_names = '*'");
      await primary.sql("SELECT pg_reload_conf()");
      const { node } = await twoHosts(stage, primary);
      await primary.crash();
      await takeOver(standby, primary);
      return node;
    },
  },
  {
    id: "asynchronous",
    fault: "the primary is lost; asynchronous standby",
    store: "PostgreSQL",
    mayLose: true,
    async play(stage) {
      const primary = await stage.postgres();
      const standby = await stage.postgres(primary);
      const standbys = () => primary.sql("SELECT 1 FROM pg_stat_replication");
      await eventually("the standby", 30_000, standbys, ({ length }) => length > 0);
      const { node } = await twoHosts(stage, primary);
      if (!stage.problems.includes("only asynchronous standbys")) throw new Error("no host warned");
      // On loopback, a standby lags only while it is down.
      await standby.crash();
      await stage.ledger.progress();
      await primary.crash();
      await standby.start();
      await takeOver(standby, primary);
      return node;
    },
  },
  {
    id: "sqlite",
    fault: "the machine with the file is down",
    store: "SQLite",
    async play(stage) {
      const store = join(stage.fleet.directory, "actors.db");
      const a = await stage.fleet.agent("a");
      const b = await stage.fleet.agent("b", { join: a.bind });
      const host = await stage.host(b, store);
      const node = await stage.caller(a);
      await Promise.all([end(host, "SIGKILL"), end(b.child, "SIGKILL")]);
      await sleep(OUTAGE_MS);
      await stage.host(await stage.fleet.agent("b", { join: a.bind }), store);
      return node;
    },
  },
];
