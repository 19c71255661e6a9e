/** Where no agent enforces what the bridges have signed. */

import { listNames } from "../../../observe/format.ts";
import { type Condition, conditionOf } from "../../../policies/documents/condition.ts";
import type { KubernetesApi } from "../../../transport/kubernetes/api.ts";
import { hasNetwork, type KubernetesObject, type Pod } from "../objects.ts";
import type { ClusterObject } from "./cluster-objects.ts";
import { isOwnKind } from "./selection.ts";

const NAMED_MAX = 5;
const REASON = "NoAgent";

/** "none": the cluster has no agent. Otherwise, by namespace, the nodes that run its pods without a ready agent. */
export type Coverage = "none" | ReadonlyMap<string, readonly string[]>;

/** After an outage of the API server, the condition Ready is false for healthy pods, too. */
export function servedNodes(agents: readonly Pod[]): ReadonlySet<string | undefined> {
  const isUp = ({ status }: Pod) =>
    status?.conditions?.some((each) => each.type === "ContainersReady" && each.status === "True");
  return new Set(agents.filter(isUp).map(({ spec }) => spec.nodeName));
}

async function podsOn(api: Pick<KubernetesApi, "list">, node: string): Promise<Pod[]> {
  const { items } = await api.list<Pod>("/api/v1/pods", { fieldSelector: `spec.nodeName=${node}` });
  return items.filter(hasNetwork);
}

export async function findCoverage(
  api: Pick<KubernetesApi, "list">,
  nodes: readonly KubernetesObject[],
  agents: readonly Pod[],
): Promise<Coverage> {
  // In an upgrade, an agent is deleted only once its successor is ready.
  const staying = agents.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  if (staying.length === 0) return "none";
  const served = servedNodes(staying);
  const gaps = new Map<string, readonly string[]>();
  for (const node of nodes.map(({ metadata }) => metadata.name).sort()) {
    if (served.has(node)) continue;
    const pods = await podsOn(api, node);
    for (const namespace of new Set(pods.map(({ metadata }) => metadata.namespace ?? ""))) {
      gaps.set(namespace, [...(gaps.get(namespace) ?? []), node]);
    }
  }
  return gaps;
}

/** What to add to the status of an object that the mesh holds. */
export function conditionsOf({ kind, metadata }: ClusterObject, coverage: Coverage): Condition[] {
  const failed = (type: string, message: string) => conditionOf(type, { reason: REASON, message });
  if (coverage === "none") {
    const message =
      "no agent runs in this cluster to enforce it; see the DaemonSet grapevine-agent";
    // `kubectl get` shows only Accepted. For the kinds of Gateway API, its meaning is prescribed.
    const types = isOwnKind(kind) ? ["Accepted", "Effective"] : ["Effective"];
    return types.map((type) => failed(type, message));
  }
  const nodes = coverage.get(metadata.namespace ?? "");
  if (nodes === undefined) return [];
  const where = listNames(nodes, NAMED_MAX);
  return [failed("Effective", `no agent is ready to enforce it for the pods on ${where}`)];
}
