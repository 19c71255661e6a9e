/** Which ports of a cluster's pods refuse plaintext, according to the cluster's objects. Pure. */
import type { PolicyDocument, PolicyObject } from "../../core/policy.ts";
import type { WallMillis } from "../../core/types.ts";
import { keyOfObject } from "../../policies/documents/kinds.ts";
import { checkObject } from "../policies/policy-file.ts";
import { distinct, guardOf, ownPortsOf, podServiceOf, protectionOf } from "./node/guards.ts";
import { portsOf, ServiceIndex } from "./node/instances.ts";
import {
  hasFinished,
  hasNetwork,
  inNamespaces,
  isEnrolled,
  type KubernetesObject,
  keyOf,
  type Pod,
  type Service,
} from "./objects.ts";

export interface PortRow {
  /** "NAMESPACE/NAME". */
  readonly pod: string;
  /** Null for all ports that no other row of the pod has. */
  readonly port: number | null;
  readonly plaintext: "open" | "refused";
  /** The Services that lead to it. */
  readonly services: readonly string[];
  /** Whether callers in the mesh that a policy admits can reach it. */
  readonly isReachable: boolean;
}

interface Listed extends KubernetesObject {
  readonly apiVersion?: string;
  readonly kind?: string;
  readonly spec?: unknown;
}

/** The bridges do not accept these AccessPolicies, so they close nothing. */
export function invalidPolicies(objects: readonly Listed[]): Listed[] {
  return objects.filter(({ apiVersion, kind, metadata: { name, namespace }, spec }) => {
    if (kind !== "AccessPolicy") return false;
    return (
      checkObject({ apiVersion, kind, metadata: { name, namespace }, spec }).mistakes.length > 0
    );
  });
}

/** For the pods of labelled namespaces. */
export function surveyPorts(objects: readonly Listed[]): PortRow[] {
  const ofKind = (kind: string) => objects.filter((each) => each.kind === kind);
  const namespaces = ofKind("Namespace").filter(isEnrolled);
  const byName = new Map(namespaces.map((each) => [each.metadata.name, each]));
  const index = new ServiceIndex(ofKind("Service") as unknown as Service[]);
  const invalid = new Set(invalidPolicies(objects));
  const policies = ofKind("AccessPolicy").filter((each) => !invalid.has(each));
  const protection = protectionOf(policies.map(asDocument));
  const pods = inNamespaces(ofKind("Pod") as unknown as Pod[], namespaces).filter(
    (pod) => !hasFinished(pod),
  );
  return pods.flatMap((pod) => {
    const services = index.of(pod);
    const namespace = byName.get(pod.metadata.namespace ?? "");
    // Nothing guards a pod in the network of its node.
    const guard = guardOf(
      pod,
      services,
      namespace,
      hasNetwork(pod) ? protection : protectionOf([]),
    );
    const { guardedPorts, openPorts } = guard;
    const offered = podServiceOf(pod, services, guard)?.spec.ports ?? [];
    const listed = services.flatMap((service) =>
      portsOf(pod, service).map(({ port }) => ({ port, name: service.metadata.name })),
    );
    const known = distinct([
      ...listed.map(({ port }) => port),
      ...ownPortsOf(pod),
      ...guardedPorts,
      ...(openPorts ?? []),
    ]);
    return [...known, null].map((port): PortRow => {
      const isListed = port !== null && guardedPorts.includes(port);
      const isRefused = isListed || openPorts?.includes(port ?? 0) === false;
      return {
        pod: keyOf(pod),
        port,
        plaintext: isRefused ? "refused" : "open",
        services: listed.filter((each) => each.port === port).map(({ name }) => name),
        isReachable: !isRefused || [...listed, ...offered].some((each) => each.port === port),
      };
    });
  });
}

function asDocument(item: KubernetesObject): PolicyDocument {
  const object = item as unknown as PolicyObject;
  const at = 0 as WallMillis;
  return {
    ...keyOfObject(object, "default"),
    generation: 1,
    createdAt: at,
    acceptedAt: at,
    object,
  };
}
