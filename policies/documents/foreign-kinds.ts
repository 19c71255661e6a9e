/**
 * Objects of other systems, which manifests mix with policies. Most are no business of a mesh and
 * are skipped. Those that protect or route traffic are refused, because skipping them would silently
 * drop that protection.
 */
import { closest } from "../../core/schema/closest.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { describeCloudProtection } from "./cloud-protections.ts";
import { fieldsAt, valueAt } from "./fields.ts";

export type ForeignObject =
  | { readonly action: "skip"; readonly kind: string }
  | {
      readonly action: "refuse";
      readonly message: string;
      /** What `--skip-kind` must name to go on without it; absent if that cannot help. */
      readonly kind?: string;
    };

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
  [/(?:^|\.)konghq\.com$/, "Kong"],
  [/(?:^|\.)solo\.io$/, "Gloo"],
  [/(?:^|\.)(?:kgateway|agentgateway)\.dev$/, "kgateway"],
  [/^(?:k8s|gateway)\.nginx\.org$|^appprotect\w*\.f5\.com$/, "NGINX"],
  [/(?:^|\.)projectcontour\.io$/, "Contour"],
  [/(?:^|\.)getambassador\.io$/, "Emissary"],
  [/^apisix\.apache\.org$/, "APISIX"],
  [/(?:^|\.)kuadrant\.io$/, "Kuadrant"],
  [/^appmesh\.k8s\.aws$/, "App Mesh"],
  [/^route\.openshift\.io$/, "OpenShift"],
  [/(?:^|\.)haproxy\.org$/, "HAProxy"],
  [/^policy\.networking\.k8s\.io$/, "Kubernetes"],
];
/** Kubernetes keeps these among kinds that a mesh can ignore. */
const KUBERNETES = /^(?:networking\.k8s\.io|extensions) (?:NetworkPolicy|Ingress)$/;

/** Kinds that filter the traffic of pods, whichever network plugin has defined them. */
const POD_FIREWALL = /\wNetworkPolicy$|^(?:NetworkPolicy|SecurityGroupPolicy|EgressFirewall)$/;

/** The first pattern that matches the kind names what to use instead. */
const EQUIVALENTS: readonly (readonly [RegExp, string])[] = [
  [
    /^PeerAuthentication$/,
    'an AccessPolicy with from: ["*"], which admits only callers in the mesh',
  ],
  [
    /^RequestAuthentication$/,
    "an AccessPolicy for workloads; end users' tokens are for the service to check",
  ],
  [/RateLimit/, "a RateLimit"],
  [/Fault/, "a Fault"],
  [
    /Authoriz|Authentic|Network\w*Policy$|^Server$|Intentions|Permission|TrafficTarget|Security(?:Group)?Policy/,
    "an AccessPolicy",
  ],
  [/^VirtualService$/, "an HTTPRoute, GRPCRoute or TCPRoute, and a Fault for faults"],
  [/^DestinationRule$/, "a ServicePolicy, and a Service with a selector for each subset"],
  [/^(?:ServiceEntry|EgressNetwork|Sidecar)$/, "an XBackend, and --egress deny"],
  [
    /^(?:Ingress$|IngressRoute|Gateway)/,
    "a Gateway of gateway.networking.k8s.io with an HTTPRoute",
  ],
  [/^(?:Workload(?:Entry|Group)|ExternalWorkload)$/, "`grapevine register`"],
  [/^Telemetry$/, "the agent's OTEL_ variables"],
  [/Route|Split|^ServiceProfile$/, "an HTTPRoute or GRPCRoute of gateway.networking.k8s.io"],
];
const ANY_EQUIVALENT = "a route, AccessPolicy, RateLimit or ServicePolicy, if one fits";
const NO_EQUIVALENT =
  "nothing: agents always authenticate each other; an AccessPolicy limits callers";

/** Where policies name what they attach to, and the kinds through which requests pass. */
const TARGET_FIELDS = [
  "targetRef",
  "targetRefs.*",
  "targetSelectors.*",
  "policyTargetRef",
  "parentRefs.*",
];
const TRAFFIC_KINDS =
  /Route$|^X?(?:Gateway|GatewayClass|ListenerSet|Backend|Mesh)$|^(?:Service|ServiceImport|Ingress|Namespace)$/;

const INBOUND_POLICY = "config.linkerd.io/default-inbound-policy";
const POD_OWNERS = ["", "spec.template.", "spec.jobTemplate.spec.template."];
const KONG_PLUGINS = "konghq.com/plugins";
/** Annotations with which other gateways may protect a route or a Service. */
const PROTECTING_ANNOTATION =
  /^(?:[\w-]+\.)*(?:ingress\.kubernetes\.io|nginx\.(?:org|com)|haproxy\.org|cloud\.google\.com|apisix\.apache\.org|service\.beta\.kubernetes\.io)\/.*(?:auth|source-ranges|inbound-cidrs|security-groups|jwt|(?:white|allow|deny|block)-?list|middlewares|modsecurity|waf|limit-r|backend-config|plugin)/;

/** Undefined for Grapevine's objects, and for what may be meant as one. `apiVersions`: of each own kind. */
export function classifyForeign(
  input: unknown,
  apiVersions: Readonly<Record<string, string>>,
): ForeignObject | undefined {
  const { apiVersion, kind } = isRecord(input) ? input : {};
  if (typeof apiVersion !== "string" || typeof kind !== "string") return undefined;
  if (!/^\w{1,64}$/.test(kind)) return undefined;
  const group = apiVersion.slice(0, Math.max(0, apiVersion.indexOf("/")));
  const system = KUBERNETES.test(`${group} ${kind}`)
    ? "Kubernetes"
    : SYSTEMS.find(([pattern]) => pattern.test(group))?.[1];
  if (system !== undefined) return refuse(`${system}'s ${kind}`, kind, input);
  const isOwnGroup =
    group === "" ? !CORE_KINDS.has(kind) : /grapevine|^gateway\.networking/.test(group);
  const target = isOwnGroup ? undefined : findTarget(input);
  if (!isOwnGroup && target === undefined) {
    const protection = POD_FIREWALL.test(kind)
      ? `${kind} of ${group}`
      : describeCloudProtection(group, kind, input);
    if (protection !== undefined) return refuse(protection, kind, input);
  }
  // Kinds of the core group have namesakes everywhere.
  const distinct = Object.keys(apiVersions).filter((each) => apiVersions[each] !== "v1");
  const isNear = closest(kind, distinct) !== undefined;
  // Knative and others have a Service of their own.
  const isOwnKind =
    group !== "" && kind !== "Service" && (Object.hasOwn(apiVersions, kind) || isNear);
  if (target !== undefined) {
    const refusal = refuse(`${kind} of ${group}, which targets ${target},`, kind, input);
    const hint = Object.hasOwn(apiVersions, kind)
      ? `Grapevine's ${kind} has apiVersion ${apiVersions[kind]}; `
      : "";
    return { ...refusal, message: hint + refusal.message };
  }
  const isOurs = isOwnGroup || isOwnKind;
  if (hasInboundPolicy(input)) {
    const message = `Linkerd's annotation ${INBOUND_POLICY} is not enforced here; remove it, and instead use an AccessPolicy, such as that of \`grapevine access default-deny\``;
    return { action: "refuse", message, ...(!isOurs && { kind }) };
  }
  return isOurs ? undefined : { action: "skip", kind };
}

export interface ForeignAnnotation {
  readonly name: string;
  /** The kind that it attaches, if it certainly does. Those objects may be in other files. */
  readonly attaches: string | undefined;
}

/** The annotations of one of Grapevine's objects with which another gateway would protect it. */
export function findForeignAnnotations(input: unknown): readonly ForeignAnnotation[] {
  const annotations = valueAt(input, "metadata.annotations");
  return Object.keys(isRecord(annotations) ? annotations : {})
    .filter((name) => name === KONG_PLUGINS || PROTECTING_ANNOTATION.test(name))
    .map((name) => ({ name, attaches: name === KONG_PLUGINS ? "KongPlugin" : undefined }));
}

function refuse(subject: string, kind: string, input: unknown) {
  const instead = isPermissive(kind, input)
    ? NO_EQUIVALENT
    : (EQUIVALENTS.find(([pattern]) => pattern.test(kind))?.[1] ?? ANY_EQUIVALENT);
  const message = `${subject} is not enforced here, and skipping it could drop protection; instead use ${instead}`;
  return { action: "refuse" as const, message, kind };
}

/** Whether it is a PeerAuthentication that admits plaintext on all ports. An unset mode may inherit STRICT. */
function isPermissive(kind: string, input: unknown): boolean {
  if (kind !== "PeerAuthentication") return false;
  const ports = valueAt(input, "spec.portLevelMtls");
  const portModes = Object.values(isRecord(ports) ? ports : {}).map((port) =>
    valueAt(port, "mode"),
  );
  const mode = valueAt(input, "spec.mtls.mode");
  return (mode === "PERMISSIVE" || mode === "DISABLE") && !portModes.includes("STRICT");
}

/** "HTTPRoute orders". In a list of references, one without a kind means a Service or a Gateway. */
function findTarget(input: unknown): string | undefined {
  for (const { value, path } of TARGET_FIELDS.flatMap((field) =>
    fieldsAt(input, `spec.${field}`),
  )) {
    const { kind, name = "objects" } = isRecord(value) ? value : {};
    if (typeof kind === "string" && TRAFFIC_KINDS.test(kind)) return `${kind} ${name}`;
    if (kind === undefined && typeof path.at(-1) === "number") return String(name);
  }
  return undefined;
}

/** Whether a namespace, a pod or the pods of a workload refuse some callers by default. */
function hasInboundPolicy(input: unknown): boolean {
  return POD_OWNERS.some((owner) => {
    const annotations = valueAt(input, `${owner}metadata.annotations`);
    const policy = isRecord(annotations) ? annotations[INBOUND_POLICY] : undefined;
    return (
      policy === "deny" || policy === "all-authenticated" || policy === "cluster-authenticated"
    );
  });
}
