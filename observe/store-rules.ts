/** Hosts of one actor type that use different stores, or different copies of one. */
import { actorTypeOf } from "../core/actors/definition.ts";
import type { ServiceKey } from "../core/types.ts";
import { actorHostsOf, refusesCalls } from "./actor-rules.ts";
import type { Finding } from "./contract.ts";
import type { FindingsOf } from "./facts.ts";
import { listNames } from "./format.ts";

export const storeFindings: FindingsOf = ({ parts, at }) =>
  [...actorHostsOf(parts)].flatMap(([service, all]): Finding[] => {
    const isSplit = all.some(refusesCalls);
    const hosts = all.filter((host) => (isSplit ? refusesCalls(host) : host.mismatch));
    if (hosts.length === 0) return [];
    const type = actorTypeOf(service as ServiceKey);
    const names = listNames(hosts.map(({ instance, agent }) => `${instance} on ${agent}`));
    const words = isSplit
      ? {
          title: `The hosts of actor ${type} use different stores`,
          reason: `Calls fail with store_mismatch at ${names}, because each store or copy would have a history of its own.`,
          remedy: "Stop the hosts of the wrong store; after a failover, stop the former primary",
        }
      : {
          title: `A host of actor ${type} was refused`,
          reason: `The store of ${names} is not the one that the running hosts use, or is a copy of it.`,
          remedy: "Start it with the store of the other hosts",
        };
    return [
      {
        id: `store_mismatch ${service}`,
        rule: "store_mismatch",
        level: isSplit ? "critical" : "warning",
        brief: "store_mismatch",
        ...words,
        since: Math.min(at, ...hosts.map(({ mismatchSince = at }) => mismatchSince)),
        service,
        node: null,
      },
    ];
  });
