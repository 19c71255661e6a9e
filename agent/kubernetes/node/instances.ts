/** The pods of a node as instances of Services. Pure. */
import type { ServiceProtocol } from "../../../core/types.ts";
import { LAST_RESORT_TAG } from "../../../core/view.ts";
import { ADDRESSES_TAG, CLUSTER_TAG, type LocalPod } from "../../../policies/network/contract.ts";
import type { Registration } from "../../registrations/registration.ts";
import { PORTS_PER_INSTANCE_MAX } from "../../registrations/schema.ts";
import {
  type ContainerPort,
  type Pod,
  type Service,
  type ServicePort,
  servicesOf,
  servingContainersOf,
} from "../objects.ts";

/** Of a headless Service's instance: "POD-PORT:SERVICE-PORT" for each port. */
export const PORTS_TAG = "grapevine.dev/ports";
const VERSION_CHARS_MAX = 64;
/** It leaves room in a DNS label for the suffixes. */
const POD_NAME_CHARS_MAX = 50;
const PROTOCOLS: ReadonlyMap<string, ServiceProtocol> = new Map([
  ["http", "http"],
  ["kubernetes.io/ws", "http"],
  ["http2", "h2c"],
  ["h2c", "h2c"],
  ["kubernetes.io/h2c", "h2c"],
  ["grpc", "grpc"],
]);

/** Which agent offers the pods. */
export interface Place {
  readonly cluster: string;
  readonly node: string;
  readonly slot: number;
}

export interface PodPort {
  readonly servicePort: number;
  readonly port: number;
  readonly protocol: ServiceProtocol;
}

/** Finds the Services of a pod without looking at all of them. */
export class ServiceIndex {
  readonly #byLabel: ReadonlyMap<string, readonly Service[]>;

  constructor(services: readonly Service[]) {
    const selecting = services.filter(({ spec }) => spec.selector !== undefined);
    this.#byLabel = Map.groupBy(selecting, ({ metadata, spec }) => {
      const [first = []] = Object.entries(spec.selector ?? {});
      return `${metadata.namespace} ${first.join("=")}`;
    });
  }

  of(pod: Pod): Service[] {
    const { namespace, labels = {} } = pod.metadata;
    const candidates = Object.entries(labels).flatMap(
      (label) => this.#byLabel.get(`${namespace} ${label.join("=")}`) ?? [],
    );
    return servicesOf(pod, candidates);
  }
}

/** A protocol is never guessed from the bytes. */
export function protocolOf({ appProtocol, name = "" }: ServicePort): ServiceProtocol {
  const given = (appProtocol ?? name).toLowerCase();
  // gRPC-Web is HTTP of any version.
  if (/^grpc-web(?:-|$)/.test(given)) return "http";
  return PROTOCOLS.get(appProtocol === undefined ? given.replace(/-.*/, "") : given) ?? "tcp";
}

export function tcpPortsOf({ spec }: Service): ServicePort[] {
  return (spec.ports ?? []).filter(({ protocol = "TCP" }) => protocol === "TCP");
}

export function isHeadless({ spec }: Service): boolean {
  return spec.clusterIP === "None";
}

export function addressesOf({ status }: Pod): string[] {
  return status?.podIPs?.map(({ ip }) => ip) ?? (status?.podIP ? [status.podIP] : []);
}

export function declaredPortsOf(pod: Pod): ContainerPort[] {
  const all = servingContainersOf(pod).flatMap(({ ports = [] }) => ports);
  return all.filter(({ protocol = "TCP" }) => protocol === "TCP");
}

/** If containers share a name, Kubernetes takes the first. */
function namedPortsOf(pod: Pod): Record<string, number> {
  const named = declaredPortsOf(pod).flatMap(({ name, containerPort }) =>
    name === undefined ? [] : [[name, containerPort]],
  );
  return Object.fromEntries(named.reverse());
}

/** A pod does not serve a port whose target is a name that it lacks. */
export function portsOf(pod: Pod, service: Service): PodPort[] {
  const named = new Map(Object.entries(namedPortsOf(pod)));
  return tcpPortsOf(service).flatMap((each) => {
    const { port: servicePort, targetPort = servicePort } = each;
    const port = typeof targetPort === "number" ? targetPort : named.get(targetPort);
    return port === undefined ? [] : [{ servicePort, port, protocol: protocolOf(each) }];
  });
}

/** It ignores "Ready", which the node controller clears on healthy pods after an outage of the API server. */
export function isServing({ metadata, spec, status }: Pod, service: Service): boolean {
  if (service.spec.publishNotReadyAddresses === true) return true;
  const gates = (spec.readinessGates ?? []).map(({ conditionType }) => conditionType);
  const holds = (type: string) =>
    status?.conditions?.some((each) => each.type === type && each.status === "True") === true;
  // The names of a headless Service never lead to a pod that is terminating.
  const isOver = metadata.deletionTimestamp !== undefined && isHeadless(service);
  return !isOver && ["ContainersReady", ...gates].every(holds);
}

/** The ports of each instance: they have one protocol, and are no more than an instance may have. */
function groupsOf(all: readonly PodPort[]) {
  return [...Map.groupBy(all, ({ protocol }) => protocol)].flatMap(([protocol, own]) => {
    const length = Math.ceil(own.length / PORTS_PER_INSTANCE_MAX);
    return Array.from({ length }, (_, at) => {
      const ports = own.slice(at * PORTS_PER_INSTANCE_MAX, (at + 1) * PORTS_PER_INSTANCE_MAX);
      const usual = protocol === "http" ? "" : `-${protocol}`;
      return { protocol, ports, suffix: at === 0 ? usual : `-${ports[0]?.servicePort}` };
    });
  });
}

/** At least one for each protocol of the Service, whether or not the pod is ready. */
export function instancesOf(pod: Pod, service: Service, place: Place): Registration[] {
  const addresses = addressesOf(pod);
  // The pod is sure to listen only in the Service's first family.
  const isIpv6 = service.spec.ipFamilies?.[0] === "IPv6";
  const host = addresses.find((address) => address.includes(":") === isIpv6) ?? addresses[0];
  if (host === undefined) return [];
  const { name, labels = {} } = pod.metadata;
  const version = labels["app.kubernetes.io/version"] ?? labels["version"] ?? "";
  const isLastResort =
    pod.metadata.deletionTimestamp !== undefined &&
    service.spec.publishNotReadyAddresses !== true &&
    !isHeadless(service);
  return groupsOf(portsOf(pod, service)).map(({ protocol, ports, suffix }) => {
    const tags: Record<string, string> = {
      [CLUSTER_TAG]: place.cluster,
      pod: name,
      node: place.node,
    };
    if (isLastResort) tags[LAST_RESORT_TAG] = "terminating";
    if (isHeadless(service)) {
      tags[ADDRESSES_TAG] = addresses.join();
      tags[PORTS_TAG] = ports.map(({ port, servicePort }) => `${port}:${servicePort}`).join();
    }
    return {
      namespace: service.metadata.namespace ?? "",
      name: service.metadata.name,
      id: idOf(pod, place.slot) + suffix,
      protocol,
      ports: ports.map(({ servicePort, port }) => ({ servicePort, target: { host, port } })),
      version: version.slice(0, VERSION_CHARS_MAX),
      weight: isLastResort ? 0 : 1,
      tags,
      check: undefined,
      leaseMs: undefined,
    };
  });
}

/**
 * Pods of two clusters may have one name, and both agents of a node offer the pod during an upgrade. Of
 * equal ids, only one would get calls.
 */
function idOf({ metadata: { name, uid = "" } }: Pod, slot: number): string {
  const short = name.replaceAll(".", "-").slice(0, POD_NAME_CHARS_MAX);
  return `${short}-${uid.slice(0, 5)}${slot === 0 ? "a" : "b"}`;
}

/** What NetworkPolicy needs to know of a pod. */
export function localPodOf(pod: Pod, instances: readonly Registration[]): LocalPod {
  const { uid = "", name, namespace = "", labels = {} } = pod.metadata;
  const keyOf = (each: Registration) => `${each.namespace}/${each.name}/${each.id}`;
  const portMaps = instances.map((each) => [
    keyOf(each),
    Object.fromEntries(
      each.ports.flatMap(({ servicePort, target }) =>
        "port" in target ? [[servicePort, target.port]] : [],
      ),
    ),
  ]);
  return {
    uid,
    name,
    namespace,
    labels,
    addresses: addressesOf(pod),
    namedPorts: namedPortsOf(pod),
    instances: Object.fromEntries(portMaps),
    dialledDirectly: instances.filter(({ tags }) => ADDRESSES_TAG in tags).map(keyOf),
  };
}
