/** Reviews the core kinds of Kubernetes, of which the mesh reads only a few fields. */
import { isRecord } from "../../core/trust/fields.ts";
import { authorityIn } from "../documents/certificate-authority.ts";
import { READ_KEYS } from "../documents/core-kinds.ts";
import { below, type Field, valueAt } from "../documents/fields.ts";
import { type Finding, warning } from "./finding.ts";
import { noEffect } from "./no-effect.ts";

const EXPOSE = "; to accept traffic from outside the mesh, use a Gateway";
const LEAVE = "; to reach a server outside the mesh, use an XBackend";
const STICK = "; use a ServicePolicy with balancing: Hash and hashKey: { source: Address }";
const STAY = "; use locality in a ServicePolicy";

/** The field, the remedy, and the values that are harmless. */
const UNREAD_IN_SERVICE: readonly (readonly [string, string, ...unknown[]])[] = [
  ["externalName", LEAVE],
  ["externalIPs", EXPOSE],
  ["loadBalancerIP", EXPOSE],
  ["loadBalancerClass", EXPOSE],
  ["loadBalancerSourceRanges", "; to restrict callers, use an AccessPolicy"],
  ["allocateLoadBalancerNodePorts", EXPOSE, false],
  ["healthCheckNodePort", EXPOSE, 0],
  ["ports.*.nodePort", EXPOSE, 0],
  ["sessionAffinity", STICK, "None"],
  ["sessionAffinityConfig", STICK],
  ["externalTrafficPolicy", STAY, "Cluster"],
  ["internalTrafficPolicy", STAY, "Cluster"],
  ["trafficDistribution", STAY],
  ["publishNotReadyAddresses", ": only healthy instances get requests; remove it", false],
  ["ports.*.protocol", ": the mesh carries only TCP; remove this port", "TCP"],
  [
    "ports.*.appProtocol",
    " unless it is kubernetes.io/h2c; register the instances with their protocol, and for TLS use a BackendTLSPolicy",
    ...["kubernetes.io/h2c", "kubernetes.io/ws", "http", "HTTP", "tcp", "TCP"],
  ],
];

export function reviewService(service: Field): readonly Finding[] {
  const isExternal = valueAt(service.value, "spec.type") === "ExternalName";
  return [
    ...noEffect(service, "spec.type", isExternal ? LEAVE : EXPOSE, "ClusterIP"),
    ...UNREAD_IN_SERVICE.flatMap(([field, remedy, ...harmless]) =>
      noEffect(service, `spec.${field}`, remedy, ...harmless),
    ),
  ];
}

export function reviewConfigMap(map: Field): readonly Finding[] {
  const { value: object } = map;
  const { "ca.crt": given } = (valueAt(object, "data") ?? {}) as Record<string, unknown>;
  const isUnusable = typeof given === "string" && isRecord(object) && !authorityIn({ object });
  const message = "is no certificate; give it in PEM form, from -----BEGIN CERTIFICATE----- on";
  return [...reviewData(map), ...(isUnusable ? [warning(["data", "ca.crt"], message)] : [])];
}

/** Of a ConfigMap or a Secret. Earlier versions stored all keys, and the annotations. */
export function reviewData(object: Field): readonly Finding[] {
  const read = READ_KEYS.get(valueAt(object.value, "kind") as string) ?? [];
  const keysOf = (pattern: string, kept: readonly string[] = []) =>
    below(object, pattern).flatMap(({ path, value }) =>
      Object.keys(isRecord(value) ? value : {})
        .filter((key) => !kept.includes(key))
        .map((key) => [...path, key]),
    );
  const unread = [
    ...["data", "stringData"].flatMap((field) => keysOf(field, read)),
    ...["binaryData", "metadata.annotations"].flatMap((field) => keysOf(field)),
  ];
  const message =
    "is not read, and `policy apply` leaves it out; if it is stored, apply the object again to remove it";
  return [
    ...unread.map((path) => warning(path, message)),
    ...noEffect(
      object,
      "immutable",
      ": whoever may sign the object can change it; remove it",
      false,
    ),
  ];
}
