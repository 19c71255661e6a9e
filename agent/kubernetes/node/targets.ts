/** Which addresses and ports the pods' calls to are captured. Pure. */
import { isIP } from "node:net";
import { haveSameItems } from "../../../core/collections/reuse.ts";
import type { ServiceKey } from "../../../core/types.ts";
import type { InstanceView, MeshView, ServiceView } from "../../../core/view.ts";
import { ADDRESSES_TAG, CLUSTER_TAG, POD_SERVICE } from "../../../policies/network/contract.ts";
import { type CaptureTarget, isSameTarget } from "../../listeners/captured-targets.ts";
import { keyOf, type Namespace, type Service } from "../objects.ts";
import { isHeadless, PORTS_TAG, protocolOf, tcpPortsOf } from "./instances.ts";
import type { RouteProtocols } from "./route-protocols.ts";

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

/** The entries of one Service in `Adopted`, and its targets. */
interface Adoption {
  readonly entries: readonly (readonly [string, boolean])[];
  readonly targets: readonly CaptureTarget[];
}

/**
 * A port is captured only once the mesh can serve it: before that, its pods may not be offered yet, or its
 * endpoints may be written by hand. It then stays captured, so that calls never fall back to plaintext.
 * It is given back if only a route has served it and is gone, or only pods and their selector is gone.
 */
function adopt(
  service: Service,
  { key, offered: inMesh }: Pick<Derived, "key" | "offered">,
  isRouted: boolean,
  earlier: Adopted,
): Adoption {
  const entries: [string, boolean][] = [];
  const targets: CaptureTarget[] = [];
  const addresses = clusterAddressesOf(service);
  if (addresses.length === 0 || whyLeftAlone(service) !== undefined) return { entries, targets };
  const hasSelector = Object.keys(service.spec.selector ?? {}).length > 0;
  for (const each of tcpPortsOf(service)) {
    const { port } = each;
    const name = `${key}:${port}`;
    const offered = inMesh?.instances.find(({ ports }) => ports.includes(port));
    const isHost = offered !== undefined && offered.tags[CLUSTER_TAG] === undefined;
    const isHosted = !hasSelector && (isHost || earlier[name + HOSTED] === true);
    if (isHosted) entries.push([name + HOSTED, true]);
    const isKept = hasSelector ? !earlier[name + ONLY_ROUTED] : isHosted;
    const kept = isKept ? earlier[name] : undefined;
    const isServedAsHttp = offered === undefined ? kept : offered.protocol !== "tcp";
    if (isServedAsHttp === undefined && !isRouted) continue;
    if (isServedAsHttp === undefined) entries.push([name + ONLY_ROUTED, true]);
    const isHttp = isServedAsHttp === true || protocolOf(each) !== "tcp";
    entries.push([name, isHttp]);
    // Bytes have no way to say that nobody serves them, so the connection must not open.
    const refusal = !isHttp && offered === undefined && !isRouted ? { isRefused: true } : {};
    for (const address of addresses)
      targets.push({ address, port, service: key, isHttp, ...refusal });
  }
  return { entries, targets };
}

interface Derived {
  readonly key: ServiceKey;
  offered: ServiceView | undefined;
  /** Those of its entries in `Adopted`. */
  names: readonly string[];
  targets: readonly CaptureTarget[];
}

interface Routes {
  /** The Services that are parents of routes. */
  readonly routed: ReadonlySet<string>;
  readonly protocols?: Pick<RouteProtocols, "asDialled"> | undefined;
}

/** The ClusterIPs and their ports. A change derives again only what it concerns, and targets that stay keep their identity. */
export class ClusterTargets {
  readonly #derived = new Map<Service, Derived>();
  #routes: Routes = { routed: new Set() };
  #adopted: Adopted;

  constructor(adopted: Adopted) {
    this.#adopted = adopted;
  }

  /** Keeps its identity while it does not change. */
  get adopted(): Adopted {
    return this.#adopted;
  }

  update(services: readonly Service[], view: View, routes: Routes): CaptureTarget[] {
    const { routed, protocols } = routes;
    const areRoutesSame = routed === this.#routes.routed && protocols === this.#routes.protocols;
    this.#routes = routes;
    const changed = new Map<string, boolean>();
    const targets: CaptureTarget[] = [];
    let isRenamed = false;
    for (const service of services) {
      const known = this.#derived.get(service);
      const derived = known ?? this.#add(service);
      const offered = view.services.get(derived.key);
      if (known === undefined || !areRoutesSame || offered !== derived.offered) {
        derived.offered = offered;
        const dialled = protocols?.asDialled(service) ?? service;
        const own = adopt(dialled, derived, routed.has(derived.key), this.#adopted);
        if (revise(derived, own)) isRenamed = true;
        for (const [name, is] of own.entries) if (this.#adopted[name] !== is) changed.set(name, is);
      }
      for (const target of derived.targets) targets.push(target);
    }
    if (this.#forgetOthers(services) || isRenamed || changed.size > 0) this.#collect(changed);
    return targets;
  }

  #add(service: Service): Derived {
    const key = keyOf(service) as ServiceKey;
    const derived = { key, offered: undefined, names: [], targets: [] };
    this.#derived.set(service, derived);
    return derived;
  }

  /** Returns whether any of them had entries. */
  #forgetOthers(services: readonly Service[]): boolean {
    if (this.#derived.size === services.length) return false;
    const present = new Set(services);
    const others = [...this.#derived].filter(([service]) => !present.has(service));
    for (const [service] of others) this.#derived.delete(service);
    return others.some(([, { names }]) => names.length > 0);
  }

  #collect(changed: ReadonlyMap<string, boolean>): void {
    const adopted: Record<string, boolean> = {};
    for (const { names } of this.#derived.values()) {
      for (const name of names) adopted[name] = changed.get(name) ?? this.#adopted[name] === true;
    }
    this.#adopted = adopted;
  }
}

/** Returns whether the names have changed. What has not changed is kept, so that its copy dies young. */
function revise(derived: Derived, { entries, targets }: Adoption): boolean {
  if (!haveSameItems(targets, derived.targets, isSameTarget)) derived.targets = [...targets];
  const names = entries.map(([name]) => name);
  if (haveSameItems(names, derived.names)) return false;
  derived.names = names;
  return true;
}

/**
 * Callers of a headless Service dial its pods, so each pod's address leads to that instance. `all`: the
 * Services of the whole cluster, whose addresses no instance may claim. In `namespaces`, the same holds
 * for all guarded ports.
 */
export function headlessTargets(
  services: readonly Service[],
  all: readonly Service[],
  view: View,
  cluster: string,
  namespaces: readonly Namespace[] = [],
): CaptureTarget[] {
  const ofPods = namespaces.map(({ metadata }) => `${metadata.name}/${POD_SERVICE}`);
  const instances = [...ofPods, ...services.filter(isHeadless).map(keyOf)]
    .flatMap((key) => view.services.get(key as ServiceKey)?.instances ?? [])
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
