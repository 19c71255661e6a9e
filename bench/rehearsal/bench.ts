/**
 * The speed of rehearsals. `--only speed`: requests per CPU second, counting every hop, for meshes of
 * several sizes, or of `--nodes`. `--only sweep`: the screened sweep of 50 hosts. `--only ranking` also
 * runs all of its failures in full, which takes long, and compares the two rankings. `--only capture`: what
 * `sim capture` costs an agent.
 */
import { availableParallelism } from "node:os";
import type { RunOrder, RunResult } from "../../rehearsal/run.ts";
import { Runner } from "../../rehearsal/runner.ts";
import { sweep } from "../../rehearsal/sweep.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { Measurements } from "../harness/report.ts";
import { measureCapture } from "./capture-cost.ts";
import { largeMesh } from "./large-mesh.ts";

const PARTS = ["speed", "sweep", "ranking", "capture"];
const PER_SECOND = 5_000;
const SWEPT_HOSTS = 50;
const WORST = 10;
const CALM = { name: "calm", steps: [], expectations: [], beforeMs: 0, afterMs: 0 };

async function measureSpeed(hosts: number, seconds: number, measurements: Measurements) {
  await using runner = new Runner({ threads: 1 });
  const file = { spec: largeMesh(hosts, PER_SECOND), policies: [] };
  for (const forMs of [seconds * 1_000, 3 * seconds * 1_000]) {
    const order: RunOrder = { file, scenario: { ...CALM, forMs }, seed: 1 };
    const before = process.cpuUsage();
    const [{ requests }] = (await runner.runAll("calm", [order])) as [RunResult];
    const { user, system } = process.cpuUsage(before);
    const which = {
      case: `${forMs / 1_000} s of traffic`,
      unit: "requests/CPU s",
      better: "higher",
    } as const;
    measurements.add(`${hosts} hosts`, which, (requests * 1e6) / (user + system));
  }
}

export async function run(options: BenchOptions): Promise<Outcome> {
  const { only, nodes, seconds = 20, rounds = 5, progress } = options;
  if (only !== undefined && !PARTS.includes(only)) throw new Error(`--only takes ${PARTS}`);
  const measurements = new Measurements();
  if (only === "capture") {
    await measureCapture(rounds, measurements);
    return { rows: measurements.rows(), skipped: [], versions: {}, notes: [] };
  }
  const notes = [
    `${PER_SECOND} requests a second; 3 services for every 5 hosts; forming the mesh counts`,
  ];
  for (const hosts of (only ?? "speed") === "speed" ? (nodes ? [nodes] : [2, 50, 500]) : []) {
    progress(`${hosts} hosts`);
    await measureSpeed(hosts, seconds, measurements);
  }
  if (only !== "speed") {
    const onProgress = (what: string, done: number, runs: number) =>
      progress(`${what}: ${done} of ${runs}`);
    await using runner = new Runner({ threads: availableParallelism(), onProgress });
    const file = { spec: largeMesh(nodes ?? SWEPT_HOSTS), policies: [] };
    const question = { file, seeds: [1], forMs: 30_000, isFull: false };
    const startedAt = performance.now();
    const { failures } = await sweep(question, runner);
    const which = {
      case: `sweep of ${failures.length} failures`,
      unit: "s",
      better: "lower",
    } as const;
    measurements.add("screened", which, (performance.now() - startedAt) / 1_000);
    if (only === "ranking") {
      const full = await sweep({ ...question, isFull: true }, runner);
      const rankOf = (name: string) => 1 + failures.findIndex(({ failure }) => failure === name);
      const ranks = full.failures.slice(0, WORST).map(({ failure }) => rankOf(failure));
      notes.push(
        `the ${WORST} worst of the full sweep have the ranks ${ranks.join(", ")} when screened`,
      );
    }
  }
  return { rows: measurements.rows(), skipped: [], versions: {}, notes };
}
