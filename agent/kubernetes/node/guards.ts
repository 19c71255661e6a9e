/** Which ports of a pod refuse plaintext, and how callers in the mesh reach these at its address. Pure. */
import type { PolicyDocument } from "../../../core/policy.ts";
import { fieldsAt } from "../../../policies/documents/fields.ts";
import { POD_SERVICE } from "../../../policies/network/contract.ts";
import { isPort } from "../../../transport/capture/rules.ts";
import { isClosed, isGuarded, plaintextPortsOf } from "../../capture/guarded.ts";
import { keyOf, type Namespace, type Pod, type Service, type ServicePort } from "../objects.ts";
import { declaredPortsOf, portsOf } from "./instances.ts";

/** On a namespace. Unlike `plaintextPorts` in a policy, releases that do not know it ignore it. */
export const PLAINTEXT_ANNOTATION = "grapevine.dev/plaintext-ports";
/** On a pod. Prometheus dials this port, whether or not a container declares it. */
export const SCRAPED_ANNOTATION = "prometheus.io/port";
/** For each pod. A full node then stays within the instances that an agent may have. */
const OFFERED_PORTS_MAX = 64;

/** What the policies in force say. */
export interface Protection {
  readonly isGuarded: (service: string) => boolean;
  readonly isClosed?: (namespace: string) => boolean;
  readonly plaintextPortsOf?: (namespace: string, services: readonly string[]) => readonly number[];
  /** Those that the `allow` rules for a whole namespace name. */
  readonly allowedPortsOf?: (namespace: string) => readonly number[];
}

export interface Guard {
  /** Those that a Service, the pod itself or a policy lists. */
  readonly guardedPorts: readonly number[];
  /** Set if all other ports are guarded as well: those that are not. */
  readonly openPorts: readonly number[] | undefined;
}

export function protectionOf(policies: readonly PolicyDocument[]): Required<Protection> {
  return {
    isGuarded: (service) => isGuarded(policies, service),
    isClosed: (namespace) => isClosed(policies, namespace),
    plaintextPortsOf: (namespace, services) => plaintextPortsOf(policies, namespace, services),
    allowedPortsOf: (namespace) =>
      policies
        .filter((policy) => isClosed([policy], namespace))
        .flatMap(({ object }) => fieldsAt(object, "spec.allow.*.ports.*"))
        .map(({ value }) => value as number)
        .filter(isPort),
  };
}

/** `services` select the pod. */
export function guardOf(
  pod: Pod,
  services: readonly Service[],
  namespace: Namespace | undefined,
  protection: Protection,
): Guard {
  const name = pod.metadata.namespace ?? "";
  const isWhole = protection.isClosed?.(name) === true;
  const ports = services
    .filter((service) => protection.isGuarded(keyOf(service)))
    .flatMap((service) => portsOf(pod, service).map(({ port }) => port));
  if (isWhole) ports.push(...ownPortsOf(pod), ...(protection.allowedPortsOf?.(name) ?? []));
  else if (ports.length === 0) return { guardedPorts: [], openPorts: undefined };
  const open = [
    ...(protection.plaintextPortsOf?.(name, services.map(keyOf)) ?? []),
    ...(annotatedPortsOf(namespace) ?? []),
  ].filter(isPort);
  return {
    guardedPorts: distinct(ports.filter((port) => !open.includes(port))),
    openPorts: isWhole ? distinct(open) : undefined,
  };
}

/** The ports on which the pod says that it listens. */
export function ownPortsOf(pod: Pod): number[] {
  const scraped = Number(pod.metadata.annotations?.[SCRAPED_ANNOTATION]);
  return [...declaredPortsOf(pod).map(({ containerPort }) => containerPort), scraped].filter(
    isPort,
  );
}

/** Undefined if the annotation is not a list of ports. */
export function annotatedPortsOf(namespace: Namespace | undefined): number[] | undefined {
  const words = namespace?.metadata.annotations?.[PLAINTEXT_ANNOTATION]?.match(/[^\s,]+/g) ?? [];
  const isValid = words.every((word) => /^\d+$/.test(word) && isPort(Number(word)));
  return isValid ? words.map(Number) : undefined;
}

/**
 * A headless Service for the pod's guarded ports, which no plaintext reaches. Calls to the pod's address
 * are then captured, and policies judge them. Undefined if it needs none.
 */
export function podServiceOf(
  pod: Pod,
  services: readonly Service[],
  { guardedPorts }: Guard,
): Service | undefined {
  if (guardedPorts.length === 0) return undefined;
  const listed = services.flatMap((service) => portsOf(pod, service));
  const declared = declaredPortsOf(pod);
  // A policy names its ports for all pods, so this one is the least likely to listen there.
  const own = new Set([...listed.map(({ port }) => port), ...ownPortsOf(pod)]);
  const ranked = guardedPorts.toSorted(
    (one, other) => Number(own.has(other)) - Number(own.has(one)),
  );
  const ports = ranked.slice(0, OFFERED_PORTS_MAX).map((port): ServicePort => {
    const appProtocol = listed.find((each) => each.port === port)?.protocol;
    const name = declared.find(({ containerPort }) => containerPort === port)?.name ?? "";
    return appProtocol === undefined ? { port, name } : { port, appProtocol };
  });
  return {
    metadata: { name: POD_SERVICE, namespace: pod.metadata.namespace ?? "" },
    // An address leads to its pod whether that is ready or not.
    spec: { clusterIP: "None", publishNotReadyAddresses: true, ports },
  };
}

export function distinct(ports: readonly number[]): number[] {
  return [...new Set(ports)].sort((one, other) => one - other);
}
