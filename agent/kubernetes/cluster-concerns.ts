/** What no node's agent can report: nodes without one, and policies of network plugins that mesh calls evade. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Concern } from "../../observe/report.ts";
import { hasStatus, type KubernetesApi, type Selectors } from "../../transport/kubernetes/api.ts";
import {
  evadedPolicies,
  platformTrouble,
  type Trouble,
  TroubleLog,
  uncaptured,
} from "./node/troubles.ts";
import {
  ENROLLED,
  hasNetwork,
  inNamespaces,
  type KubernetesObject,
  type Namespace,
  type Pod,
} from "./objects.ts";

const ROUND_MS = 20_000;
const AGENTS = {
  labelSelector: "app.kubernetes.io/name=grapevine,app.kubernetes.io/component=agent",
};
const FOREIGN_POLICIES = {
  CiliumNetworkPolicy: "cilium.io/v2/ciliumnetworkpolicies",
  CiliumClusterwideNetworkPolicy: "cilium.io/v2/ciliumclusterwidenetworkpolicies",
  "Calico's NetworkPolicy": "crd.projectcalico.org/v1/networkpolicies",
  "Calico's GlobalNetworkPolicy": "crd.projectcalico.org/v1/globalnetworkpolicies",
  AdminNetworkPolicy: "policy.networking.k8s.io/v1alpha1/adminnetworkpolicies",
  BaselineAdminNetworkPolicy: "policy.networking.k8s.io/v1alpha1/baselineadminnetworkpolicies",
  ClusterNetworkPolicy: "policy.networking.k8s.io/v1alpha2/clusternetworkpolicies",
};

/** Looks until the signal aborts. `system` is the namespace of the agents. The result gives the current concerns. */
export function watchClusterConcerns(
  api: Pick<KubernetesApi, "list">,
  system: string,
  signal: AbortSignal,
): () => Concern[] {
  const log = new TroubleLog();
  let concerns: Concern[] = [];
  const run = async () => {
    while (!signal.aborted) {
      const troubles = await findTroubles(api, system, signal).catch((error: Error) => [
        platformTrouble(
          "The bridges cannot inspect the cluster",
          `${error.message}.`,
          "Check the API server, and the bridges' RBAC",
        ),
      ]);
      log.update(troubles, Date.now());
      // What may pass is reported once two rounds have seen it.
      concerns = log.concerns(Date.now());
      await sleep(ROUND_MS, undefined, { signal }).catch(() => {});
    }
  };
  void run();
  return () => concerns;
}

async function findTroubles(
  api: Pick<KubernetesApi, "list">,
  system: string,
  signal: AbortSignal,
): Promise<Trouble[]> {
  const list = async <Item>(path: string, selectors: Selectors = {}, trim = (item: Item) => item) =>
    (await api.list<Item>(path, { ...selectors, trim, signal })).items;
  const named = ({ metadata: { name, namespace } }: KubernetesObject): KubernetesObject => ({
    metadata: namespace === undefined ? { name } : { name, namespace },
  });
  const namespaces = await list<Namespace>("/api/v1/namespaces", ENROLLED);
  if (namespaces.length === 0) return [];
  const troubles: Trouble[] = [];
  for (const [kind, path] of Object.entries(FOREIGN_POLICIES)) {
    const policies = await list(`/apis/${path}`, {}, named).catch((error: unknown) => {
      if (hasStatus(error, 404)) return [];
      throw error;
    });
    troubles.push(...evadedPolicies(kind, policies, namespaces));
  }
  const agents = await list<Pod>(`/api/v1/namespaces/${system}/pods`, AGENTS);
  const isUp = ({ status }: Pod) =>
    status?.conditions?.some((each) => each.type === "ContainersReady" && each.status === "True");
  const served = new Set(agents.filter(isUp).map(({ spec }) => spec.nodeName));
  for (const { metadata } of await list("/api/v1/nodes", {}, named)) {
    if (served.has(metadata.name)) continue;
    const pods = await list<Pod>("/api/v1/pods", {
      fieldSelector: `spec.nodeName=${metadata.name}`,
    });
    troubles.push(
      ...inNamespaces(pods.filter(hasNetwork), namespaces).flatMap((pod) =>
        uncaptured(pod, "agentless"),
      ),
    );
  }
  return troubles;
}
