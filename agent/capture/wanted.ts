/** What a platform asks of Capture, and what it learns in return. */
import type { HostPort } from "../../transport/addresses.ts";
import type { ClosedAddress } from "../../transport/capture/contract.ts";
import type { CaptureTarget } from "../listeners/captured-targets.ts";

/** Who calls from a network namespace. */
export interface CapturedCaller {
  /** "NAMESPACE/NAME". Undefined for the host, whose programs call as the agent itself. */
  readonly workload: string | undefined;
  /** A pod's UID, for NetworkPolicy. */
  readonly pod?: string | undefined;
}

export interface WantedNamespace {
  /** Such as /run/netns/NAME. While it is wanted, it keeps meaning the namespace that it meant at first. */
  readonly path: string;
  /** For people: the container or the pod. */
  readonly name: string;
  /** Undefined if it is not known yet. Calls wait, as they do while the certificate lacks the workload. */
  readonly caller: CapturedCaller | undefined;
  /** Ports that only the namespace itself and this host may dial. */
  readonly guardedPorts: readonly number[];
  /** If set, all ports but these are guarded. */
  readonly openPorts?: readonly number[] | undefined;
  /** Its ports are guarded, but its calls are not captured. */
  readonly isExcluded?: boolean;
  /** Addresses of its DNS servers. If there are any, the agent answers names of the mesh in their place. */
  readonly resolvers?: readonly string[];
}

export function isGuarding({
  guardedPorts,
  openPorts,
}: Pick<WantedNamespace, "guardedPorts" | "openPorts">): boolean {
  return guardedPorts.length > 0 || openPorts !== undefined;
}

export interface WantedCapture {
  /** A namespace that is no longer listed loses its rules, and its connections are drained. */
  readonly namespaces: readonly WantedNamespace[];
  /** Paths of other namespaces in which an earlier agent may have left rules. Each is cleared once. */
  readonly released?: readonly string[];
  /** What is captured, in all namespaces. */
  readonly targets: readonly CaptureTarget[];
  /** Addresses of pods to which this host forwards no connections of others, as for a NodePort. */
  readonly guardedAddresses?: readonly HostPort[];
  readonly closedAddresses?: readonly ClosedAddress[];
}

export interface NamespaceState {
  readonly path: string;
  readonly name: string;
  /** "" if it is not known, or the host's. */
  readonly workload: string;
  /** "waiting": calls wait for a listener. "failed": calls may bypass the mesh. "excluded": they are meant to. */
  readonly state: "captured" | "waiting" | "failed" | "excluded";
  /** Why it is not captured, or "". */
  readonly problem: string;
}

export interface CaptureReport {
  /** "off", "host", "docker", "podman" or "kubernetes". */
  readonly source: string;
  /** Why the list may be out of date, or "". */
  readonly problem: string;
  readonly namespaces: readonly NamespaceState[];
}
