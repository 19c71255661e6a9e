/**
 * The memory of two agents while instances, policies and other agents come and go under requests. It
 * must be flat once the buffers are full. `--minutes` sets the duration; `--only fast` churns ten
 * times as fast. If SNAPSHOTS names a directory, heap snapshots of agent b in the middle and at the
 * end go there; writing them raises its RSS.
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { HeapSpaceInfo } from "node:v8";
import { INSPECTED, Inspector } from "../../test/integration/inspector.ts";
import { type AgentProcess, Fleet } from "../../test/support/fleet.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { residentBytes } from "../harness/processes.ts";
import { Measurements } from "../harness/report.ts";
import { Churn } from "./churn.ts";

/** Under an inspector, the command does not limit the young generation itself. */
const AS_INSTALLED = { NODE_OPTIONS: `${INSPECTED.NODE_OPTIONS} --max-semi-space-size=16` };
const DEFAULT_MINUTES = 40;
const SAMPLES = 20;
const FAST = 10;
/** At the usual speed. An instance lives for ten seconds at any speed. */
const INSTANCES_AT_A_TIME = 20;
const PAUSES_MS = {
  request: 40,
  misdial: 40,
  replaceInstance: 500,
  replacePolicy: 1_000,
  replaceAgent: 30_000,
};
const KINDS = [
  "heap after GC",
  "buffers after GC",
  "RSS",
  "young generation",
  "other spaces of V8",
] as const;
const MEMORY = `({ ...process.memoryUsage(), spaces: process.getBuiltinModule("v8").getHeapSpaceStatistics() })`;

interface Sample {
  readonly minute: number;
  /** In the order of KINDS. */
  readonly megabytes: readonly number[];
}

async function measure(agent: AgentProcess, snapshot: string | undefined): Promise<number[]> {
  using inspector = await Inspector.attach(agent);
  await inspector.send("HeapProfiler.collectGarbage");
  const { result } = (await inspector.send("Runtime.evaluate", {
    expression: MEMORY,
    returnByValue: true,
  })) as {
    readonly result: { readonly value: NodeJS.MemoryUsage & { readonly spaces: HeapSpaceInfo[] } };
  };
  const { heapUsed, arrayBuffers, spaces } = result.value;
  const committed = (isYoung: boolean) =>
    spaces
      .filter(({ space_name }) => space_name.startsWith("new_") === isYoung)
      .reduce((sum, space) => sum + space.physical_space_size, 0);
  const bytes = [
    heapUsed,
    arrayBuffers,
    residentBytes([agent.pid]),
    committed(true),
    committed(false),
  ];
  if (snapshot !== undefined) {
    await inspector.run(
      `process.getBuiltinModule("v8").writeHeapSnapshot(${JSON.stringify(snapshot)})`,
    );
  }
  return bytes.map((each) => each / 1e6);
}

/** By least squares, in megabytes per minute. */
function slopeOf(samples: readonly Sample[], kind: number): number {
  const middle = samples.reduce((sum, { minute }) => sum + minute, 0) / samples.length;
  let [covariance, variance] = [0, 0];
  for (const { minute, megabytes } of samples) {
    covariance += (minute - middle) * (megabytes[kind] ?? 0);
    variance += (minute - middle) ** 2;
  }
  return covariance / variance;
}

async function watch(agent: AgentProcess, options: BenchOptions): Promise<Sample[]> {
  const { minutes = DEFAULT_MINUTES, progress } = options;
  const startedAt = performance.now();
  const folder = process.env["SNAPSHOTS"];
  const samples: Sample[] = [];
  for (let at = 1; at <= SAMPLES; at += 1) {
    await sleep(Math.max(0, startedAt + (at * minutes * 60_000) / SAMPLES - performance.now()));
    const minute = (performance.now() - startedAt) / 60_000;
    const isKept = folder !== undefined && agent.name === "b" && at % (SAMPLES / 2) === 0;
    const snapshot = isKept ? join(folder, `${agent.name}-${at}.heapsnapshot`) : undefined;
    const megabytes = await measure(agent, snapshot);
    samples.push({ minute, megabytes });
    const figures = KINDS.map((kind, next) => `${kind} ${megabytes[next]?.toFixed(1)} MB`);
    progress(`${minute.toFixed(1)} min, ${agent.name}: ${figures.join(", ")}`);
  }
  return samples;
}

export async function run(options: BenchOptions): Promise<Outcome> {
  if (![undefined, "fast"].includes(options.only)) throw new Error("--only takes fast");
  await using fleet = new Fleet();
  const a = await fleet.agent("a", { env: AS_INSTALLED });
  const b = await fleet.agent("b", { env: AS_INSTALLED, join: a.bind });
  const port = await fleet.server((_, response) => response.end("ok"));
  const speed = options.only === "fast" ? FAST : 1;
  const churn = new Churn(fleet, [a, b], port, INSTANCES_AT_A_TIME * speed);
  await churn.prepare();
  const over = new AbortController();
  for (const agent of [a, b]) {
    void agent.exited.then((code) => {
      if (over.signal.aborted) return;
      options.progress(`${agent.name} has exited with ${code}:\n${agent.log().slice(-2_000)}`);
    });
  }
  const churning = Object.entries(PAUSES_MS).map(async ([step, pauseMs]) => {
    while (!over.signal.aborted) {
      await churn[step as keyof typeof PAUSES_MS]();
      await sleep(pauseMs / speed, undefined, { signal: over.signal }).catch(() => {});
    }
  });
  const watching = Promise.all([a, b].map((agent) => watch(agent, options)));
  const [series] = await Promise.all([watching.finally(() => over.abort()), ...churning]);
  const measurements = new Measurements();
  for (const [at, samples] of series.entries()) {
    for (const [kind, name] of KINDS.entries()) {
      const add = (what: string, unit: string, value: number) =>
        measurements.add(
          at === 0 ? "a" : "b",
          { case: `${name}, ${what}`, unit, better: "lower" },
          value,
        );
      add("at the end", "MB", samples.at(-1)?.megabytes[kind] ?? 0);
      add("slope of the second half", "MB/min", slopeOf(samples.slice(SAMPLES / 2), kind));
    }
  }
  const counts = Object.entries(churn.counts).map(([what, count]) => `${count} ${what}`);
  for (const [error, count] of churn.failures) counts.push(`${count} with ${error}`);
  const notes = [counts.join(", "), "heap and buffers are those of the main thread"];
  return { rows: measurements.rows(), skipped: [], versions: {}, notes };
}
