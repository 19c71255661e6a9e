/** Which addresses and ports the pods' calls to are captured. Pure. */
import { isIP } from "node:net";
import type { ServiceKey } from "../../../core/types.ts";
import type { InstanceView, MeshView } from "../../../core/view.ts";
import { CLUSTER_TAG } from "../../../policies/network/contract.ts";
import type { CaptureTarget } from "../../listeners/captured-targets.ts";
import { keyOf, type Service } from "../objects.ts";
import { ADDRESSES_TAG, isHeadless, PORTS_TAG, protocolOf, tcpPortsOf } from "./instances.ts";

/** Whether calls are HTTP, by "NAMESPACE/NAME:PORT". Further entries, with the suffixes below, say why a port is captured. */
export type Adopted = Readonly<Record<string, boolean>>;
const ONLY_ROUTED = " routed";
/** Its Service has no selector, and something else than a pod has served it. */
const HOSTED = " hosted";
type View = Pick<MeshView, "services" | "leavers">;

/** Why the mesh leaves calls to this Service to kube-proxy, whose behaviour it does not imitate. */
export function whyLeftAlone({ spec }: Service): string | undefined {
  if (spec.sessionAffinity === "ClientIP") return "sessionAffinity: ClientIP";
  return spec.internalTrafficPolicy === "Local" ? "internalTrafficPolicy: Local" : undefined;
}

function clusterAddressesOf({ spec }: Service): readonly string[] {
  const all = spec.clusterIPs ?? [spec.clusterIP ?? ""];
  return all.filter((address) => address !== "None" && address !== "");
}

/**
 * A port is captured only once the mesh can serve it: before that, its pods may not be offered yet, or its
 * endpoints may be written by hand. It then stays captured, so that calls never fall back to plaintext.
 * It is given back if only a route has served it and is gone, or only pods and their selector is gone.
 * `routed`: the Services that are parents of routes.
 */
export function adopt(
  services: readonly Service[],
  view: View,
  routed: ReadonlySet<string>,
  earlier: Adopted,
): Adopted {
  const adopted: Record<string, boolean> = {};
  for (const service of services) {
    if (clusterAddressesOf(service).length === 0 || whyLeftAlone(service) !== undefined) continue;
    const key = keyOf(service);
    const hasSelector = Object.keys(service.spec.selector ?? {}).length > 0;
    const instances = view.services.get(key as ServiceKey)?.instances ?? [];
    for (const each of tcpPortsOf(service)) {
      const name = `${key}:${each.port}`;
      const offered = instances.find(({ ports }) => ports.includes(each.port));
      const declared = protocolOf(each) !== "tcp";
      const isHost = offered !== undefined && offered.tags[CLUSTER_TAG] === undefined;
      if (!hasSelector && (isHost || earlier[name + HOSTED])) adopted[name + HOSTED] = true;
      const isKept = hasSelector ? !earlier[name + ONLY_ROUTED] : adopted[name + HOSTED];
      const kept = isKept ? earlier[name] : undefined;
      const isHttp = offered === undefined ? kept : offered.protocol !== "tcp";
      if (isHttp === undefined && routed.has(key)) adopted[name + ONLY_ROUTED] = true;
      if (isHttp !== undefined || routed.has(key)) adopted[name] = declared || isHttp === true;
    }
  }
  return adopted;
}

export function clusterTargets(services: readonly Service[], adopted: Adopted): CaptureTarget[] {
  return services.flatMap((each) => {
    const service = keyOf(each) as ServiceKey;
    return tcpPortsOf(each).flatMap(({ port }) => {
      const isHttp = adopted[`${service}:${port}`];
      if (isHttp === undefined) return [];
      return clusterAddressesOf(each).map((address) => ({ address, port, service, isHttp }));
    });
  });
}

/**
 * Callers of a headless Service dial its pods, so each pod's address leads to that instance. `all`: the
 * Services of the whole cluster, whose addresses no instance may claim.
 */
export function headlessTargets(
  services: readonly Service[],
  all: readonly Service[],
  view: View,
  cluster: string,
): CaptureTarget[] {
  const instances = services
    .filter(isHeadless)
    .flatMap((service) => view.services.get(keyOf(service) as ServiceKey)?.instances ?? [])
    .filter(({ tags, conflict }) => tags[CLUSTER_TAG] === cluster && !conflict);
  if (instances.length === 0) return [];
  const reserved = new Set(all.flatMap(clusterAddressesOf));
  // The last one wins: during an upgrade, that is the instance of the agent that stays.
  const stays = ({ agent }: InstanceView) => Number(!view.leavers.has(agent));
  instances.sort((one, other) => stays(one) - stays(other) || one.agentEpoch - other.agentEpoch);
  const targets = instances.flatMap(targetsOf).filter(({ address }) => !reserved.has(address));
  return [...new Map(targets.map((each) => [`${each.address} ${each.port}`, each])).values()];
}

/** The tags come from another agent. */
function targetsOf({ service, id, protocol, tags, ports }: InstanceView): CaptureTarget[] {
  const addresses = (tags[ADDRESSES_TAG] ?? "").split(",");
  return (tags[PORTS_TAG] ?? "").split(",").flatMap((pair) => {
    const [port = 0, servicePort = 0] = pair.split(":").map(Number);
    if (!(Number.isInteger(port) && port > 0 && port <= 65_535)) return [];
    if (!ports.includes(servicePort)) return [];
    return addresses
      .filter((address) => isIP(address) !== 0 && !/^127\.|^::|%/.test(address))
      .map((address) => ({
        address,
        port,
        servicePort,
        service,
        instance: id,
        isHttp: protocol !== "tcp",
      }));
  });
}

interface Route {
  readonly kind: string;
  readonly namespace: string;
  readonly object: unknown;
}

interface ParentReference {
  readonly kind?: string;
  readonly namespace?: string;
  readonly name: string;
}

/** `policies`: those in force, which are valid. */
export function routedServices(policies: readonly Route[]): Set<string> {
  const routes = policies.filter(({ kind }) => kind.endsWith("Route"));
  return new Set(
    routes.flatMap(({ namespace: own, object }) => {
      const { spec } = object as { spec?: { parentRefs?: readonly ParentReference[] } };
      return (spec?.parentRefs ?? []).flatMap(({ kind, namespace = own, name }) =>
        kind === "Service" ? [`${namespace}/${name}`] : [],
      );
    }),
  );
}
