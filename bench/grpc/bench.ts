/**
 * Unary gRPC calls through two agents, compared with Envoy: HTTP/2 on every hop, 64 calls in flight on four
 * connections.
 */
import { Fleet } from "../../test/support/fleet.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { createCertificates } from "../harness/certificates.ts";
import { ask, startService, Workplace } from "../harness/processes.ts";
import { Measurements } from "../harness/report.ts";
import { inTurn } from "../harness/rounds.ts";
import { SERVICE_HOST, startAgents, startProxies } from "../http/pairs.ts";
import type { GrpcOrder, GrpcResult } from "./client.ts";

const CONNECTIONS = 4;
const CALLS = 16;
const DEFAULT_ROUNDS = 5;
const DEFAULT_SECONDS = 2;
const WARM_UP_MS = 300;
/** Once per subject: JIT compilation. */
const FIRST_WARM_UP_MS = 6_000;

export async function run(options: BenchOptions): Promise<Outcome> {
  await using place = new Workplace();
  await using fleet = new Fleet();
  createCertificates(place.directory);
  const port = await startService(place, new URL("service.ts", import.meta.url));
  const client = place.fork(new URL("client.ts", import.meta.url));
  const { pairs, skipped, versions } = await startProxies(place, port, "envoy", "http2");
  const subjects = [await startAgents(fleet, port, "grpc"), ...pairs];
  const load = (subject: (typeof subjects)[number], warmUpMs: number) => {
    const order: GrpcOrder = {
      port: subject.port,
      pids: subject.pids,
      host: SERVICE_HOST,
      connections: CONNECTIONS,
      calls: CALLS,
      warmUpMs,
      seconds: options.seconds ?? DEFAULT_SECONDS,
    };
    return ask<GrpcResult>(client, order);
  };
  for (const subject of subjects) {
    options.progress(`warming up ${subject.name}`);
    await load(subject, FIRST_WARM_UP_MS);
  }
  const measurements = new Measurements();
  const rounds = options.rounds ?? DEFAULT_ROUNDS;
  for (const [subject, round] of inTurn(subjects, rounds)) {
    options.progress(`round ${round + 1} of ${rounds}: ${subject.name}`);
    const { completed, seconds, cpuUs } = await load(subject, WARM_UP_MS);
    const speed = { case: "unary calls", unit: "calls/s", better: "higher" } as const;
    measurements.add(subject.name, speed, completed / seconds, cpuUs / completed);
    const cost = { case: "CPU time per call", unit: "µs", better: "lower" } as const;
    measurements.add(subject.name, cost, cpuUs / completed);
  }
  const notes = [`${CONNECTIONS} connections with ${CALLS} calls of 100 bytes in flight on each`];
  return { rows: measurements.rows(), skipped, versions, notes };
}
