/** Tells the hosts that an agent takes into the mesh from those outside it. */
import type { AgentClient } from "../agent/api/agent-client.ts";
import { type KubernetesNames, parseKubernetesHost } from "../core/dns/kubernetes-names.ts";
import { isMeshHost } from "../core/names.ts";
import type { IsInMesh } from "./relay.ts";

/** Only the agent knows whether `web.shop` is a service. While it is away, its last answer holds. */
export function meshHosts(
  agent: Pick<AgentClient, "get">,
  names: KubernetesNames | undefined,
): IsInMesh {
  const known = new Set<string>();
  return async (host) => {
    if (isMeshHost(host)) return true;
    const service = names && parseKubernetesHost(host, names)?.service;
    if (service === undefined) return false;
    try {
      await agent.get(`/v1/services/${service}`);
      known.add(service);
    } catch (error) {
      if ((error as { short?: string }).short === "not_found") known.delete(service);
    }
    return known.has(service);
  };
}
