/** The CPU time of a request in each shape of traffic, beside HAProxy's pair. */
import { Fleet } from "../../test/support/fleet.ts";
import { createCertificates } from "../harness/certificates.ts";
import { findProgram, versionOf } from "../harness/machine.ts";
import { cpuMicros, Workplace } from "../harness/processes.ts";
import { TimeSlices } from "../harness/time-slices.ts";
import { missingPrograms, SHAPES, type Shape, sendLoad } from "../shapes/load.ts";
import {
  pairFor,
  type Subject,
  startGrapevine,
  startHaproxy,
  startNginx,
} from "../shapes/subjects.ts";
import type { Part, Round } from "./part.ts";

/** For both versions together. Until V8 has compiled the code, HAProxy would be at an advantage. */
const WARM_UP_SECONDS_MIN = 10;
const SHAPE_WARM_UP_SECONDS = 2;
const PEER_WARM_UP_SECONDS = 2;

export const TRAFFIC: Part = {
  name: "shapes",
  cases: SHAPES.map(({ id }) => id),
  missing: missingPrograms,
  peerVersions: () => ({ haproxy: versionOf(findProgram("haproxy") as string, "-v") }),
  measure,
};

async function measure({ versions, cases, seconds, measurements, notes }: Round): Promise<void> {
  await using running = new AsyncDisposableStack();
  const place = running.use(new Workplace());
  createCertificates(place.directory);
  const port = await startNginx(place, findProgram("nginx") as string);
  const subjects = new Map<string, Subject>();
  for (const { name, command } of versions) {
    subjects.set(name, await startGrapevine(place, running.use(new Fleet(command)), port));
  }
  const shapes = SHAPES.filter(({ id }) => cases.includes(id));
  const warmUpSeconds = Math.max(SHAPE_WARM_UP_SECONDS, WARM_UP_SECONDS_MIN / shapes.length);
  for (const shape of shapes) await loadInTurns(shape, subjects, warmUpSeconds);
  const haproxy = await startHaproxy(place, findProgram("haproxy") as string, port);
  subjects.set("haproxy", haproxy);
  // Its first requests open connections between its proxies, which takes as long as thousands of others.
  const pairs = new Map(shapes.map((shape) => [pairFor(shape, haproxy), shape]));
  await Promise.all(
    [...pairs].map(([pair, shape]) => sendLoad(shape, pair.port, PEER_WARM_UP_SECONDS)),
  );
  for (const shape of shapes) {
    const which = { case: shape.title, unit: "CPU µs/request", better: "lower" } as const;
    for (const { name, cpuUs } of await loadInTurns(shape, subjects, subjects.size * seconds)) {
      measurements.add(name, which, cpuUs);
    }
  }
  notes.add("requests: the CPU time of both proxies, as in the benchmark `shapes`");
}

/** Each subject has a client of its own, and the clients take turns. */
async function loadInTurns(shape: Shape, subjects: ReadonlyMap<string, Subject>, seconds: number) {
  using slices = new TimeSlices();
  const loads = [...subjects].map(async ([name, subject]) => {
    const { port, pids } = pairFor(shape, subject);
    let before = 0;
    const completed = await sendLoad(shape, port, Math.ceil(seconds), {
      onStart: (client) => slices.add(client),
      onCounting: () => {
        before = cpuMicros(pids);
      },
    });
    return { name, cpuUs: (cpuMicros(pids) - before) / completed };
  });
  return await Promise.all(loads);
}
