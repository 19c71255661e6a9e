/** Tells from the labels of a series whether its service, instance, caller, member or policy is still there. */
import type { ServiceKey } from "../../core/types.ts";
import type { MeshView } from "../../core/view.ts";
import { CLIENTS } from "../../observe/history.ts";
import { type Labels, OVERFLOW_LABEL, type Presence } from "./metric-family.ts";

export interface PresenceSources {
  view(): MeshView;
  /** Whether the RateLimit "namespace/name" applies to the service. */
  hasLimit(policy: string, service: string): boolean;
}

export function presenceOf(labels: Labels, sources: PresenceSources): Presence {
  const { service, source, agent, policy, instance = labels["service_instance"] } = labels;
  if (service === OVERFLOW_LABEL || agent === OVERFLOW_LABEL) return "present";
  if (agent !== undefined) return hasMember(sources.view(), agent) ? "present" : "departed";
  if (service === undefined) return "present";
  const view = sources.view();
  const isGone =
    // Labels such as "outside" stand for no single service.
    (service.includes("/") && !view.services.has(service as ServiceKey)) ||
    (instance !== undefined && !hasOwnInstance(view, service, instance)) ||
    (policy !== undefined && !sources.hasLimit(policy, service));
  if (isGone) return "departed";
  if (source === undefined || source === CLIENTS) return "present";
  // A caller may be a workload that offers no service.
  return view.services.has(source as ServiceKey) ? "present" : "unknown";
}

export function hasOwnInstance({ services, self }: MeshView, service: string, id: string): boolean {
  const instances = services.get(service as ServiceKey)?.instances ?? [];
  return instances.some((each) => each.agent === self && (each.registered?.id ?? each.id) === id);
}

function hasMember({ members }: MeshView, nameOrId: string): boolean {
  for (const { id, name, state } of members.values()) {
    if ((name === nameOrId || id === nameOrId) && state !== "dead" && state !== "left") return true;
  }
  return false;
}
