/**
 * Objects of other systems, which manifests mix with policies. Most are no business of a mesh and
 * are skipped. Those that protect or route traffic are refused, because skipping them would silently
 * drop that protection.
 */
import { isRecord } from "../../core/trust/fields.ts";
import { API_VERSIONS } from "./kinds.ts";

export type ForeignObject =
  | { readonly action: "skip"; readonly kind: string }
  | { readonly action: "refuse"; readonly message: string };

/** Any other kind of the core group is a mistyped one. */
const CORE_KINDS = new Set([
  ...["Binding", "ComponentStatus", "Endpoints", "Event", "LimitRange", "Node", "PersistentVolume"],
  ...["PersistentVolumeClaim", "Pod", "PodTemplate", "ReplicationController", "ResourceQuota"],
  "ServiceAccount",
]);

/** The API groups that describe traffic, by their last labels. */
const SYSTEMS: readonly (readonly [RegExp, string])[] = [
  [/^(?!install\.).*\.istio\.io$/, "Istio"],
  [/(?:^|\.)linkerd\.io$/, "Linkerd"],
  [/(?:^|\.)smi-spec\.io$/, "SMI"],
  [/(?:^|\.)consul\.hashicorp\.com$/, "Consul"],
  [/(?:^|\.)kuma\.io$/, "Kuma"],
  [/(?:^|\.)cilium\.io$/, "Cilium"],
  [/(?:^|\.)projectcalico\.org$/, "Calico"],
  [/(?:^|\.)envoyproxy\.io$/, "Envoy Gateway"],
  [/^traefik\.(?:io|containo\.us)$/, "Traefik"],
  [/^policy\.networking\.k8s\.io$/, "Kubernetes"],
];
/** Kubernetes keeps these among kinds that a mesh can ignore. */
const KUBERNETES = /^(?:networking\.k8s\.io|extensions) (?:NetworkPolicy|Ingress)$/;

/** The first pattern that matches the kind names what to use instead. */
const EQUIVALENTS: readonly (readonly [RegExp, string])[] = [
  [
    /^PeerAuthentication$/,
    "nothing: agents always authenticate each other; an AccessPolicy limits callers",
  ],
  [
    /^RequestAuthentication$/,
    "an AccessPolicy for workloads; end users' tokens are for the service to check",
  ],
  [/RateLimit/, "a RateLimit"],
  [/Fault/, "a Fault"],
  [
    /Authoriz|Authentic|Network\w*Policy$|^Server$|Intentions|Permission|TrafficTarget|SecurityPolicy/,
    "an AccessPolicy",
  ],
  [/^VirtualService$/, "an HTTPRoute, GRPCRoute or TCPRoute, and a Fault for faults"],
  [/^DestinationRule$/, "a ServicePolicy, and a Service with a selector for each subset"],
  [/^(?:ServiceEntry|EgressNetwork|Sidecar)$/, "an XBackend, and --egress deny"],
  [/^(?:Ingress|Gateway)/, "a Gateway of gateway.networking.k8s.io with an HTTPRoute"],
  [/^(?:Workload(?:Entry|Group)|ExternalWorkload)$/, "`grapevine register`"],
  [/^Telemetry$/, "the agent's OTEL_ variables"],
  [/Route|Split|^ServiceProfile$/, "an HTTPRoute or GRPCRoute of gateway.networking.k8s.io"],
];
const INBOUND_POLICY = "config.linkerd.io/default-inbound-policy";
const ANY_EQUIVALENT = "a route, AccessPolicy, RateLimit or ServicePolicy, if one fits";

/** Undefined for Grapevine's objects, and for what may be meant as one. `isNear`: a kind resembles one of them. */
export function classifyForeign(
  input: unknown,
  isNear: (kind: string) => boolean,
): ForeignObject | undefined {
  const { apiVersion, kind } = isRecord(input) ? input : {};
  if (typeof apiVersion !== "string" || typeof kind !== "string") return undefined;
  if (!/^\w{1,64}$/.test(kind)) return undefined;
  const group = apiVersion.slice(0, Math.max(0, apiVersion.indexOf("/")));
  const system = KUBERNETES.test(`${group} ${kind}`)
    ? "Kubernetes"
    : SYSTEMS.find(([pattern]) => pattern.test(group))?.[1];
  if (system !== undefined) {
    const instead = EQUIVALENTS.find(([pattern]) => pattern.test(kind))?.[1] ?? ANY_EQUIVALENT;
    const message = `${system}'s ${kind} is not enforced here, and skipping it could drop protection; instead use ${instead}`;
    return { action: "refuse", message };
  }
  if (hasInboundPolicy(input)) {
    const message = `Linkerd's annotation ${INBOUND_POLICY} is not enforced here; remove it, and instead use an AccessPolicy, such as that of \`grapevine access default-deny\``;
    return { action: "refuse", message };
  }
  if (group === "") return CORE_KINDS.has(kind) ? { action: "skip", kind } : undefined;
  if (/grapevine|^gateway\.networking/.test(group)) return undefined;
  // Knative and others have a Service of their own.
  const isOurs = kind !== "Service" && (Object.hasOwn(API_VERSIONS, kind) || isNear(kind));
  return isOurs ? undefined : { action: "skip", kind };
}

/** Whether a namespace, a pod or the pods of a workload refuse callers by default. */
function hasInboundPolicy(input: unknown): boolean {
  const at = (...path: readonly string[]) =>
    path.reduce((value, key) => (isRecord(value) ? value[key] : undefined), input);
  return [[], ["spec", "template"]]
    .map((owner) => at(...owner, "metadata", "annotations", INBOUND_POLICY))
    .some((policy) => policy === "deny");
}
