/**
 * Durable counters behind HTTP, beside workerd's Durable Objects and Restate. Both peers are installed
 * from npm on first use. Restate calls home when it starts, so the measurement runs in a network
 * namespace that has only loopback, which needs root.
 */
import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { findProgram } from "../harness/machine.ts";
import { firstMessage, Workplace } from "../harness/processes.ts";
import type { Row } from "../harness/report.ts";
import { PEER_FOLDER, PEER_PACKAGES } from "./subjects.ts";

const NOTES = [
  "each request adds 1 to a counter with 200 bytes of state, and is answered after fsync",
  "wrk has as many connections as there are counters; the totals are checked against the responses",
  "SQLite, PostgreSQL: the agent's proxy and a connected program; embedded: node:http and createNode",
  "CPU µs/op: all processes of a subject, including agent and database",
];

async function installPeers(): Promise<void> {
  mkdirSync(PEER_FOLDER, { recursive: true });
  writeFileSync(join(PEER_FOLDER, "package.json"), JSON.stringify({ dependencies: PEER_PACKAGES }));
  await promisify(execFile)("npm", ["install", "--ignore-scripts", "--prefix", PEER_FOLDER]);
}

export async function run({ rounds = 5, seconds = 2, progress }: BenchOptions): Promise<Outcome> {
  if (process.getuid?.() !== 0) throw new Error("run this as root: it needs a network namespace");
  if (findProgram("wrk") === undefined) throw new Error("wrk is missing: apt-get install wrk");
  progress("installing workerd and Restate");
  await installPeers();
  await using place = new Workplace();
  const isolated = place.fork(new URL("measure.ts", import.meta.url), [`${rounds}`, `${seconds}`], {
    execPath: "unshare",
    execArgv: ["--net", process.execPath],
  });
  const { rows } = await firstMessage<{ rows: Row[] }>(isolated);
  return { rows, skipped: [], notes: NOTES, versions: PEER_PACKAGES };
}
