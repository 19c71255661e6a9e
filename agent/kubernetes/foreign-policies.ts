/** The policies of network plugins' own kinds, which calls through the mesh evade. */
import { hasStatus, type KubernetesApi } from "../../transport/kubernetes/api.ts";
import type { KubernetesObject, Namespace } from "./objects.ts";

const CONSENT_KEY = "grapevine.dev/plugin-policies";
/** As a label or an annotation, it says that a namespace needs none of these policies. */
export const CONSENT = `${CONSENT_KEY}=replaced`;
const COLLECTIONS = {
  CiliumNetworkPolicy: "cilium.io/v2/ciliumnetworkpolicies",
  CiliumClusterwideNetworkPolicy: "cilium.io/v2/ciliumclusterwidenetworkpolicies",
  "Calico's NetworkPolicy": "crd.projectcalico.org/v1/networkpolicies",
  "Calico's GlobalNetworkPolicy": "crd.projectcalico.org/v1/globalnetworkpolicies",
  "Antrea's NetworkPolicy": "crd.antrea.io/v1beta1/networkpolicies",
  "Antrea's ClusterNetworkPolicy": "crd.antrea.io/v1beta1/clusternetworkpolicies",
  AdminNetworkPolicy: "policy.networking.k8s.io/v1alpha1/adminnetworkpolicies",
  BaselineAdminNetworkPolicy: "policy.networking.k8s.io/v1alpha1/baselineadminnetworkpolicies",
  ClusterNetworkPolicy: "policy.networking.k8s.io/v1alpha2/clusternetworkpolicies",
};

export interface ForeignPolicy {
  readonly kind: string;
  readonly name: string;
  readonly namespace: string | undefined;
}

/** Rejects unless each kind can be listed or is not installed. */
export async function listForeignPolicies(
  api: Pick<KubernetesApi, "list">,
  signal: AbortSignal,
): Promise<ForeignPolicy[]> {
  const lists = Object.entries(COLLECTIONS).map(async ([kind, path]) => {
    try {
      const { items } = await api.list<KubernetesObject>(`/apis/${path}`, { signal });
      return items.map(({ metadata: { name, namespace } }) => ({ kind, name, namespace }));
    } catch (error) {
      if (hasStatus(error, 404)) return [];
      throw error;
    }
  });
  return (await Promise.all(lists)).flat();
}

export function hasConsented({ metadata }: Namespace): boolean {
  return [metadata.labels, metadata.annotations].some((each) => each?.[CONSENT_KEY] === "replaced");
}

/** Selectors are not read, so a policy without a namespace counts for all. */
export function needed(policies: readonly ForeignPolicy[], by: Namespace): ForeignPolicy[] {
  const { name } = by.metadata;
  return hasConsented(by) ? [] : policies.filter(({ namespace = name }) => namespace === name);
}
