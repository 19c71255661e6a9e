/** Kubernetes' NetworkPolicy (networking.k8s.io/v1), and what an agent must know to apply it. */
import type { LabelSelector, Labels } from "../documents/label-selector.ts";

/** The tag by which an instance says that it is a pod of this cluster. */
export const CLUSTER_TAG = "grapevine.dev/cluster";

/** Of an instance that callers dial at its pod's own addresses. */
export const ADDRESSES_TAG = "grapevine.dev/addresses";

/** In each namespace, the service whose instances are the pods with guarded ports, for calls to their addresses. */
export const POD_SERVICE = "grapevine-pods";

export interface NetworkPolicy {
  readonly metadata: { readonly namespace: string; readonly name: string };
  readonly spec?: {
    readonly podSelector?: LabelSelector;
    readonly policyTypes?: readonly string[];
    readonly ingress?: readonly {
      readonly from?: readonly Peer[];
      readonly ports?: readonly Port[];
    }[];
    readonly egress?: readonly {
      readonly to?: readonly Peer[];
      readonly ports?: readonly Port[];
    }[];
  };
}

export interface Peer {
  readonly podSelector?: LabelSelector;
  readonly namespaceSelector?: LabelSelector;
  readonly ipBlock?: { readonly cidr: string; readonly except?: readonly string[] };
}

export interface Port {
  readonly protocol?: string;
  readonly port?: number | string;
  readonly endPort?: number;
}

/** One end of a connection. Whatever is not a pod of the cluster has only addresses. */
export interface Endpoint {
  readonly addresses: readonly string[];
  readonly namespace?: string;
  readonly labels?: Labels;
  /** The TCP ports of its containers, by name. */
  readonly namedPorts?: Readonly<Record<string, number>>;
}

export interface LocalPod extends Required<Endpoint> {
  readonly uid: string;
  readonly name: string;
  /** For "NAMESPACE/SERVICE/INSTANCE": the pod's port behind each port of the service. */
  readonly instances: Readonly<Record<string, Readonly<Record<number, number>>>>;
  /** For its Services that have only one address family, by "NAMESPACE/NAME". */
  readonly families?: Readonly<Record<string, string>>;
  /** The keys of those instances that callers dial at the pod's own addresses. */
  readonly dialledDirectly?: readonly string[];
  /** The path of its network namespace, if the agent may open sockets there. */
  readonly networkPath?: string | undefined;
}

/** Plain data, because data threads get a copy. */
export interface NetworkState {
  /** The value of CLUSTER_TAG; it has no blanks or semicolons. */
  readonly cluster: string;
  /** Of all enrolled namespaces. */
  readonly policies: readonly NetworkPolicy[];
  /** The labels of the enrolled namespaces, by name. */
  readonly namespaces: Readonly<Record<string, Labels>>;
  readonly pods: readonly LocalPod[];
}

export const NO_NETWORK: NetworkState = { cluster: "", policies: [], namespaces: {}, pods: [] };
