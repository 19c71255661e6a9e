/** Decides whether NetworkPolicy objects allow a TCP connection. What cannot be read allows nothing. */
import { type Labels, selects } from "../documents/label-selector.ts";
import type { Endpoint, NetworkPolicy, NetworkState, Peer, Port } from "./contract.ts";
import { isInBlock } from "./ip-blocks.ts";

export type Direction = "Ingress" | "Egress";

export interface Denial {
  readonly direction: Direction;
  /** "NAMESPACE/NAME" of the policies that isolate the pod, none of which allows the connection. */
  readonly policies: readonly string[];
}

export class Evaluator {
  readonly #byNamespace: ReadonlyMap<string, readonly NetworkPolicy[]>;
  readonly #namespaces: ReadonlyMap<string, Labels>;

  constructor({ policies, namespaces }: Pick<NetworkState, "policies" | "namespaces">) {
    this.#byNamespace = Map.groupBy(policies, ({ metadata }) => metadata.namespace);
    this.#namespaces = new Map(Object.entries(namespaces));
  }

  /** `port` is the one that the destination listens on. Both ends must allow the connection. */
  deny(from: Endpoint, to: Endpoint, port: number): Denial | undefined {
    const fits = (ports: readonly Port[] = []) =>
      ports.length === 0 || ports.some((each) => portFits(each, to, port));
    return this.#deny("Egress", from, to, fits) ?? this.#deny("Ingress", to, from, fits);
  }

  #deny(
    direction: Direction,
    { namespace, labels = {} }: Endpoint,
    other: Endpoint,
    fits: (ports: readonly Port[] | undefined) => boolean,
  ): Denial | undefined {
    if (namespace === undefined) return undefined;
    const isolating = (this.#byNamespace.get(namespace) ?? []).filter(
      (policy) => covers(policy, direction) && selects(policy.spec?.podSelector ?? {}, labels),
    );
    const isAllowed = isolating
      .flatMap((policy) => rulesOf(policy, direction))
      .some(
        ({ peers = [], ports }) =>
          fits(ports) &&
          (peers.length === 0 || peers.some((peer) => this.#peerFits(peer, namespace, other))),
      );
    if (isolating.length === 0 || isAllowed) return undefined;
    return {
      direction,
      policies: isolating.map(({ metadata }) => `${namespace}/${metadata.name}`),
    };
  }

  #peerFits(peer: Peer, home: string, { addresses, namespace, labels = {} }: Endpoint): boolean {
    const { ipBlock, podSelector, namespaceSelector } = peer;
    if (ipBlock !== undefined) {
      return addresses.some(
        (address) =>
          isInBlock(address, ipBlock.cidr) === true &&
          (ipBlock.except ?? []).every((block) => isInBlock(address, block) === false),
      );
    }
    if (namespace === undefined || !selects(podSelector ?? {}, labels)) return false;
    if (namespaceSelector === undefined) return podSelector !== undefined && namespace === home;
    const known = this.#namespaces.get(namespace);
    return known !== undefined && selects(namespaceSelector, known);
  }
}

function covers({ spec = {} }: NetworkPolicy, direction: Direction): boolean {
  const { policyTypes = [], egress = [] } = spec;
  if (policyTypes.length > 0) return policyTypes.includes(direction);
  return direction === "Ingress" || egress.length > 0;
}

function rulesOf(
  { spec: { ingress = [], egress = [] } = {} }: NetworkPolicy,
  direction: Direction,
) {
  return direction === "Ingress"
    ? ingress.map(({ from, ports }) => ({ peers: from, ports }))
    : egress.map(({ to, ports }) => ({ peers: to, ports }));
}

function portFits(
  { protocol = "TCP", port, endPort }: Port,
  to: Endpoint,
  dialled: number,
): boolean {
  if (protocol !== "TCP") return false;
  if (typeof port === "string") return to.namedPorts?.[port] === dialled;
  return port === undefined || (port <= dialled && dialled <= (endPort ?? port));
}
