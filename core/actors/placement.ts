/**
 * Determines the owner of an actor: the first host in its key's preference list whose agent is
 * neither leaving nor in maintenance. The list is the same as for keyed HTTP requests, so all nodes
 * with the same members agree. Breakers and latency are ignored: a second activation is worse than
 * an error, so a call never falls back to another host.
 */
import type { ServiceState, Target } from "../router/services.ts";
import type { NodeId } from "../types.ts";
import type { InstanceView, MeshView, ServiceView } from "../view.ts";
import { stateVersionOf } from "./host-tags.ts";

/**
 * Undefined if every host is leaving or in maintenance. `avoid`: an agent that is known to be
 * leaving, although the view does not show it yet.
 */
export function ownerOf(
  state: ServiceState,
  view: MeshView,
  key: string,
  avoid?: NodeId,
): Target | undefined {
  const { ring } = state;
  const first = ring.ownerOf(key);
  if (first === undefined || isStaying(first, view, avoid)) return first;
  return ring
    .preferenceList(key, ring.members.length)
    .find((target) => isStaying(target, view, avoid));
}

/** The first host in the key's preference list among those with the latest version of the state. */
export function latestHostOf(
  { ring }: ServiceState,
  view: MeshView,
  key: string,
  avoid?: NodeId,
): Target | undefined {
  const hosts = ring
    .preferenceList(key, ring.members.length)
    .filter((target) => isStaying(target, view, avoid));
  const latest = Math.max(...hosts.map(({ instance }) => stateVersionOf(instance)));
  return hosts.find(({ instance }) => stateVersionOf(instance) === latest);
}

/** Whether this host owns the key. */
export function isOwner(
  state: ServiceState,
  view: MeshView,
  key: string,
  agent: NodeId,
  instance: string,
): boolean {
  const owner = ownerOf(state, view, key);
  return owner?.instance.agent === agent && owner.id === instance;
}

/** Whether the agent is neither dead nor has left, so that it may host actors and can be asked. */
export function isPresent(view: MeshView, agent: NodeId): boolean {
  const state = view.members.get(agent)?.state;
  return state === "alive" || state === "suspect";
}

function isStaying({ instance: { agent } }: Target, view: MeshView, avoid?: NodeId): boolean {
  return agent !== avoid && !view.leavers.has(agent);
}

/** Everything that determines the owner of each key. */
export type Placement = Pick<ServiceView, "instances"> & Pick<MeshView, "leavers">;

/** False if the owner of any key may have changed. */
export function isSamePlacement(one: Placement, other: Placement): boolean {
  if (one.instances === other.instances && one.leavers === other.leavers) return true;
  if (one.instances.length !== other.instances.length) return false;
  return one.instances.every((instance, at) => {
    const twin = other.instances[at] as InstanceView;
    return (
      instance.id === twin.id &&
      instance.agent === twin.agent &&
      instance.weight === twin.weight &&
      one.leavers.has(instance.agent) === other.leavers.has(twin.agent)
    );
  });
}
