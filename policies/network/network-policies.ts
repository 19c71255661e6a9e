/**
 * Applies a cluster's NetworkPolicy objects to the calls that the mesh carries, which its network plugin
 * cannot see. No agent knows the pods of other nodes, so a call carries a description of its caller, and
 * the agent of the instance judges both directions. The caller's agent judges only the calls that go
 * elsewhere than to a pod of the cluster.
 */
import { GrapevineError } from "../../core/errors.ts";
import type { InboundPolicy, InboundRequest } from "../../core/inbound/inbound-policy.ts";
import type { PodNetwork } from "../../core/router/pod-network.ts";
import type { Routing } from "../../core/router/routing.ts";
import type { NodeId, ServiceKey } from "../../core/types.ts";
import type { InstanceView, MeshView } from "../../core/view.ts";
import {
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
const NAMESPACE_OF_CALLER = /^spiffe:\/\/[^/]+\/ns\/([^/]+)\/sa\//;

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
    const pods = state.policies.length === 0 ? [] : state.pods;
    const instances = pods.flatMap((pod) =>
      Object.keys(pod.instances).map((key) => [key, pod] as const),
    );
    this.#state = state;
    this.#evaluator = new Evaluator(state);
    this.#pods = new Map(
      pods.map((pod) => [pod.uid, { pod, description: describe(state.cluster, pod) }]),
    );
    this.#byInstance = new Map(instances);
    this.#services = new Set(instances.map(([key]) => key.slice(0, key.lastIndexOf("/"))));
    this.#verdicts.clear();
  }

  describe(pod: string, to: InstanceView | undefined): string {
    return this.#isPod(to) ? (this.#pods.get(pod)?.description ?? "") : "";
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
    const to = this.#byInstance.get(key);
    if (to === undefined) return undefined;
    const link = this.#view().members.get(peer)?.link;
    return this.#remember(`${key} ${port} ${link} ${caller} ${description}`, () => {
      const pod = this.#podOf(caller, description);
      const isItself =
        peer === this.#view().self && description === this.#pods.get(to.uid)?.description;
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

  /** The namespace comes from the caller's identity, which the certificate of its agent limits. */
  #podOf(caller: string, description: string): Endpoint | undefined {
    const [, namespace] = NAMESPACE_OF_CALLER.exec(caller) ?? [];
    const [cluster, addresses = "", labels = ""] = description.split(";");
    if (namespace === undefined || cluster !== this.#state.cluster) return undefined;
    const pairs = labels === "" ? [] : labels.split(",").map((pair) => pair.split("="));
    return { namespace, addresses: addresses.split(","), labels: Object.fromEntries(pairs) };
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

/** "CLUSTER;ADDRESS,ADDRESS;KEY=VALUE,KEY=VALUE;UID". Kubernetes allows none of the separators in a label. */
function describe(cluster: string, { addresses, labels, uid }: LocalPod): string {
  const pairs = Object.entries(labels).map(([key, value]) => `${key}=${value}`);
  return `${cluster};${addresses.join()};${pairs.join()};${uid}`;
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
