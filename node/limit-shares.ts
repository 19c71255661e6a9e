/** How the agents of a service share its limits: who takes part, and how much is in progress here. */

import { isActorService } from "../core/actors/definition.ts";
import type { NodeId, ServiceKey } from "../core/types.ts";
import type { LocalInstance, MeshView } from "../core/view.ts";
import type { CompiledRouting } from "../policies/compiled-routing.ts";
import type { Sharers } from "../policies/limits/portion.ts";
import type { InFlight } from "./in-flight.ts";

/** The agents that serve the service or its backends, in an order on which all agree. */
export function sharersOf(
  service: ServiceKey,
  routing: Pick<CompiledRouting, "backendsOf" | "externalHosts">,
  { services, members }: MeshView,
): Sharers {
  const backends = routing.backendsOf(service);
  const served = [service, ...backends];
  // Every agent connects to a server outside the mesh directly, and turns requests into actor calls.
  const isEverywhere =
    served.some((key) => routing.externalHosts.get(key) !== undefined) ||
    backends.some(isActorService);
  const agents = isEverywhere
    ? members.keys()
    : served.flatMap((key) => services.get(key)?.instances ?? []).map(({ agent }) => agent);
  const present = new Set<string>();
  for (const agent of agents) {
    const member = members.get(agent);
    if (member?.state === "alive" && !member.leaving) present.add(agent);
  }
  return {
    present: [...present].sort(),
    hasLeft: (agent) => members.get(agent as NodeId)?.state === "left",
  };
}

/** The attempts at this agent's instances of the service, and those that its routes led to others. */
export function inFlightOf(
  service: ServiceKey,
  inFlight: Pick<InFlight<LocalInstance>, "at" | "through">,
  { self, services }: MeshView,
): number {
  let count = inFlight.through(service);
  for (const { id, agent, registered } of services.get(service)?.instances ?? []) {
    const isOwn = agent === self && (registered?.service ?? service) === service;
    if (isOwn) count += inFlight.at(service, id);
  }
  return count;
}
