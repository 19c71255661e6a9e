/** From the objects of a cluster and the state of the mesh to what a node should do. Pure. */

import { haveSameItems, reusing } from "../../../core/collections/reuse.ts";
import type { MeshView } from "../../../core/view.ts";
import type { NetworkState } from "../../../policies/network/contract.ts";
import type { NetworkNamespace } from "../../../transport/capture/contract.ts";
import { isGuarding, type WantedCapture, type WantedNamespace } from "../../capture/wanted.ts";
import { type CaptureTarget, isSameTarget } from "../../listeners/captured-targets.ts";
import type { Registration } from "../../registrations/registration.ts";
import {
  hasNetwork,
  inNamespaces,
  isOptedOut,
  keyOf,
  type Namespace,
  type Pod,
  type Service,
  workloadOf,
} from "../objects.ts";
import { type PodRights, rightsOf } from "../rights.ts";
import type { Objects } from "./cluster-objects.ts";
import {
  annotatedPortsOf,
  distinct,
  type Guard,
  guardOf,
  PLAINTEXT_ANNOTATION,
  type Protection,
  podServiceOf,
} from "./guards.ts";
import {
  addressesOf,
  instancesOf,
  isHeadless,
  isServing,
  localPodOf,
  type Place,
  portsOf,
  ServiceIndex,
} from "./instances.ts";
import { Lingering, LingeringPorts } from "./lingering.ts";
import { mayBeOfPod, type Placement, place } from "./placement.ts";
import type { RouteProtocols } from "./route-protocols.ts";
import { type Adopted, ClusterTargets, headlessTargets, whyLeftAlone } from "./targets.ts";
import { misannotated, shutOut, type Trouble, uncaptured, unoffered } from "./troubles.ts";

export interface Inputs extends Protection {
  readonly objects: Objects;
  /** On a clock that never goes back. */
  readonly nowMs: number;
  /** The API server does not answer, so pods among the objects may be gone. */
  readonly isStale: boolean;
  readonly namespaces: readonly NetworkNamespace[];
  readonly view: Pick<MeshView, "services" | "leavers">;
  readonly routed: ReadonlySet<string>;
  readonly protocols?: RouteProtocols;
  readonly mayOffer: (service: string) => boolean;
}

export interface Plan {
  readonly rights: PodRights;
  readonly network: NetworkState;
  readonly instances: readonly Registration[];
  readonly capture: WantedCapture;
  readonly adopted: Adopted;
  readonly placement: Placement;
  readonly troubles: readonly Trouble[];
}

/** A pod of an enrolled namespace that has a network of its own. */
interface Member extends Guard {
  readonly pod: Pod;
  /** Those that select it, and that of its address if it has guarded ports. */
  readonly services: readonly Service[];
  readonly isFound: boolean;
}

export class NodeModel {
  readonly #place: Place;
  #placement: Placement = new Map();
  readonly #clusterTargets: ClusterTargets;
  #targets: readonly CaptureTarget[] = [];
  readonly #enrolled = reusing(inNamespaces<Service>);
  readonly #formerNamespaces = new Lingering<Namespace>();
  readonly #formerPorts = new LingeringPorts();
  readonly #index = reusing((services: readonly Service[]) => new ServiceIndex(services));

  /** `adopted`: from the last plan of an earlier agent. */
  constructor(where: Place, adopted: Adopted) {
    this.#place = where;
    this.#clusterTargets = new ClusterTargets(adopted);
  }

  plan(inputs: Inputs): Plan {
    const { objects, namespaces, protocols, view, routed } = inputs;
    const services = this.#enrolled(objects.services, objects.namespaces);
    const enrolled = inNamespaces(objects.pods, objects.namespaces);
    this.#placement = place(namespaces, objects.pods, this.#placement);
    const found = new Set(this.#placement.values());
    const index = this.#index(services);
    const byName = new Map(objects.namespaces.map((each) => [each.metadata.name, each]));
    const members = enrolled.filter(hasNetwork).map((pod): Member => {
      const own = index.of(pod).map((service) => protocols?.asOffered(service) ?? service);
      const guard = guardOf(pod, own, byName.get(pod.metadata.namespace ?? ""), inputs);
      const isFound = found.has(pod.metadata.uid ?? "");
      return { pod, services: own.concat(podServiceOf(pod, own, guard) ?? []), isFound, ...guard };
    });
    const all = members.flatMap((member) => member.services);
    const selecting = [...new Map(all.map((service) => [keyOf(service), service])).values()];
    const former = this.#formerNamespaces.update(byName, inputs.nowMs);
    const served = [...members, ...formerMembers(former, found, inputs)];
    const { instances, network } = this.#offer(served, [...objects.namespaces, ...former], inputs);
    this.#updateTargets(
      services,
      objects.services,
      objects.namespaces,
      view.services,
      view.leavers,
      routed,
      protocols,
    );
    return {
      rights: rightsOf(
        members.map(({ pod }) => pod),
        selecting,
        members.filter(({ guardedPorts }) => guardedPorts.length > 0).map(({ pod }) => pod),
      ),
      network,
      instances,
      capture: this.#capture(members, inputs),
      adopted: this.#clusterTargets.adopted,
      placement: this.#placement,
      troubles: [
        ...podTroubles(enrolled, members),
        ...this.#serviceTroubles(selecting, inputs),
        ...namespaceTroubles(objects.namespaces),
      ],
    };
  }

  #offer(members: readonly Member[], namespaces: readonly Namespace[], inputs: Inputs) {
    const { objects, isStale, mayOffer, nowMs } = inputs;
    const instances: Registration[] = [];
    const paths = new Map([...this.#placement].map(([path, uid]) => [uid, path]));
    const unready = new Set<Registration>();
    const listed = members.map(({ pod, services }) => {
      const own = services.flatMap((service) => {
        const all = instancesOf(pod, service, this.#place);
        if (isServing(pod, service)) return all;
        // Its name leads to it no more, but its address does. Without weight, only that reaches it.
        if (isHeadless(service)) return all.map(withoutWeight);
        for (const each of all) unready.add(each);
        return all;
      });
      return [pod.metadata.uid ?? "", own] as const;
    });
    const byPod = this.#formerPorts.extend(new Map(listed), nowMs);
    const pods = members.map(({ pod, services, isFound }) => {
      const all = byPod.get(pod.metadata.uid ?? "") ?? [];
      // Another pod may have the address of one that is gone.
      const isThere = isFound || !isStale;
      const isOffered = (each: Registration) =>
        isThere && !unready.has(each) && mayOffer(`${each.namespace}/${each.name}`);
      instances.push(...all.filter(isOffered));
      // A sandboxed pod listens in a kernel of its own.
      const isEntered = !isOptedOut(pod) && pod.spec.runtimeClassName === undefined;
      const networkPath = isEntered ? paths.get(pod.metadata.uid ?? "") : undefined;
      return { ...localPodOf(pod, all), families: familiesOf(services), networkPath };
    });
    const labels = namespaces.map(({ metadata }) => [metadata.name, metadata.labels ?? {}]);
    const network: NetworkState = {
      cluster: this.#place.cluster,
      policies: inNamespaces(objects.networkpolicies, namespaces),
      namespaces: Object.fromEntries(labels),
      pods,
    };
    return { instances, network };
  }

  /** Targets that have not changed keep their identity, which saves comparing them for each pod. */
  readonly #updateTargets = reusing(
    (
      services: readonly Service[],
      all: readonly Service[],
      namespaces: readonly Namespace[],
      offered: MeshView["services"],
      leavers: MeshView["leavers"],
      routed: ReadonlySet<string>,
      protocols: RouteProtocols | undefined,
    ) => {
      const view = { services: offered, leavers };
      const targets = this.#clusterTargets
        .update(services, view, { routed, protocols })
        .concat(headlessTargets(services, all, view, this.#place.cluster, namespaces));
      if (!haveSameItems(targets, this.#targets, isSameTarget)) this.#targets = targets;
    },
  );

  #capture(members: readonly Member[], inputs: Inputs): WantedCapture {
    const byUid = new Map(members.map((member) => [member.pod.metadata.uid, member]));
    const known = new Set(inputs.objects.pods.map(({ metadata }) => metadata.uid));
    const starting = members.filter(
      ({ pod, isFound }) => !isFound && pod.metadata.deletionTimestamp === undefined,
    );
    const namespaces: WantedNamespace[] = [];
    const released: string[] = [];
    for (const { path } of inputs.namespaces) {
      const uid = this.#placement.get(path);
      const member = uid === undefined ? undefined : byUid.get(uid);
      const wanted = member && wantedOf(path, member);
      if (wanted !== undefined) namespaces.push(wanted);
      else if (!known.has(uid) && starting.length > 0 && mayBeOfPod(path)) {
        // Containers run before their pod's status has an address. Until it is known whose they are, calls wait.
        const name = `a new pod on ${this.#place.node}`;
        namespaces.push({ path, name, caller: undefined, ...strictest(starting) });
      } else released.push(path);
    }
    const present = members.filter(({ isFound }) => isFound || !inputs.isStale);
    const guardedAddresses = present.flatMap(({ pod, guardedPorts }) =>
      addressesOf(pod).flatMap((host) => guardedPorts.map((port) => ({ host, port }))),
    );
    const closedAddresses = present.flatMap(({ pod, openPorts }) =>
      openPorts === undefined ? [] : addressesOf(pod).map((host) => ({ host, openPorts })),
    );
    return { namespaces, released, targets: this.#targets, guardedAddresses, closedAddresses };
  }

  #serviceTroubles(services: readonly Service[], { mayOffer }: Inputs): Trouble[] {
    return services.flatMap((service) => {
      const key = keyOf(service);
      const reason = "The certificate of the node's agent does not cover that Service.";
      return mayOffer(key) ? [] : [unoffered(key, this.#place.node, reason)];
    });
  }
}

/** The pods of namespaces that have just left. They finish their calls, but are neither captured nor guarded. */
function formerMembers(
  namespaces: readonly Namespace[],
  found: ReadonlySet<string>,
  { objects, protocols }: Inputs,
): Member[] {
  if (namespaces.length === 0) return [];
  const index = new ServiceIndex(inNamespaces(objects.services, namespaces));
  return inNamespaces(objects.pods.filter(hasNetwork), namespaces).map((pod) => ({
    pod,
    services: index.of(pod).map((service) => protocols?.asOffered(service) ?? service),
    isFound: found.has(pod.metadata.uid ?? ""),
    guardedPorts: [],
    openPorts: undefined,
  }));
}

/** A pod whose calls are not captured is guarded all the same, or it could leave its policies. */
function wantedOf(path: string, member: Member): WantedNamespace | undefined {
  const { pod, guardedPorts, openPorts } = member;
  const guarded = { path, name: keyOf(pod), guardedPorts, openPorts };
  const workload = isOptedOut(pod) ? undefined : workloadOf(pod);
  if (workload !== undefined) return { ...guarded, caller: { workload, pod: pod.metadata.uid } };
  return isGuarding(member) ? { ...guarded, caller: undefined, isExcluded: true } : undefined;
}

function withoutWeight(instance: Registration): Registration {
  return { ...instance, weight: 0 };
}

function strictest(guards: readonly Guard[]): Guard {
  const [first, ...others] = guards.flatMap(({ openPorts }) => (openPorts ? [openPorts] : []));
  return {
    guardedPorts: distinct(guards.flatMap(({ guardedPorts }) => guardedPorts)),
    openPorts: first?.filter((port) => others.every((open) => open.includes(port))),
  };
}

function namespaceTroubles(namespaces: readonly Namespace[]): Trouble[] {
  const wrong = namespaces.filter((each) => annotatedPortsOf(each) === undefined);
  return wrong.map((each) => misannotated(each, PLAINTEXT_ANNOTATION));
}

function podTroubles(enrolled: readonly Pod[], members: readonly Member[]): Trouble[] {
  const isRunning = ({ metadata, status }: Pod) =>
    status?.phase === "Running" && metadata.deletionTimestamp === undefined;
  return [
    ...members.flatMap(shutOutServices),
    ...enrolled.flatMap((pod) =>
      isRunning(pod) && pod.spec.hostNetwork === true ? uncaptured(pod, "hostNetwork") : [],
    ),
    ...members.flatMap(({ pod, isFound }) => {
      if (workloadOf(pod) === undefined) return uncaptured(pod, "account");
      return isRunning(pod) && !isFound ? uncaptured(pod, "unfound") : [];
    }),
  ];
}

function familiesOf(services: readonly Service[]): Record<string, string> {
  return Object.fromEntries(
    services.flatMap((service) => {
      const [only, other] = service.spec.ipFamilies ?? [];
      return only === undefined || other !== undefined ? [] : [[keyOf(service), only]];
    }),
  );
}

/** Services whose calls are left to kube-proxy, but lead to a guarded port. */
function shutOutServices({ pod, services, guardedPorts }: Member): Trouble[] {
  return services.flatMap((service) => {
    const setting = whyLeftAlone(service);
    if (setting === undefined) return [];
    const isShut = portsOf(pod, service).some(({ port }) => guardedPorts.includes(port));
    return isShut ? shutOut(service, setting) : [];
  });
}
