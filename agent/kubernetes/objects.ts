/** The objects of Kubernetes, as far as Grapevine reads them, and which of them belong to the mesh. */
import { isLabel } from "../../core/names.ts";

export const MESH_LABEL = "grapevine.dev/mesh";
/** Selects the namespaces whose pods are in the mesh. */
export const ENROLLED = { labelSelector: `${MESH_LABEL}=enabled` } as const;

export type Labels = Readonly<Record<string, string>>;

export interface Metadata {
  readonly name: string;
  readonly namespace?: string;
  readonly uid?: string;
  readonly resourceVersion?: string;
  readonly generation?: number;
  readonly creationTimestamp?: string;
  readonly deletionTimestamp?: string;
  readonly finalizers?: readonly string[];
  readonly labels?: Labels;
  readonly annotations?: Labels;
}

export interface KubernetesObject {
  readonly metadata: Metadata;
}

export type Namespace = KubernetesObject;

export interface Pod extends KubernetesObject {
  readonly spec: {
    readonly nodeName?: string;
    readonly serviceAccountName?: string;
    readonly hostNetwork?: boolean;
    readonly runtimeClassName?: string;
    readonly hostname?: string;
    readonly subdomain?: string;
    readonly readinessGates?: readonly { readonly conditionType: string }[];
    readonly containers?: readonly Container[];
    readonly initContainers?: readonly Container[];
  };
  readonly status?: {
    readonly phase?: string;
    readonly podIP?: string;
    readonly podIPs?: readonly { readonly ip: string }[];
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
}

export interface Container {
  readonly ports?: readonly ContainerPort[];
  /** "Always" makes an init container a sidecar. */
  readonly restartPolicy?: string;
}

export interface ContainerPort {
  readonly name?: string;
  readonly containerPort: number;
  readonly protocol?: string;
}

export interface ServicePort {
  readonly name?: string;
  readonly port: number;
  readonly targetPort?: number | string;
  readonly protocol?: string;
  readonly appProtocol?: string;
}

export interface Service extends KubernetesObject {
  readonly spec: {
    readonly type?: string;
    readonly selector?: Labels;
    readonly ports?: readonly ServicePort[];
    readonly clusterIP?: string;
    readonly clusterIPs?: readonly string[];
    readonly ipFamilies?: readonly string[];
    readonly sessionAffinity?: string;
    readonly internalTrafficPolicy?: string;
    readonly publishNotReadyAddresses?: boolean;
  };
}

/** "NAMESPACE/NAME". */
export function keyOf({ metadata }: KubernetesObject): string {
  return `${metadata.namespace ?? ""}/${metadata.name}`;
}

export function isEnrolled({ metadata }: Namespace): boolean {
  return metadata.labels?.[MESH_LABEL] === "enabled";
}

/** Whether the pod's calls are to stay out of the mesh. */
export function isOptedOut({ metadata }: Pod): boolean {
  return metadata.labels?.[MESH_LABEL] === "disabled";
}

/** Those that keep running, in the order in which Kubernetes looks for the name of a port. */
export function servingContainersOf({ spec }: Pod): Container[] {
  const sidecars = spec.initContainers?.filter(({ restartPolicy }) => restartPolicy === "Always");
  return [...(spec.containers ?? []), ...(sidecars ?? [])];
}

export function inNamespaces<Item extends KubernetesObject>(
  items: readonly Item[],
  namespaces: readonly Namespace[],
): Item[] {
  const names = new Set(namespaces.map(({ metadata }) => metadata.name));
  return items.filter(({ metadata }) => names.has(metadata.namespace ?? ""));
}

export function hasFinished({ status }: Pod): boolean {
  return status?.phase === "Succeeded" || status?.phase === "Failed";
}

/** A pod that has finished keeps an address in its status, which another pod may have by now. */
export function hasNetwork(pod: Pod): boolean {
  return pod.spec.hostNetwork !== true && !hasFinished(pod);
}

/** "NAMESPACE/ACCOUNT"; undefined if the account's name is no DNS label, as the mesh requires. */
export function workloadOf({ metadata, spec }: Pod): string | undefined {
  const account = spec.serviceAccountName ?? "default";
  return isLabel(account) ? `${metadata.namespace}/${account}` : undefined;
}

/** The Services whose selector matches the pod. */
export function servicesOf({ metadata: pod }: Pod, services: readonly Service[]): Service[] {
  return services.filter(({ metadata, spec }) => {
    if (metadata.namespace !== pod.namespace || spec.type === "ExternalName") return false;
    const selector = Object.entries(spec.selector ?? {});
    return selector.length > 0 && selector.every(([key, value]) => pod.labels?.[key] === value);
  });
}
