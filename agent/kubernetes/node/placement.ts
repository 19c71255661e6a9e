/** Which pod a network namespace belongs to. This decides as whom its calls are made. Pure. */

import type { NetworkNamespace } from "../../../transport/capture/contract.ts";
import type { Pod } from "../objects.ts";
import { addressesOf } from "./instances.ts";

/** The kubelet names a pod's cgroup after its UID; systemd writes it with underscores. */
const POD_CGROUP = /[/-]pod([0-9a-f]{8}(?:[-_][0-9a-f]{4}){3}[-_][0-9a-f]{12})/;
/** How containerd and CRI-O name the namespaces of pods. */
const SANDBOX = /\/(?:cni-)?[0-9a-f]{8}-[0-9a-f-]{27}$/;

/** The UID of the pod, by path. */
export type Placement = ReadonlyMap<string, string>;

/**
 * `pods`: all of the node. A pod with NET_ADMIN can give itself the address of another, so cgroups come
 * first, then what was found earlier, and an address counts only if nothing else claims that pod.
 */
export function place(
  namespaces: readonly NetworkNamespace[],
  pods: readonly Pod[],
  earlier: Placement,
): Placement {
  const uidOf = (pod: Pod) => pod.metadata.uid ?? "";
  // Such pods, like this agent's, visit the namespaces of others.
  const visitors = new Set(pods.filter(({ spec }) => spec.hostNetwork === true).map(uidOf));
  const placed = new Map<string, string>();
  for (const { path, cgroups } of namespaces) {
    const named = cgroups.flatMap((text) => POD_CGROUP.exec(text)?.[1]?.replaceAll("_", "-") ?? []);
    const [only, other] = new Set(named.filter((uid) => !visitors.has(uid)));
    const uid = (other === undefined ? only : undefined) ?? earlier.get(path);
    if (uid !== undefined) placed.set(path, uid);
  }
  const taken = new Set(placed.values());
  const open = namespaces.filter(({ path }) => !placed.has(path));
  const claims = pods.flatMap((pod) => {
    const [address = ""] = addressesOf(pod);
    const isOver = pod.status?.phase === "Succeeded" || pod.status?.phase === "Failed";
    if (isOver || taken.has(uidOf(pod)) || visitors.has(uidOf(pod))) return [];
    const holders = open.filter(({ addresses }) => addresses.includes(address));
    return holders.map(({ path }) => ({ path, uid: uidOf(pod) }));
  });
  for (const { path, uid } of claims) {
    const rivals = claims.filter((claim) => claim.path === path || claim.uid === uid);
    if (rivals.length === 1) placed.set(path, uid);
  }
  return placed;
}

export function mayBeOfPod(path: string): boolean {
  return SANDBOX.test(path);
}
