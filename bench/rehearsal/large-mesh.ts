/** A mesh in three zones and four tiers of services, with 100 requests a second for each host. */
import type { MeshSpec, ServiceSpec } from "../../rehearsal/files/mesh-schema.ts";
import { Draws } from "../../sim/engine/draws.ts";

/** Of 30 services, and the services that each of them calls. */
const TIERS = [
  { services: 3, calls: 3 },
  { services: 8, calls: 2 },
  { services: 10, calls: 1 },
  { services: 9, calls: 0 },
];
/** A client's request causes 1 + 3 + 3 + 1.5 in the mesh. */
const HOPS = 8.5;

export function largeMesh(hostCount: number, perSecond = 100 * hostCount): MeshSpec {
  const draws = new Draws(7);
  const hosts = Array.from({ length: hostCount }, (_, at) => `h${at}`);
  const names = TIERS.map(({ services }, tier) =>
    Array.from({ length: Math.ceil((services * hostCount) / 50) }, (_, at) => `t${tier}s${at}`),
  );
  const entries = names[0] ?? [];
  const rates = new Map(entries.map((name) => [name, perSecond / HOPS / entries.length]));
  const via = hosts.slice(-Math.ceil(hostCount / 8));
  const clients = [...rates].map(([to, rate]) => ({ to, via, rate, timeout: "2s" }));
  const services: Record<string, ServiceSpec> = {};
  let [placed, called] = [0, 0];
  for (const [tier, own] of names.entries()) {
    const below = names[tier + 1] ?? [];
    for (const name of own) {
      const rate = rates.get(name) ?? 0;
      const calls = Array.from({ length: TIERS[tier]?.calls ?? 0 }, () => ({
        to: below[called++ % below.length] as string,
        times: tier === 0 ? 1 : 0.5,
        writes: draws.pick([0, 0, 1]),
        ...(draws.chance(0.25) && { optional: true, timeout: "500ms" }),
      }));
      for (const { to, times } of calls) rates.set(to, (rates.get(to) ?? 0) + rate * times);
      const ms = draws.between(2, 25);
      const instances = Math.min(hostCount, draws.pick([3, 6, 6, 9]));
      services[name] = {
        hosts: Array.from({ length: instances }, () => hosts[placed++ % hostCount] as string),
        time: { p50: `${ms}ms`, p99: `${ms * 4}ms` },
        calls: tier === 0 ? [{ parallel: calls }] : calls,
        // The last tier is about half busy.
        ...(calls.length === 0 && {
          workers: Math.ceil((2.4 * rate * ms) / 1_000 / instances) || 1,
        }),
      };
    }
  }
  const zones = Object.groupBy(hosts, (_, at) => `z${at % 3}`) as MeshSpec["zones"];
  return { namespace: "large", zones, clients, services };
}
