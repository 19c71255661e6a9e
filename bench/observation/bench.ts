/**
 * What observation adds to a request: history, call graph, decision records and metrics, compared
 * with discarding the record. Parts for `--only`: "requests", "history".
 */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { Traffic } from "../../agent/observe/traffic.ts";
import { MetricsRegistry } from "../../agent/telemetry/metrics.ts";
import { createRequestMetrics } from "../../agent/telemetry/request-metrics.ts";
import type { DecisionRecord } from "../../core/record.ts";
import { Records } from "../../core/records.ts";
import { BUCKET_MS, BUCKETS, History } from "../../observe/history.ts";
import { NotableRequests } from "../../observe/notable.ts";
import { decisionRecord } from "../../test/agent/telemetry/record.ts";
import { Mesh } from "../../test/core/proxy-mesh.ts";
import { VirtualClock } from "../../test/support/virtual-clock.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { answerAll, DataPath, SERVICES } from "../harness/data-path.ts";
import { Measurements } from "../harness/report.ts";
import { inTurn } from "../harness/rounds.ts";

const DEFAULT_ROUNDS = 15;
const DEFAULT_SECONDS = 0.5;
const FLOWS = 512;
const REQUESTS_PER_FLOW = 20;

type OnRecord = (record: DecisionRecord) => void;

/** What an agent does with each record, without an access log or a collector. */
function createObservers(): OnRecord {
  const records = new Records();
  const notable = new NotableRequests();
  const traffic = new Traffic(new History(), undefined, new VirtualClock(), () => {});
  const metrics = createRequestMetrics(new MetricsRegistry());
  return (record) => {
    const recorded = { record, from: "", isNotable: notable.isNotable(record) };
    traffic.onRecord(recorded);
    records.add(recorded);
    metrics.onRecord(record);
  };
}

/** Fills ten minutes in which every flow is busy. */
function fillHistory(): { readonly nsPerRequest: number; readonly megabytes: number } {
  const attempts = decisionRecord({}).attempts.slice(-1);
  const flows = Array.from({ length: FLOWS }, (_, at) => {
    const record = decisionRecord({ service: `shop/service-${at % 64}`, attempts });
    return { record, from: `shop/caller-${Math.floor(at / 64)}` };
  });
  const before = usedBytes();
  const history = new History();
  let spentMs = 0;
  for (let bucket = 1; bucket <= BUCKETS; bucket += 1) {
    history.advance(bucket * BUCKET_MS);
    const startedAt = performance.now();
    for (let request = 0; request < REQUESTS_PER_FLOW; request += 1) {
      for (const { record, from } of flows) history.onRecord(record, from);
    }
    spentMs += performance.now() - startedAt;
  }
  history.advance((BUCKETS + 1) * BUCKET_MS);
  const megabytes = (usedBytes() - before) / 1e6;
  if (history.flowsAfter(0).length < FLOWS) throw new Error("flows are missing");
  return { nsPerRequest: (1e6 * spentMs) / (BUCKETS * FLOWS * REQUESTS_PER_FLOW), megabytes };
}

function usedBytes(): number {
  setFlagsFromString("--expose-gc");
  (runInNewContext("gc") as () => void)();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

export function run({ only, ...options }: BenchOptions): Promise<Outcome> {
  const measurements = new Measurements();
  const rounds = options.rounds ?? DEFAULT_ROUNDS;
  if (only !== "history") {
    const subjects = [
      new DataPath("observed", new Mesh(1, SERVICES, answerAll), createObservers()),
      new DataPath("not observed", new Mesh(1, SERVICES, answerAll)),
    ];
    const seconds = options.seconds ?? DEFAULT_SECONDS;
    for (const subject of subjects) subject.measure(2 * seconds);
    for (const [subject] of inTurn(subjects, rounds)) {
      const which = { case: "CPU per request", unit: "µs", better: "lower" } as const;
      measurements.add(subject.name, which, subject.measure(seconds));
    }
  }
  if (only !== "requests") {
    for (let round = 0; round < Math.min(rounds, 3); round += 1) {
      const { nsPerRequest, megabytes } = fillHistory();
      const time = { case: "added to the history", unit: "ns/request", better: "lower" } as const;
      measurements.add("history", time, nsPerRequest);
      const memory = { case: "ten minutes, 512 busy flows", unit: "MB", better: "lower" } as const;
      measurements.add("history", memory, megabytes);
    }
  }
  const notes = ["both nodes of the data path; no system calls, no encryption"];
  return Promise.resolve({ rows: measurements.rows(), skipped: [], versions: {}, notes });
}
