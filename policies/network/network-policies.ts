/**
 * Applies a cluster's NetworkPolicy objects to the calls that the mesh carries, which its network plugin
 * cannot see. No agent knows the pods of other nodes, so a call carries a description of its caller, and
 * the agent of the instance judges both directions. The caller's agent judges only the calls that go
 * elsewhere than to a pod of the cluster.
 */
import { GrapevineError } from "../../core/errors.ts";
import type { InboundPolicy, InboundRequest } from "../../core/inbound/inbound-policy.ts";
import type { PodCall, PodNetwork, PodProtocol } from "../../core/router/pod-network.ts";
import type { Routing } from "../../core/router/routing.ts";
import type { NodeId, ServiceKey } from "../../core/types.ts";
import type { InstanceView, MeshView } from "../../core/view.ts";
import { describePod, readPod, withProtocol } from "./callers.ts";
import {
  ADDRESSES_TAG,
  CLUSTER_TAG,
  type Endpoint,
  type LocalPod,
  type NetworkState,
  NO_NETWORK,
} from "./contract.ts";
import { type Denial, Evaluator } from "./evaluator.ts";

/** A description travels with each attempt. */
const DESCRIPTION_CHARS_MAX = 4_096;
const VERDICTS_MAX = 10_000;

export class NetworkPolicies implements InboundPolicy, PodNetwork {
  readonly #view: () => MeshView;
  readonly #routing: () => Pick<Routing, "externalHosts">;
  #state = NO_NETWORK;
  #evaluator = new Evaluator(NO_NETWORK);
  #pods = new Map<string, { readonly pod: LocalPod; readonly description: string }>();
  #byInstance = new Map<string, LocalPod>();
  #services = new Set<string>();
  /** Null where the call is allowed. */
  readonly #verdicts = new Map<string, string | null>();

  constructor(view: () => MeshView, routing: () => Pick<Routing, "externalHosts">) {
    this.#view = view;
    this.#routing = routing;
  }

  update(state: NetworkState): void {
    const { pods } = state;
    const instances = pods.flatMap((pod) =>
      Object.keys(pod.instances).map((key) => [key, pod] as const),
    );
    this.#state = state;
    this.#evaluator = new Evaluator(state);
    this.#pods = new Map(
      pods.map((pod) => [pod.uid, { pod, description: describePod(state.cluster, pod) }]),
    );
    this.#byInstance = new Map(instances);
    const judged = state.policies.length === 0 ? [] : instances;
    this.#services = new Set(judged.map(([key]) => key.slice(0, key.lastIndexOf("/"))));
    this.#verdicts.clear();
  }

  describe(uid: string, to: InstanceView | undefined, protocol: PodProtocol = "http"): string {
    const isNeeded =
      this.#state.policies.length > 0 ||
      protocol === "tcp" ||
      (protocol === "http2" && to?.protocol === "http") ||
      to?.tags[ADDRESSES_TAG] !== undefined;
    const known = isNeeded && this.#isPod(to) ? this.#pods.get(uid) : undefined;
    if (known === undefined) return "";
    const { pod, description } = known;
    // Where policies need the labels, `refusal` has stopped such a call.
    const isShort = description.length <= DESCRIPTION_CHARS_MAX;
    const text = isShort ? description : describePod(this.#state.cluster, { ...pod, labels: {} });
    return withProtocol(text, protocol);
  }

  /**
   * From where to dial the pod at `host` so that it sees its caller. Undefined for requests through a
   * Service, whose connections all callers share.
   */
  originOf(
    { instance, isTunnel, caller, description }: PodCall,
    host: string,
  ): { path: string; address: string } | undefined {
    const key = `${instance.service}/${instance.id}`;
    const { networkPath: path, dialledDirectly } = this.#byInstance.get(key) ?? {};
    if (path === undefined || !(isTunnel || dialledDirectly?.includes(key))) return undefined;
    const { addresses = [] } = readPod(this.#state.cluster, caller, description) ?? {};
    const address = addresses.find(
      (each) => each !== "" && each.includes(":") === host.includes(":"),
    );
    return address === undefined ? undefined : { path, address };
  }

  refusal(uid: string, to: InstanceView | undefined, port: number): GrapevineError | undefined {
    if (this.#state.policies.length === 0) return undefined;
    const { pod, description = "" } = this.#pods.get(uid) ?? {};
    if (pod === undefined)
      return denied("NetworkPolicy cannot be applied: the calling pod is gone");
    if (description.length > DESCRIPTION_CHARS_MAX) {
      const why = `the labels of pod ${pod.name} have more than ${DESCRIPTION_CHARS_MAX} characters`;
      return denied(`NetworkPolicy cannot be applied: ${why}; remove some`);
    }
    if (this.#isPod(to)) return undefined;
    const isOnHost =
      to !== undefined && this.#routing().externalHosts.get(to.service) === undefined;
    const addresses = isOnHost ? this.#addressesOf(to.agent) : [];
    return this.#remember(`${uid} ${addresses} ${port}`, () => {
      const denial = this.#evaluator.deny(pod, { addresses }, port);
      return (
        denial &&
        explain(denial, `pod ${pod.name}`, addresses[0] ?? "what has no address in the mesh", port)
      );
    });
  }

  selects(service: ServiceKey): boolean {
    return this.#services.size > 0 && this.#services.has(service);
  }

  check(request: InboundRequest): GrapevineError | undefined {
    const { service, instance, port, peer, caller, pod: description = "" } = request;
    const key = `${service}/${instance}`;
    const to = this.#state.policies.length === 0 ? undefined : this.#byInstance.get(key);
    if (to === undefined) return undefined;
    const link = this.#view().members.get(peer)?.link;
    return this.#remember(`${key} ${port} ${link} ${caller} ${description}`, () => {
      const pod = readPod(this.#state.cluster, caller, description);
      const isItself = peer === this.#view().self && pod?.uid === to.uid;
      if (isItself) return undefined;
      const from = pod ?? { addresses: this.#addressesOf(peer) };
      const family = to.families?.[service];
      const target = to.instances[key]?.[port] ?? port;
      const denial = this.#evaluator.deny(
        pod === undefined ? from : inFamily(pod, family),
        inFamily(to, family),
        target,
      );
      const who =
        pod === undefined ? `the host ${from.addresses[0] ?? peer}` : `a pod of ${pod.namespace}`;
      return denial && explain(denial, who, `pod ${to.name}`, target);
    });
  }

  reconsider(request: InboundRequest): GrapevineError | undefined {
    return this.check(request);
  }

  #isPod(instance: InstanceView | undefined): boolean {
    return instance !== undefined && instance.tags[CLUSTER_TAG] === this.#state.cluster;
  }

  #addressesOf(agent: NodeId): readonly string[] {
    const [, host] = /^\[?(.+?)\]?:\d+$/.exec(this.#view().members.get(agent)?.link ?? "") ?? [];
    return host === undefined ? [] : [host];
  }

  #remember(key: string, judge: () => string | undefined): GrapevineError | undefined {
    let verdict = this.#verdicts.get(key);
    if (verdict === undefined) {
      if (this.#verdicts.size >= VERDICTS_MAX) this.#verdicts.clear();
      verdict = judge() ?? null;
      this.#verdicts.set(key, verdict);
    }
    return verdict === null ? undefined : denied(verdict);
  }
}

/** A block of the other family would not match the connection that the call stands for. */
function inFamily(end: Endpoint, family: string | undefined): Endpoint {
  if (family === undefined) return end;
  const addresses = end.addresses.filter((each) => each.includes(":") === (family === "IPv6"));
  return { ...end, addresses };
}

function explain({ direction, policies }: Denial, from: string, to: string, port: number): string {
  const rule = `no ${direction.toLowerCase()} rule`;
  return `NetworkPolicy ${policies.join(", ")}: ${rule} allows ${from} to call ${to} on port ${port}`;
}

function denied(why: string): GrapevineError {
  return new GrapevineError("access_denied", why);
}
