/**
 * Whether spans are lost under the load of the HTTP benchmark, and what they cost: every request is sampled,
 * and a collector counts what arrives. --only PROTOCOL measures one of OTLP's protocols.
 */
import type { ChildProcess } from "node:child_process";
import { setTimeout as delay } from "node:timers/promises";
import { type AgentProcess, Fleet } from "../../test/integration/fleet.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { ask, firstMessage, startService, Workplace } from "../harness/processes.ts";
import { Measurements } from "../harness/report.ts";
import type { LoadOrder, LoadResult } from "../http/client.ts";
import { SERVICE_HOST, startAgents } from "../http/pairs.ts";

const NO_EXPORT = "no export";
const PROTOCOLS = [NO_EXPORT, "http/json", "http/protobuf", "grpc"];
const DEFAULT_SECONDS = 5;
const WARM_UP_MS = 3_000;
/** For the last requests to end, and to be counted. */
const SETTLE_MS = 500;

export async function run(options: BenchOptions): Promise<Outcome> {
  await using place = new Workplace();
  const servicePort = await startService(place, new URL("../http/service.ts", import.meta.url));
  const client = place.fork(new URL("../http/client.ts", import.meta.url));
  const collector = place.fork(new URL("collector.ts", import.meta.url));
  const ports = await firstMessage<Record<"http" | "grpc", number>>(collector);
  const measurements = new Measurements();
  for (const protocol of PROTOCOLS.filter((each) => each === (options.only ?? each))) {
    for (const threads of ["0", "1"]) {
      options.progress(`${protocol}, ${threads} data threads`);
      const exporting = {
        OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `http://127.0.0.1:${ports[protocol === "grpc" ? "grpc" : "http"]}`,
        OTEL_EXPORTER_OTLP_PROTOCOL: protocol,
      };
      const env = { GRAPEVINE_DATA_THREADS: threads, ...(protocol === NO_EXPORT ? {} : exporting) };
      await using fleet = new Fleet();
      const before = await spansAt(collector);
      const { front, port, pids } = await startAgents(fleet, servicePort, "http", env);
      const seconds = options.seconds ?? DEFAULT_SECONDS;
      const order: LoadOrder = {
        port,
        pids,
        host: SERVICE_HOST,
        connections: 64,
        warmUpMs: WARM_UP_MS,
        seconds,
      };
      const load = await ask<LoadResult>(client, order);
      await delay(SETTLE_MS);
      const requests = await requestsOf(front);
      front.child.kill("SIGTERM");
      await front.exited;
      const of = (what: string, unit: string, better: "higher" | "lower") => ({
        case: `${threads} data threads, ${what}`,
        unit,
        better,
      });
      const rate = load.completed / load.seconds;
      measurements.add(
        protocol,
        of("throughput", "req/s", "higher"),
        rate,
        load.cpuUs / load.completed,
      );
      if (protocol === NO_EXPORT) continue;
      const lost = requests - ((await spansAt(collector)) - before);
      measurements.add(protocol, of("lost", "spans", "lower"), lost);
    }
  }
  const notes = [
    "lost: requests that the agent has counted, less the spans that the collector has",
  ];
  return { rows: measurements.rows(), skipped: [], versions: {}, notes };
}

async function spansAt(collector: ChildProcess): Promise<number> {
  return (await ask<{ spans: number }>(collector, {})).spans;
}

async function requestsOf({ admin }: AgentProcess): Promise<number> {
  const metrics = await (await fetch(`http://${admin}/metrics`)).text();
  const counts = [...metrics.matchAll(/^grapevine_requests_total\S* (\d+)/gm)];
  return counts.reduce((sum, [, count]) => sum + Number(count), 0);
}
