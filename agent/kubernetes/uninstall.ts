/** Removes the agents from a cluster, once Kubernetes can take their calls over. */
import { setTimeout as sleep } from "node:timers/promises";
import { listNames } from "../../observe/format.ts";
import { hasStatus, type KubernetesApi } from "../../transport/kubernetes/api.ts";
import { ADMISSIONS_MAP, configMapsIn } from "./admission.ts";
import { AGENT_PODS } from "./installation.ts";
import { isServing } from "./node/instances.ts";
import { ENROLLED, keyOf, type Namespace, type Pod } from "./objects.ts";

/** Each new value makes all agents look at their DaemonSet. */
export const REMOVAL_ANNOTATION = "grapevine.dev/removal";
const NAMED_MAX = 5;

export interface UninstallOptions {
  readonly say: (text: string) => void;
  readonly pollMs?: number;
  /** How long each of the two waits lasts at most. Helm waits five minutes for its hook. */
  readonly patienceMs?: number;
}

interface EndpointSlice {
  readonly endpoints?:
    | readonly {
        readonly conditions?: { readonly ready?: boolean };
        readonly targetRef?: { readonly uid?: string };
      }[]
    | null;
}

interface Job {
  readonly metadata: {
    readonly managedFields?: readonly {
      readonly manager?: string;
      readonly fieldsV1?: Readonly<Record<string, unknown>>;
    }[];
  };
}

type Api = Pick<KubernetesApi, "list" | "patch" | "delete">;

export function daemonSetIn(system: string): string {
  return `/apis/apps/v1/namespaces/${encodeURIComponent(system)}/daemonsets/grapevine-agent`;
}

/**
 * Other tools create the hook's Job on every apply, if they are given it. The API server records who has written an
 * object's spec; Flux and Terraform also have "helm" in their names.
 */
export async function isRunByHelm(
  api: Pick<KubernetesApi, "get">,
  system: string,
  job: string,
): Promise<boolean> {
  const jobs = `/apis/batch/v1/namespaces/${encodeURIComponent(system)}/jobs`;
  const { metadata } = await api.get<Job>(`${jobs}/${encodeURIComponent(job)}`);
  const authors = (metadata.managedFields ?? []).filter((each) => each.fieldsV1?.["f:spec"]);
  return authors.some(({ manager = "" }) => /helm/i.test(manager));
}

/**
 * Resolves once all agents have ended, or with the nodes of those that do not. They need their RBAC until then, which
 * Helm would remove first.
 */
export async function removeAgents(
  api: Api,
  system: string,
  { say, pollMs = 2_000, patienceMs = 120_000 }: UninstallOptions,
): Promise<readonly string[]> {
  /** Resolves with what is left. */
  const outwait = async (what: string, find: () => Promise<readonly string[]>) => {
    const deadline = performance.now() + patienceMs;
    for (let said = ""; ; await sleep(pollMs)) {
      const left = await find();
      if (left.length === 0 || performance.now() >= deadline) return left;
      const text = `waiting for ${what}: ${listNames(left, NAMED_MAX)}`;
      if (text !== said) say(text);
      said = text;
    }
  };
  const path = daemonSetIn(system);
  const unlessGone = (error: unknown) => {
    if (!hasStatus(error, 404)) throw error;
  };
  const ignored = await outwait("kube-proxy to get these pods back", () => ignoredPods(api));
  if (ignored.length > 0) say("going on without them; their nodes may be down");
  await api.delete(path, { propagationPolicy: "Foreground" }).catch(unlessGone);
  const metadata = { annotations: { [REMOVAL_ANNOTATION]: new Date().toISOString() } };
  await api.patch(`${configMapsIn(system)}/${ADMISSIONS_MAP}`, { metadata }).catch(unlessGone);
  const pods = `/api/v1/namespaces/${encodeURIComponent(system)}/pods`;
  return await outwait("the agents of these nodes", async () => {
    const { items } = await api.list<Pod>(pods, AGENT_PODS);
    return items.flatMap(({ spec }) => spec.nodeName ?? []);
  });
}

/**
 * The pods that get calls from the mesh, but would get none from kube-proxy: after an outage of the API server, the node
 * controller marks healthy pods as not ready.
 */
async function ignoredPods(api: Api): Promise<string[]> {
  const ignored: string[] = [];
  for (const { metadata } of (await api.list<Namespace>("/api/v1/namespaces", ENROLLED)).items) {
    const [pods, slices] = await Promise.all([
      api.list<Pod>(`/api/v1/namespaces/${metadata.name}/pods`),
      api.list<EndpointSlice>(
        `/apis/discovery.k8s.io/v1/namespaces/${metadata.name}/endpointslices`,
      ),
    ]);
    const endpoints = slices.items.flatMap((slice) => slice.endpoints ?? []);
    const unready = new Set(
      endpoints.flatMap(({ conditions, targetRef }) =>
        conditions?.ready === false ? (targetRef?.uid ?? []) : [],
      ),
    );
    const isIgnored = ({ metadata: { uid = "" }, status }: Pod) =>
      unready.has(uid) ||
      !status?.conditions?.some((each) => each.type === "Ready" && each.status === "True");
    const isHealthy = (pod: Pod) => isServing(pod, { metadata, spec: {} });
    ignored.push(...pods.items.filter(isHealthy).filter(isIgnored).map(keyOf));
  }
  return ignored;
}
