/** What the bridges and the node agents of one cluster agree on: names, and the ConfigMap with the roots. */
import { createHash } from "node:crypto";
import { GrapevineError } from "../../core/errors.ts";
import { isLabel } from "../../core/names.ts";
import { isNodeId, isTrustDomain } from "../../core/trust/fields.ts";
import type { NodeId } from "../../core/types.ts";
import type { KubernetesObject, Labels } from "./objects.ts";

export const TOKEN_METHOD = "kubernetes";
export const TOKEN_AUDIENCE = "grapevine";
export const AGENT_ACCOUNT = "grapevine-agent";
export const AGENT_PODS = {
  labelSelector: "app.kubernetes.io/name=grapevine,app.kubernetes.io/component=agent",
} as const;
/** A kubelet cannot set labels with this prefix, so a stolen node cannot make itself read Secrets. */
export const GATEWAY_LABEL = "node-restriction.kubernetes.io/grapevine-gateway";
export const TRUST_MAP = "grapevine-trust";
const TRUST_MAP_VERSION = "1";
const ADDRESS_SUFFIX = ".address";
const CLUSTER_CHARS_MAX = 20;
/** With the cluster, the slot and two hyphens, a name has 63 characters at most. */
const NODE_CHARS_MAX = 40;
const HASH_CHARS = 12;

/** Throws `config_invalid`. */
export function clusterOf(env: NodeJS.ProcessEnv): string {
  const cluster = env["GRAPEVINE_KUBERNETES_CLUSTER"] || "k8s";
  if (isLabel(cluster) && cluster.length <= CLUSTER_CHARS_MAX) return cluster;
  throw new GrapevineError(
    "config_invalid",
    `GRAPEVINE_KUBERNETES_CLUSTER must be up to ${CLUSTER_CHARS_MAX} of a-z, 0-9 and "-", not "${cluster}"`,
  );
}

/** A node has two slots, so that its next agent can start before the last one ends. */
export function agentNameOf(cluster: string, node: string, slot: number): string {
  const hash = createHash("sha256").update(node).digest("hex").slice(0, HASH_CHARS);
  const start = (node.split(".")[0] as string).slice(0, NODE_CHARS_MAX - HASH_CHARS - 1);
  const host = isLabel(node) && node.length <= NODE_CHARS_MAX ? node : `${start}-${hash}`;
  return `${cluster}-${host}-${slot === 0 ? "a" : "b"}`;
}

export function bridgeNameOf(cluster: string, ordinal: string): string {
  return `${cluster}-bridge-${ordinal}`;
}

export function isBridgeOf(cluster: string, name: string): boolean {
  return name === bridgeNameOf(cluster, /\d+$/.exec(name)?.[0] ?? "0");
}

export function isGatewayNode({ metadata }: KubernetesObject): boolean {
  return metadata.labels?.[GATEWAY_LABEL] === "true";
}

/** A ConfigMap or a Secret. */
export interface DataObject extends KubernetesObject {
  readonly data?: Labels;
}

export interface PublishedTrust {
  readonly trustDomain: string;
  readonly roots: readonly NodeId[];
  /** HOST:PORT of the bridges. DNS would not do: its pods may wait for the agents. */
  readonly seeds: readonly string[];
}

export function trustEntries({ trustDomain, roots }: Omit<PublishedTrust, "seeds">): Labels {
  return { version: TRUST_MAP_VERSION, trustDomain, roots: roots.join() };
}

export function addressEntry(bridge: string, address: string): Labels {
  return { [bridge + ADDRESS_SUFFIX]: address };
}

export function seedsIn(map: Pick<DataObject, "data"> | undefined): string[] {
  const entries = Object.entries(map?.data ?? {});
  return entries.flatMap(([key, address]) => (key.endsWith(ADDRESS_SUFFIX) ? address : []));
}

/** Undefined until a bridge has a certificate. */
export function readTrustMap(map: DataObject | undefined): PublishedTrust | undefined {
  const { version, trustDomain, roots: listed = "" } = map?.data ?? {};
  const roots = listed.split(",");
  const isValid = version === TRUST_MAP_VERSION && isTrustDomain(trustDomain);
  return isValid && roots.every(isNodeId) ? { trustDomain, roots, seeds: seedsIn(map) } : undefined;
}
