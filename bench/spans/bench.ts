/**
 * Whether spans are lost under the load of the HTTP benchmark, and what they cost: every request is sampled,
 * and a collector counts what arrives. --only PROTOCOL measures one of OTLP's protocols.
 *
 * On a machine with few cores, two agents that export cannot reach the rate that they have without export. All
 * spans come from the caller's agent, so the case with the service on that agent puts a higher rate through it.
 */
import type { ChildProcess } from "node:child_process";
import { setTimeout as delay } from "node:timers/promises";
import { type AgentProcess, Fleet } from "../../test/support/fleet.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { ask, firstMessage, startService, Workplace } from "../harness/processes.ts";
import { Measurements } from "../harness/report.ts";
import type { LoadOrder, LoadResult } from "../http/client.ts";
import { SERVICE_HOST, startAgents } from "../http/pairs.ts";

const NO_EXPORT = "no export";
const PROTOCOLS = ["http/json", "http/protobuf", "grpc"];
const DEFAULT_SECONDS = 5;
const WARM_UP_MS = 3_000;
/** For the last requests to end, and to be counted. */
const SETTLE_MS = 500;

/** What all cases share. */
interface Rig {
  readonly servicePort: number;
  readonly client: ChildProcess;
  readonly collector: ChildProcess;
  readonly ports: Readonly<Record<"http" | "grpc", number>>;
  readonly seconds: number;
}

export async function run(options: BenchOptions): Promise<Outcome> {
  await using place = new Workplace();
  const servicePort = await startService(place, new URL("../http/service.ts", import.meta.url));
  const client = place.fork(new URL("../http/client.ts", import.meta.url));
  const collector = place.fork(new URL("collector.ts", import.meta.url));
  const ports = await firstMessage<Rig["ports"]>(collector);
  const seconds = options.seconds ?? DEFAULT_SECONDS;
  const rig = { servicePort, client, collector, ports, seconds };
  const measurements = new Measurements();
  const protocols = PROTOCOLS.filter((each) => each === (options.only ?? each));
  for (const threads of [0, 1]) {
    let usualRate = Number.NaN;
    const cases = protocols.flatMap((protocol) => [2, 1].map((agents) => ({ protocol, agents })));
    for (const { protocol, agents } of [{ protocol: NO_EXPORT, agents: 2 }, ...cases]) {
      const name = `${agents === 1 ? "one agent" : "two agents"}, ${threads} data threads`;
      options.progress(`${protocol}, ${name}`);
      const { load, lost } = await measure(rig, protocol, agents, threads);
      const of = (what: string, unit: string, better: "higher" | "lower") => ({
        case: `${name}, ${what}`,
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
      if (protocol === NO_EXPORT) usualRate = rate;
      else {
        measurements.add(protocol, of("load", "%", "higher"), (100 * rate) / usualRate);
        measurements.add(protocol, of("lost", "spans", "lower"), lost);
      }
    }
  }
  const notes = [
    "load: the throughput, against that of two agents without export, which is the HTTP benchmark's",
    "lost: requests that the agent has counted, less the spans that the collector has",
  ];
  return { rows: measurements.rows(), skipped: [], versions: {}, notes };
}

async function measure(
  { servicePort, client, collector, ports, seconds }: Rig,
  protocol: string,
  agents: number,
  threads: number,
): Promise<{ load: LoadResult; lost: number }> {
  const exporting = {
    OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `http://127.0.0.1:${ports[protocol === "grpc" ? "grpc" : "http"]}`,
    OTEL_EXPORTER_OTLP_PROTOCOL: protocol,
  };
  const env = {
    GRAPEVINE_DATA_THREADS: `${threads}`,
    ...(protocol === NO_EXPORT ? {} : exporting),
  };
  await using fleet = new Fleet();
  const before = await spansAt(collector);
  const { front, pids } =
    agents === 1
      ? await startAlone(fleet, servicePort, env)
      : await startAgents(fleet, servicePort, "http", env);
  const order: LoadOrder = {
    port: Number(front.proxy.split(":").at(-1)),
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
  return { load, lost: requests - ((await spansAt(collector)) - before) };
}

async function startAlone(
  fleet: Fleet,
  servicePort: number,
  env: Record<string, string>,
): Promise<{ front: AgentProcess; pids: number[] }> {
  const front = await fleet.agent("front", { env });
  const { code, stderr } = await fleet.command(front, [
    "register",
    "bench",
    "--port",
    `${servicePort}`,
  ]);
  if (code !== 0) throw new Error(`cannot register the service: ${stderr}`);
  return { front, pids: [front.pid] };
}

async function spansAt(collector: ChildProcess): Promise<number> {
  return (await ask<{ spans: number }>(collector, {})).spans;
}

async function requestsOf({ admin }: AgentProcess): Promise<number> {
  const metrics = await (await fetch(`http://${admin}/metrics`)).text();
  const counts = [...metrics.matchAll(/^grapevine_requests_total\S* (\d+)/gm)];
  return counts.reduce((sum, [, count]) => sum + Number(count), 0);
}
