/**
 * A response of 256 MB through two agents, alone and beside a client with small requests, compared with the
 * same pairs of proxies as `http`. --only PROGRAM compares with one of them alone.
 */
import { Fleet } from "../../test/support/fleet.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { createCertificates } from "../harness/certificates.ts";
import { ask, startService, Workplace } from "../harness/processes.ts";
import { Measurements } from "../harness/report.ts";
import { inTurn } from "../harness/rounds.ts";
import type { LoadOrder, LoadResult } from "../http/client.ts";
import { SERVICE_HOST, startAgents, startProxies } from "../http/pairs.ts";
import type { DownloadOrder, DownloadResult } from "./client.ts";

const DEFAULT_ROUNDS = 5;
const DEFAULT_SECONDS = 2;
const WARM_UP_MS = 300;
/** Once per subject: JIT compilation. */
const FIRST_WARM_UP_MS = 3_000;

export async function run(options: BenchOptions): Promise<Outcome> {
  await using place = new Workplace();
  await using fleet = new Fleet();
  createCertificates(place.directory);
  const port = await startService(place, new URL("../http/service.ts", import.meta.url));
  const downloader = place.fork(new URL("client.ts", import.meta.url));
  const client = place.fork(new URL("../http/client.ts", import.meta.url));
  const { pairs, skipped, versions } = await startProxies(place, port, options.only);
  const subjects = [
    await startAgents(fleet, port),
    ...pairs,
    { name: "no proxy", port, pids: [] as readonly number[] },
  ];
  const seconds = options.seconds ?? DEFAULT_SECONDS;
  const orderOf = ({ port: at, pids }: (typeof subjects)[number], warmUpMs = WARM_UP_MS) => {
    return { port: at, pids, host: SERVICE_HOST, warmUpMs, seconds };
  };
  const download = (order: DownloadOrder) => ask<DownloadResult>(downloader, order);
  for (const subject of subjects) {
    options.progress(`warming up ${subject.name}`);
    await download(orderOf(subject, FIRST_WARM_UP_MS));
  }
  const measurements = new Measurements();
  const rounds = options.rounds ?? DEFAULT_ROUNDS;
  for (const [subject, round] of inTurn(subjects, rounds)) {
    options.progress(`round ${round + 1} of ${rounds}: ${subject.name}`);
    const { name, pids } = subject;
    const alone = await download(orderOf(subject));
    const cpuUs = pids.length === 0 ? undefined : alone.cpuUs / alone.megabytes;
    const speed = { case: "download", unit: "MB/s", better: "higher" } as const;
    measurements.add(name, speed, alone.megabytes / alone.seconds, cpuUs);
    const order: LoadOrder = { ...orderOf(subject), connections: 1 };
    const [small] = await Promise.all([
      ask<LoadResult>(client, order),
      download({ ...orderOf(subject), seconds: seconds + 1 }),
    ]);
    const latency = { case: "small requests meanwhile, p50", unit: "µs", better: "lower" } as const;
    measurements.add(name, latency, small.p50Us);
  }
  const notes = [
    "CPU µs/op: of both processes of a pair, per MB",
    "the other settings are those of the benchmark `http`",
  ];
  return { rows: measurements.rows(), skipped, versions, notes };
}
