/** What no node's agent can report: nodes without one, and policies of network plugins that mesh calls evade. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Concern } from "../../observe/report.ts";
import type { KubernetesApi, Selectors } from "../../transport/kubernetes/api.ts";
import { configMapsIn, isAdmitted, ONLY_ADMISSIONS, readAdmissions } from "./admission.ts";
import { servedNodes } from "./bridge/coverage.ts";
import { listForeignPolicies, needed } from "./foreign-policies.ts";
import { AGENT_PODS, type DataObject } from "./installation.ts";
import {
  evadedPolicies,
  keptOut,
  mislabelled,
  platformTrouble,
  type Trouble,
  TroubleLog,
  uncaptured,
} from "./node/troubles.ts";
import {
  hasNetwork,
  inNamespaces,
  isEnrolled,
  type KubernetesObject,
  MESH_LABEL,
  type Namespace,
  type Pod,
} from "./objects.ts";

const ROUND_MS = 20_000;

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
  const [map] = await list<DataObject>(configMapsIn(system), ONLY_ADMISSIONS);
  const admissions = readAdmissions(map) ?? new Set();
  const labelled = await list<Namespace>("/api/v1/namespaces", { labelSelector: MESH_LABEL });
  if (labelled.length === 0) return [];
  const policies = await listForeignPolicies(api, signal);
  const troubles = labelled.flatMap((each) => {
    if (!isEnrolled(each)) return mislabelled(each);
    const describe = isAdmitted(each, admissions) ? evadedPolicies : keptOut;
    return describe(each.metadata.name, needed(policies, each));
  });
  const namespaces = labelled.filter((each) => isAdmitted(each, admissions));
  const agents = await list<Pod>(`/api/v1/namespaces/${system}/pods`, AGENT_PODS);
  const served = servedNodes(agents);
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
