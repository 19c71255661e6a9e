/**
 * The CPU time of ordinary traffic other than a keep-alive GET, beside HAProxy's pair with HTTP/2
 * between the proxies. --only SHAPE measures one of SHAPES; --seconds is rounded up for wrk.
 */
import { Fleet } from "../../test/support/fleet.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { createCertificates } from "../harness/certificates.ts";
import { findProgram, versionOf } from "../harness/machine.ts";
import { cpuMicros, Workplace } from "../harness/processes.ts";
import type { Pair } from "../harness/proxy-pair.ts";
import { Measurements } from "../harness/report.ts";
import { inTurn } from "../harness/rounds.ts";
import {
  HTTP2_CONNECTIONS,
  IN_FLIGHT,
  missingPrograms,
  SHAPES,
  type Shape,
  sendLoad,
} from "./load.ts";
import { pairFor, startGrapevine, startHaproxy, startNginx } from "./subjects.ts";

const DEFAULT_ROUNDS = 5;
const DEFAULT_SECONDS = 2;
/** For each shape. V8 needs longer than HAProxy, which only has to connect. */
const WARM_UP_SECONDS = 7;
const PEER_WARM_UP_SECONDS = 2;

export async function run(options: BenchOptions): Promise<Outcome> {
  const shapes = selectShapes(options.only);
  const skipped = missingPrograms();
  if (skipped.length > 0) return { rows: [], skipped, versions: {}, notes: [] };
  const [nginx, haproxy] = [findProgram("nginx") as string, findProgram("haproxy") as string];
  await using place = new Workplace();
  await using fleet = new Fleet();
  createCertificates(place.directory);
  const port = await startNginx(place, nginx);
  const own = await startGrapevine(place, fleet, port);
  const peer = await startHaproxy(place, haproxy, port);
  for (const shape of shapes) {
    options.progress(`warming up: ${shape.title}`);
    await sendLoad(shape, pairFor(shape, own).port, WARM_UP_SECONDS);
    await sendLoad(shape, pairFor(shape, peer).port, PEER_WARM_UP_SECONDS);
  }
  const measurements = new Measurements();
  const rounds = options.rounds ?? DEFAULT_ROUNDS;
  const seconds = Math.ceil(options.seconds ?? DEFAULT_SECONDS);
  for (const shape of shapes) {
    options.progress(`${rounds} rounds: ${shape.title}`);
    for (const [subject] of inTurn([own, peer], rounds)) {
      await measure(measurements, shape, pairFor(shape, subject), seconds);
    }
  }
  const versions = { haproxy: versionOf(haproxy, "-v"), nginx: versionOf(nginx, "-v") };
  return { rows: measurements.rows(), skipped, versions, notes: NOTES };
}

function selectShapes(only: string | undefined): readonly Shape[] {
  const shapes = SHAPES.filter(({ id }) => only === undefined || id === only);
  if (shapes.length > 0) return shapes;
  throw new Error(`--only must be one of ${SHAPES.map(({ id }) => id).join(", ")}, not ${only}`);
}

async function measure(
  measurements: Measurements,
  shape: Shape,
  { name, port, pids }: Pair,
  seconds: number,
): Promise<void> {
  let before = 0;
  const completed = await sendLoad(shape, port, seconds, {
    onCounting: () => {
      before = cpuMicros(pids);
    },
  });
  const cpuUs = (cpuMicros(pids) - before) / completed;
  measurements.add(name, { case: shape.title, unit: "CPU µs/request", better: "lower" }, cpuUs);
  measurements.add(
    name,
    { case: shape.title, unit: "req/s", better: "higher" },
    completed / seconds,
  );
}

const NOTES = [
  `${IN_FLIGHT} requests at a time, from wrk, or from h2load on ${HTTP2_CONNECTIONS} connections; nginx answers with 1 KB`,
  "wrk checks the status and bytes of each response; h2load each status, and the total length",
  "CPU time: both processes of a pair, without client and service",
];
