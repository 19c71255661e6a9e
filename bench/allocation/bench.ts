/**
 * The bytes that two real agents allocate on the heap for a request, under the load of `http` with 64
 * connections. Everything in their processes counts, also membership and Node itself. --only functions
 * lists where.
 */

import { INSPECTED, Inspector } from "../../test/integration/inspector.ts";
import { Fleet } from "../../test/support/fleet.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { ask, startService, Workplace } from "../harness/processes.ts";
import { Measurements } from "../harness/report.ts";
import type { LoadOrder, LoadResult } from "../http/client.ts";
import { OWN_NAME, SERVICE_HOST, startAgents } from "../http/pairs.ts";
import { startSampling, stopSampling } from "./heap-profile.ts";

const CONNECTIONS = 64;
const DEFAULT_ROUNDS = 3;
const DEFAULT_SECONDS = 5;
const WARM_UP_SECONDS = 10;
const ALLOCATED = { case: "allocated per request", unit: "bytes", better: "lower" } as const;
/** Functions that allocate less per request are not listed. */
const LISTED_BYTES_MIN = 4;

export async function run(options: BenchOptions): Promise<Outcome> {
  await using place = new Workplace();
  await using fleet = new Fleet();
  const service = await startService(place, new URL("../http/service.ts", import.meta.url));
  const client = place.fork(new URL("../http/client.ts", import.meta.url));
  // The inspector sees one thread.
  const env = { ...INSPECTED, GRAPEVINE_DATA_THREADS: "0" };
  const { port, front, back } = await startAgents(fleet, service, "http", env);
  const load = (seconds: number) => {
    const fixed = { port, pids: [], host: SERVICE_HOST, connections: CONNECTIONS, warmUpMs: 0 };
    return ask<LoadResult>(client, { ...fixed, seconds } satisfies LoadOrder);
  };
  using caller = await Inspector.attach(front);
  using server = await Inspector.attach(back);
  options.progress("warming up");
  await load(WARM_UP_SECONDS);
  const measurements = new Measurements();
  const rounds = options.rounds ?? DEFAULT_ROUNDS;
  let functions: string[] = [];
  for (let round = 1; round <= rounds; round += 1) {
    options.progress(`round ${round} of ${rounds}`);
    await Promise.all([startSampling(caller), startSampling(server)]);
    const { completed } = await load(options.seconds ?? DEFAULT_SECONDS);
    const [ofCaller, ofServer] = await Promise.all([stopSampling(caller), stopSampling(server)]);
    const sum = [...ofCaller.values(), ...ofServer.values()].reduce((all, bytes) => all + bytes);
    measurements.add(OWN_NAME, ALLOCATED, sum / completed);
    functions = [
      ...list("caller's agent", ofCaller, completed),
      ...list("instance's agent", ofServer, completed),
    ];
  }
  const notes = ["both agents together, sampled by V8"];
  if (options.only === "functions") notes.push(...functions);
  return { rows: measurements.rows(), skipped: [], versions: {}, notes };
}

function list(agent: string, byFunction: Map<string, number>, requests: number): string[] {
  return [...byFunction]
    .filter(([, bytes]) => bytes / requests >= LISTED_BYTES_MIN)
    .sort(([, one], [, other]) => other - one)
    .map(([name, bytes]) => `${agent}: ${Math.round(bytes / requests)} bytes in ${name}`);
}
