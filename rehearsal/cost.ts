/** How much work a run is, before it starts. */
import { loadsOf } from "./arrivals.ts";
import { Mesh } from "./mesh.ts";
import type { RunOrder } from "./run.ts";

/** With one host; the rate falls with the fourth root of their number. See `npm run bench -- rehearsal`. */
const REQUESTS_PER_CPU_SECOND = 28_000;
/** Hosts that gossip for a second. */
const HOST_SECONDS_PER_CPU_SECOND = 4_000;
/** Each host builds its own view of all others. */
const HOST_PAIRS_PER_CPU_SECOND = 20_000;

export interface Cost {
  /** Each is remembered until the end of the run. */
  readonly clientRequests: number;
  readonly cpuSeconds: number;
}

export function costOf({ file, scenario, standIns, flipped }: RunOrder): Cost {
  const mesh = new Mesh(file, flipped);
  const known = new Map<string, number>();
  const hopsOf = (name: string): number => {
    if (standIns?.has(name)) return 0;
    const calls = mesh.services.get(name)?.steps.flat() ?? [];
    const hops =
      known.get(name) ?? calls.reduce((sum, { to, times }) => sum + times * hopsOf(to), 1);
    known.set(name, hops);
    return hops;
  };
  let [clientRequests, requests] = [0, 0];
  for (const client of mesh.clients) {
    for (const { fromMs, toMs, by } of loadsOf(client, scenario)) {
      const sent = (client.perSecond * by * (toMs - fromMs)) / 1_000;
      clientRequests += sent;
      requests += sent * hopsOf(client.call.to);
    }
  }
  const { beforeMs, forMs, afterMs } = scenario;
  const hostSeconds = (mesh.hosts.length * (beforeMs + forMs + afterMs)) / 1_000;
  const perCpuSecond = REQUESTS_PER_CPU_SECOND / mesh.hosts.length ** 0.25;
  const cpuSeconds =
    mesh.hosts.length ** 2 / HOST_PAIRS_PER_CPU_SECOND +
    hostSeconds / HOST_SECONDS_PER_CPU_SECOND +
    requests / perCpuSecond;
  return { clientRequests, cpuSeconds };
}
