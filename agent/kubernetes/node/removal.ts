/** The removal of the mesh from a cluster begins with that of the agents' DaemonSet. */
import { setTimeout as sleep } from "node:timers/promises";
import { hasStatus, type KubernetesApi } from "../../../transport/kubernetes/api.ts";
import type { KubernetesObject } from "../objects.ts";

const ANSWER_MS_MAX = 3_000;
const POLL_MS = 500;

function daemonSetIn(namespace: string): string {
  return `/apis/apps/v1/namespaces/${encodeURIComponent(namespace)}/daemonsets/grapevine-agent`;
}

/** False if the API server does not say: the rules then stay, and with them the protection. */
export async function isBeingRemoved(api: KubernetesApi, namespace: string): Promise<boolean> {
  try {
    const signal = AbortSignal.timeout(ANSWER_MS_MAX);
    const found = await api.find<KubernetesObject>(daemonSetIn(namespace), signal);
    return found === undefined || found.metadata.deletionTimestamp !== undefined;
  } catch {
    return false;
  }
}

/** Resolves once all agents have ended. They need their RBAC until then, which Helm would remove first. */
export async function removeAgents(api: KubernetesApi, namespace: string): Promise<void> {
  const path = daemonSetIn(namespace);
  await api.delete(path, { propagationPolicy: "Foreground" }).catch((error: unknown) => {
    if (!hasStatus(error, 404)) throw error;
  });
  while ((await api.find(path)) !== undefined) await sleep(POLL_MS);
}
