/** Admits pods to a node that starts tainted, once its agent is ready to capture their calls. */
import { hasStatus, type KubernetesApi } from "../../../transport/kubernetes/api.ts";
import type { KubernetesObject, Pod } from "../objects.ts";

const STARTUP_TAINT = "grapevine.dev/agent-not-ready";

export interface Node extends KubernetesObject {
  readonly spec?: { readonly taints?: readonly { readonly key: string }[] };
}

export async function removeTaints(
  api: KubernetesApi,
  nodes: readonly Node[],
  agents: readonly Pod[],
): Promise<void> {
  const served = new Set(agents.filter(isReady).map(({ spec }) => spec.nodeName));
  for (const { metadata, spec } of nodes) {
    const taints = spec?.taints?.filter(({ key }) => key !== STARTUP_TAINT);
    if (!served.has(metadata.name) || taints?.length === spec?.taints?.length) continue;
    const patch = { metadata: { resourceVersion: metadata.resourceVersion }, spec: { taints } };
    await api.patch(`/api/v1/nodes/${metadata.name}`, patch).catch((error: unknown) => {
      // The watch is about to deliver the change that came between.
      if (!hasStatus(error, 404, 409)) throw error;
    });
  }
}

function isReady({ metadata, status }: Pod): boolean {
  const conditions = metadata.deletionTimestamp === undefined ? (status?.conditions ?? []) : [];
  return conditions.some((each) => each.type === "Ready" && each.status === "True");
}
