/**
 * Describes a calling pod to the agent of the pod that it calls. That one applies NetworkPolicy, and makes
 * the call look as it would without the mesh: from the caller's address, and in its version of HTTP.
 */
import type { PodProtocol } from "../../core/router/pod-network.ts";
import type { Endpoint, LocalPod } from "./contract.ts";

const NAMESPACE_OF_CALLER = /^spiffe:\/\/[^/]+\/ns\/([^/]+)\/sa\//;
const HTTP2_SUFFIX = ";h2";

export interface CallingPod extends Endpoint {
  readonly uid: string;
}

/** "CLUSTER;ADDRESS,ADDRESS;KEY=VALUE,KEY=VALUE;UID". Kubernetes allows none of the separators in a label. */
export function describePod(cluster: string, { addresses, labels, uid }: LocalPod): string {
  const pairs = Object.entries(labels).map(([key, value]) => `${key}=${value}`);
  return `${cluster};${addresses.join()};${pairs.join()};${uid}`;
}

export function withProtocol(description: string, protocol: PodProtocol): string {
  return protocol === "http2" ? description + HTTP2_SUFFIX : description;
}

/** The namespace comes from the caller's identity, which the certificate of its agent limits. */
export function readPod(own: string, caller: string, description: string): CallingPod | undefined {
  const [, namespace] = NAMESPACE_OF_CALLER.exec(caller) ?? [];
  const [cluster, addresses = "", labels = "", uid = ""] = description.split(";");
  if (namespace === undefined || cluster !== own) return undefined;
  const pairs = labels === "" ? [] : labels.split(",").map((pair) => pair.split("="));
  return {
    namespace,
    uid,
    addresses: addresses.split(","),
    labels: Object.fromEntries(pairs),
  };
}

export function speaksHttp2(description: string): boolean {
  return description.endsWith(HTTP2_SUFFIX);
}
