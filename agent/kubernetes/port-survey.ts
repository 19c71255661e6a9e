/** Which ports of a cluster's pods refuse plaintext, according to the cluster's objects. Pure. */

import type { PolicyDocument, PolicyObject } from "../../core/policy.ts";
import type { WallMillis } from "../../core/types.ts";
import { fieldsAt } from "../../policies/documents/fields.ts";
import { checksCallers, keyOfObject } from "../../policies/kinds.ts";
import { checkObject } from "../policies/policy-file.ts";
import {
  annotatedPortsOf,
  distinct,
  guardOf,
  ownPortsOf,
  PLAINTEXT_ANNOTATION,
  podServiceOf,
  protectionOf,
} from "./node/guards.ts";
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

/** The bridges do not accept these policies, so they close nothing. */
export function invalidPolicies(objects: readonly Listed[]): Listed[] {
  return objects.filter(({ apiVersion, kind, metadata: { name, namespace }, spec }) => {
    if (!checksCallers({ kind })) return false;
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
  const policies = objects.filter((each) => checksCallers(each) && !invalid.has(each));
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

/** Names the exemptions and `allow` rules that cannot take effect. */
export function portMistakes(objects: readonly Listed[]): string[] {
  const index = new ServiceIndex(objects.filter(({ kind }) => kind === "Service") as Service[]);
  const byNamespace = Map.groupBy(objects, ({ metadata }) => metadata.namespace);
  const namespaces = objects.filter((each) => each.kind === "Namespace" && isEnrolled(each));
  return namespaces.flatMap((namespace) => {
    const { name } = namespace.metadata;
    const ofKind = (kind: string) =>
      byNamespace.get(name)?.filter((each) => each.kind === kind) ?? [];
    const misleading = misleadingPorts(ofKind("Pod") as Pod[], index);
    const judge = (whose: string, ports: readonly unknown[]) =>
      [...new Set(ports)].flatMap((port) =>
        misleading.has(port) ? `${whose} names ${misleading.get(port)}` : [],
      );
    const ofPolicies = ofKind("AccessPolicy").flatMap((policy) => {
      const fields = ["spec.plaintextPorts.*", "spec.allow.*.ports.*"].flatMap((path) =>
        fieldsAt(asDocument(policy).object, path),
      );
      return judge(
        `AccessPolicy ${keyOf(policy)}`,
        fields.map(({ value }) => value),
      );
    });
    const annotation = `the annotation ${PLAINTEXT_ANNOTATION} of the namespace ${name}`;
    const exempt = annotatedPortsOf(namespace);
    if (exempt !== undefined) return [...ofPolicies, ...judge(annotation, exempt)];
    return [...ofPolicies, `${annotation} is ignored; write a list of ports, such as 9090,9100`];
  });
}

/** The ports that only Services have, and no pod, each with the advice for it. */
function misleadingPorts(pods: readonly Pod[], index: ServiceIndex): ReadonlyMap<unknown, string> {
  const advice = new Map<number, string>();
  const real = new Set(pods.flatMap(ownPortsOf));
  for (const pod of pods) {
    for (const service of index.of(pod)) {
      for (const { servicePort, port } of portsOf(pod, service)) {
        const what = `port ${servicePort} of the Service ${service.metadata.name}`;
        advice.set(servicePort, `${what}; name the container's instead, which is ${port}`);
        real.add(port);
      }
    }
  }
  for (const port of real) advice.delete(port);
  return advice;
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
