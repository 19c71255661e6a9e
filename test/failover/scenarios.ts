/** The faults in the table of docs/guides/actors.md. Each returns the node through which accounts are read. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { ActorReferences } from "../../index.ts";
import { eventually } from "../support/polling.ts";
import type { PostgresServer } from "../system/postgres-server.ts";
import { end, type Stage } from "./stage.ts";

/** Longer than a call waits, and than an agent waits for a frozen host. */
const OUTAGE_MS = 8_000;
const INTERRUPTIONS = 30;

export interface Scenario {
  readonly id: string;
  readonly fault: string;
  readonly store: "PostgreSQL" | "SQLite";
  /** Only with an asynchronous standby, or for the moment before a copy is noticed. */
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

/** Like `twoHosts`, but each reaches the server through an address of its own. */
async function twoAddresses(stage: Stage, server: PostgresServer) {
  const a = await stage.fleet.agent("a");
  const b = await stage.fleet.agent("b", { join: a.bind });
  const [near, far] = [await stage.addressOf(server), await stage.addressOf(server)];
  const [, host] = await Promise.all([stage.host(a, near.url()), stage.host(b, far.url())]);
  return { a, near, far, host, node: await stage.caller(a) };
}

async function synchronousPair(stage: Stage) {
  const primary = await stage.postgres();
  const standby = await stage.postgres(primary);
  await primary.requireStandby();
  return { primary, standby };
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
      const { primary, standby } = await synchronousPair(stage);
      const { node } = await twoHosts(stage, primary);
      await primary.crash();
      await takeOver(standby, primary);
      return node;
    },
  },
  {
    id: "canceled",
    fault: "waits for the standby are canceled, then the primary is lost",
    store: "PostgreSQL",
    async play(stage) {
      const { primary, standby } = await synchronousPair(stage);
      const { node } = await twoHosts(stage, primary);
      await standby.crash();
      for (let count = 0; count < INTERRUPTIONS; await sleep(20)) {
        const action = count % 5 === 4 ? "pg_terminate_backend" : "pg_cancel_backend";
        count += Math.min(1, await primary.interruptWaits(action));
      }
      await primary.crash();
      await standby.start();
      await takeOver(standby, primary);
      return node;
    },
  },
  {
    id: "staggered",
    fault: "the primary is lost; hosts switch at different moments",
    store: "PostgreSQL",
    async play(stage) {
      const { primary, standby } = await synchronousPair(stage);
      const { near, far, node } = await twoAddresses(stage, primary);
      await primary.crash();
      await standby.promote();
      near.pointAt(standby);
      await sleep(OUTAGE_MS);
      far.pointAt(standby);
      await stage.ledger.progress();
      if (stage.problems.includes("is a copy")) throw new Error("a host raised a false alarm");
      return node;
    },
  },
  {
    id: "promoted",
    fault: "a synchronous standby is promoted while its primary lives",
    store: "PostgreSQL",
    async play(stage) {
      const { primary, standby } = await synchronousPair(stage);
      const { a, near, far, node } = await twoAddresses(stage, primary);
      await standby.promote();
      far.pointAt(standby);
      await stage.finding(a, "store_mismatch");
      await primary.crash();
      near.pointAt(standby);
      return node;
    },
  },
  {
    id: "snapshot",
    fault: "a host starts on a snapshot",
    store: "PostgreSQL",
    async play(stage) {
      const server = await stage.postgres();
      const { b, node } = await twoHosts(stage, server);
      const snapshot = await stage.postgres(server, "snapshot");
      await stage.host(b, snapshot.url(), "store_mismatch");
      await stage.finding(b, "store_mismatch");
      return node;
    },
  },
  {
    id: "diverged",
    fault: "a running host comes to use a snapshot",
    store: "PostgreSQL",
    mayLose: true,
    async play(stage) {
      const server = await stage.postgres();
      const { a, far, host, node } = await twoAddresses(stage, server);
      far.pointAt(await stage.postgres(server, "snapshot"));
      await stage.finding(a, "store_mismatch");
      await end(host, "SIGTERM");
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
