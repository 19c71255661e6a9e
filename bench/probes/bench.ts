/**
 * How fast an agent answers probes while requests keep its event loop busy. The agent has a core of
 * its own; client, service and prober share the other one.
 */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Fleet } from "../../test/support/fleet.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { findProgram } from "../harness/machine.ts";
import { ask, cpuMicros, firstMessage, Workplace } from "../harness/processes.ts";
import { Measurements } from "../harness/report.ts";
import type { LoadOrder, LoadResult } from "../http/client.ts";
import { OWN_NAME, SERVICE_HOST } from "../http/pairs.ts";
import { Pinger } from "./pinger.ts";

const CONNECTIONS = 64;
const DEFAULT_ROUNDS = 3;
const DEFAULT_SECONDS = 5;
const INTERVAL_MS = 10;
const WARM_UP_MS = 500;
const TURNS_TIMEOUT_MS = 10_000;

export async function run(options: BenchOptions): Promise<Outcome> {
  const notes = [
    `${CONNECTIONS} connections request 1 KB responses continuously; a ping every ${INTERVAL_MS} ms`,
  ];
  if (findProgram("taskset") === undefined || availableParallelism() < 2) {
    const skipped = [{ subject: OWN_NAME, why: "needs two cores and taskset (util-linux)" }];
    return { rows: [], skipped, versions: {}, notes };
  }
  await using place = new Workplace();
  await using fleet = new Fleet();
  await using pinger = await Pinger.start(place.directory);
  const service = place.fork(new URL("../http/service.ts", import.meta.url));
  const { port } = await firstMessage<{ port: number }>(service);
  const client = place.fork(new URL("../http/client.ts", import.meta.url));
  const turnsFile = join(place.directory, "turns.json");
  const preload = fileURLToPath(new URL("turns.ts", import.meta.url));
  const env = { NODE_OPTIONS: `--import ${preload}`, BENCH_TURNS: turnsFile };
  const agent = await fleet.agent("busy", { env });
  execFileSync("taskset", ["-a", "-p", "-c", "0", `${agent.pid}`]);
  for (const pid of [service.pid, client.pid, process.pid]) {
    execFileSync("taskset", ["-a", "-p", "-c", "1", `${pid}`]);
  }
  await fleet.command(agent, ["register", "bench", "--port", `${port}`]);
  const peer = await pinger.connect(agent.bind);
  const order: LoadOrder = {
    port: Number(agent.proxy.split(":").at(-1)),
    pids: [agent.pid],
    host: SERVICE_HOST,
    connections: CONNECTIONS,
    warmUpMs: WARM_UP_MS,
    seconds: options.seconds ?? DEFAULT_SECONDS,
  };
  const measurements = new Measurements();
  const add = (what: string, unit: string, value: number) =>
    measurements.add(OWN_NAME, { case: what, unit, better: "lower" }, value);
  for (let round = 0; round < (options.rounds ?? DEFAULT_ROUNDS); round += 1) {
    options.progress(`round ${round + 1}`);
    addQuantiles("at rest", await pinger.measure(peer, 1, INTERVAL_MS), add);
    const load = ask<LoadResult>(client, order);
    await new Promise((resolve) => setTimeout(resolve, WARM_UP_MS));
    const [before, startedAt] = [cpuMicros([agent.pid]), performance.now()];
    process.kill(agent.pid, "SIGUSR2");
    const answers = await pinger.measure(peer, order.seconds - 1, INTERVAL_MS);
    const cpuMs = (cpuMicros([agent.pid]) - before) / 1_000;
    add("under load, CPU of the agent", "%", (100 * cpuMs) / (performance.now() - startedAt));
    process.kill(agent.pid, "SIGUSR2");
    await load;
    add(
      "CPU time of the turn that a probe waits for, p99",
      "ms",
      longTurnMs(await take(turnsFile)),
    );
    addQuantiles("under load", answers, add);
  }
  return { rows: measurements.rows(), skipped: [], versions: {}, notes };
}

/** The agent writes the file some time after the signal; the next round must not read it again. */
async function take(turnsFile: string): Promise<readonly number[]> {
  const deadline = performance.now() + TURNS_TIMEOUT_MS;
  while (!existsSync(turnsFile)) {
    if (performance.now() > deadline) throw new Error("the agent did not write its turns");
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  const turnsMs = JSON.parse(readFileSync(turnsFile, "utf8")) as readonly number[];
  rmSync(turnsFile);
  return turnsMs;
}

/** A probe meets a turn the sooner, the longer it takes: 99 of 100 meet one of at most this length. */
function longTurnMs(turnsMs: readonly number[]): number {
  const sorted = turnsMs.toSorted((one, other) => one - other);
  let left = 0.99 * sorted.reduce((sum, ms) => sum + ms, 0);
  for (const ms of sorted) {
    left -= ms;
    if (left <= 0) return ms;
  }
  return 0;
}

function addQuantiles(
  when: string,
  answersMs: readonly number[],
  add: (what: string, unit: string, value: number) => void,
): void {
  const sorted = answersMs.toSorted((one, other) => one - other);
  for (const [name, share] of [
    ["p50", 0.5],
    ["p99", 0.99],
    ["longest", 1],
  ] as const) {
    const at = Math.min(sorted.length - 1, Math.floor(sorted.length * share));
    add(`probe answered ${when}, ${name}`, "ms", sorted[at] as number);
  }
}
