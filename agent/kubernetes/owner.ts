/** Objects of the mesh that a cluster has signed are changed with kubectl. */
import type { PolicyObject } from "../../core/policy.ts";
import type { Metadata } from "./objects.ts";

/** Names the cluster that has signed an object. Only that cluster changes or deletes it. */
export const OWNER_LABEL = "grapevine.dev/cluster";

export function ownerOf({ object }: { readonly object: PolicyObject | null }): string | undefined {
  return (object?.["metadata"] as Metadata | undefined)?.labels?.[OWNER_LABEL];
}

export function kubectlDeletion(kind: string, namespace: string, name: string): string {
  return `kubectl --namespace ${namespace} delete ${kind.toLowerCase()}/${name}`;
}
