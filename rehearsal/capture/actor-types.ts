/** Describes an actor type from what its callers saw; its hosts keep no record of turns. */
import type { ServiceSpec } from "../files/mesh-schema.ts";
import { Distribution, ENOUGH, percent, sum } from "./samples.ts";
import type { Edge } from "./traffic.ts";

/** Keys that were not called lately cannot be seen. */
const UNSEEN_FACTOR = 10;

export function actorSpecOf(hosts: readonly string[], edges: readonly Edge[]): ServiceSpec {
  const calls = sum(edges, (edge) => edge.calls);
  const times = new Distribution(edges.map((edge) => edge.times));
  // Keys stay on their host, so nobody can tell which of them two hosts have in common.
  const keys = Math.max(1, ...edges.map((edge) => edge.keys));
  const hottest =
    sum(edges, (edge) => (edge.hottest < ENOUGH ? 0 : edge.hottest)) / calls - 1 / keys;
  const errors = sum(edges, (edge) => edge.serverErrors) / calls;
  return {
    hosts: [...new Set(hosts)].sort(),
    time: times.count === 0 ? "1ms or 10ms?" : times.percentiles(),
    ...(errors > 0 && { errors: percent(errors) }),
    actor: {
      keys: `${keys} or ${UNSEEN_FACTOR * keys}?`,
      ...(hottest > 0 && { hottest: percent(hottest) }),
    },
  };
}
