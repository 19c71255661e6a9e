/** The part of a status that depends on the kind of the object. */

import { httpMethodsOf } from "../core/actors/http/methods.ts";
import { isActorService } from "../core/names.ts";
import type { PolicyDocument } from "../core/policy.ts";
import type { ServiceKey } from "../core/types.ts";
import { ACTOR_HTTP_PORT, type MeshView, type ServiceView } from "../core/view.ts";
import { type Condition, conditionOf, dated, type Problem } from "./documents/condition.ts";
import { GATEWAY_GROUP } from "./documents/kind-schema.ts";
import { groupedBy, type PolicyIndex } from "./documents/policy-index.ts";
import type { ParentRef } from "./documents/references.ts";
import { ACTOR_KIND } from "./documents/targets.ts";
import { backendTlsStatus } from "./egress/backend-tls-status.ts";
import { attach, isGatewayRef, parentOf } from "./gateways/attachment.ts";
import { granted } from "./gateways/gateway-routing.ts";
import { controllerOf, GATEWAY_CONTROLLER, type GatewayHosts } from "./gateways/gateway-status.ts";
import { gatewayOf } from "./gateways/listener-sets.ts";
import { listenersOf } from "./gateways/listeners.ts";
import { backendOf, type ResolveBackend } from "./routes/backends.ts";
import { isRoute, parentService, ROUTE_KINDS, Route, referencesOf } from "./routes/route.ts";
import { validateRoute } from "./routes/route-problem.ts";
import { attachedStatus } from "./services/status.ts";

/** The reason of a condition that holds, but is worth a warning when the route is applied. */
export const PARENT_ONLY_ROUTED = "ParentOnlyRouted";
const MESH_CONTROLLER = "grapevine.dev/mesh";
/** Defaults that a Kubernetes cluster fills in. Clients compare them. */
const PARENT_DEFAULTS = { group: GATEWAY_GROUP, kind: "Gateway" };

/** What a status depends on besides the documents. */
export interface MeshFacts {
  /** Returns the service's registered or declared ports; undefined if the service is unknown. */
  ports(service: ServiceKey): readonly number[] | undefined;
  /** The service in this agent's view of the mesh. */
  service?(service: ServiceKey): ServiceView | undefined;
  readonly view?: MeshView;
  /** Conditions for the certificates that the object holds or uses, if they are not valid at present. */
  certificatesOf?(document: PolicyDocument, documents: readonly PolicyDocument[]): Condition[];
  hostsOf(gateway: PolicyDocument): GatewayHosts;
  /** Names the gateway agents that may read the Secret, but for which it is not encrypted. */
  excludedFrom(secret: PolicyDocument): readonly string[];
}

interface StatusContext {
  readonly documents: readonly PolicyDocument[];
  readonly index: PolicyIndex;
  readonly facts: MeshFacts;
}

export type Status = (
  document: PolicyDocument,
  context: StatusContext,
) => Readonly<Record<string, unknown>>;

const knownIn = (facts: MeshFacts) => (service: ServiceKey) =>
  (facts.ports(service) ?? facts.service?.(service)) !== undefined;

/** For a kind of which all policies that name a service apply. */
export const cumulativeStatus: Status = (policy, { facts }) =>
  attachedStatus(policy, [], knownIn(facts));

/** Of the policies that name a service, only the oldest applies. */
export const servicePolicyStatus: Status = (policy, { documents, facts }) =>
  attachedStatus(policy, documents, knownIn(facts));

export const tlsPolicyStatus: Status = (policy, { documents, index, facts }) => {
  const instancesOf = (service: ServiceKey) => facts.service?.(service)?.instances ?? [];
  return backendTlsStatus(policy, documents, index, knownIn(facts), instancesOf);
};

export const routeStatus: Status = (document, { documents, index, facts }) => {
  const route = new Route(document);
  const parents = (route.spec.parentRefs ?? []).flatMap((parentRef) => {
    const judged = judgeParent(route, parentRef, documents, index, facts);
    if (judged === undefined) return [];
    const conditions = judged.conditions.map((condition) => dated(condition, document));
    const { controllerName } = judged;
    return [{ parentRef: { ...PARENT_DEFAULTS, ...parentRef }, controllerName, conditions }];
  });
  return { parents };
};

/** Returns undefined if the parent is not managed by this mesh. */
function judgeParent(
  route: Route,
  ref: ParentRef,
  documents: readonly PolicyDocument[],
  index: PolicyIndex,
  facts: MeshFacts,
): { readonly controllerName: string; readonly conditions: readonly Condition[] } | undefined {
  const { namespace } = route.document;
  const service = parentService(ref, namespace);
  if (service !== undefined) {
    const inMesh: ResolveBackend = (backend) => backendOf(backend, namespace);
    const isAccepted =
      validateRoute(route) ?? validateService(route, ref, service, documents, facts);
    const isAlone = isAccepted === undefined && facts.ports(service) === undefined;
    const accepted = isAlone ? acceptedAlone(service) : conditionOf("Accepted", isAccepted);
    const conditions = [accepted, resolved(route, inMesh, facts)];
    return { controllerName: MESH_CONTROLLER, conditions };
  }
  const parent = parentOf(ref, namespace, index);
  const gateway = parent && gatewayOf(parent, index);
  if (gateway === undefined) {
    if (!isGatewayRef(ref)) return undefined;
    const name = `${ref.kind ?? "Gateway"} ${ref.namespace ?? namespace}/${ref.name}`;
    const message = `${parent === undefined ? name : `the Gateway of ${name}`} does not exist`;
    const isAccepted = conditionOf("Accepted", { reason: "NoMatchingParent", message });
    const conditions = [isAccepted, resolved(route, granted(route, index), facts)];
    return { controllerName: GATEWAY_CONTROLLER, conditions };
  }
  const attached = attach(route, ref, listenersOf(gateway, index), index);
  const problem = validateRoute(route) ?? ("reason" in attached ? attached : undefined);
  const conditions = [
    conditionOf("Accepted", problem),
    resolved(route, granted(route, index), facts),
  ];
  return { controllerName: controllerOf(gateway, index), conditions };
}

/** That is how a finished migration looks, but also a mistyped name. */
function acceptedAlone(service: ServiceKey): Condition {
  const message = `no agent offers ${service}, and no Service declares it, so only routes make it exist`;
  return { type: "Accepted", status: "True", reason: PARENT_ONLY_ROUTED, message };
}

function validateService(
  route: Route,
  { port }: ParentRef,
  service: ServiceKey,
  documents: readonly PolicyDocument[],
  facts: MeshFacts,
): Problem | undefined {
  // The route makes its parent exist, unless a Service object or instances say which ports that has.
  const ports = facts.ports(service) ?? [];
  if (port !== undefined && ports.length > 0 && !ports.includes(port)) {
    const message = `${service} has no port ${port}; its ports: ${ports.join(", ")}`;
    return { reason: "NoMatchingParent", message };
  }
  const kind = ROUTE_KINDS.find((rival) =>
    [undefined, port].some((each) => {
      const key = rivalKey(rival, route.document.namespace, service, each);
      return rivalsAt(documents, key).length > 0;
    }),
  );
  if (kind === undefined || kind === route.document.kind) return undefined;
  const message = `a ${kind} takes the requests to this port of ${service}`;
  return { reason: "Conflicted", message };
}

/** Routes compete if they apply to the same callers and port. */
function rivalKey(kind: string, callers: string, service: ServiceKey, port?: number): string {
  return `${kind} ${callers} ${service} ${port}`;
}

const rivalsAt = groupedBy((document) => {
  const { kind, namespace } = document;
  const parents = isRoute(document) ? new Route(document).parents() : [];
  return parents.map(({ service, port }) => rivalKey(kind, namespace, service, port));
});

function resolved(
  { rules, document }: Route,
  resolve: ResolveBackend,
  facts: MeshFacts,
): Condition {
  const refuse = (reason: string, message: string) =>
    conditionOf("ResolvedRefs", { reason, message });
  for (const ref of rules.flatMap(referencesOf)) {
    const { kind = "Service", name, namespace = document.namespace } = ref;
    const backend = backendOf(ref, document.namespace);
    if (backend === undefined) {
      return refuse("InvalidKind", `${kind} ${name} cannot receive requests; refer to a Service`);
    }
    if (resolve(ref) === undefined) {
      const message = `no ReferenceGrant in ${namespace} permits ${kind === ACTOR_KIND ? kind : "Service"} ${name}`;
      return refuse("RefNotPermitted", message);
    }
    if (isActorService(backend.service)) {
      const type = facts.service?.(backend.service);
      if (document.kind !== "HTTPRoute" || backend.port !== ACTOR_HTTP_PORT) {
        return refuse("UnsupportedProtocol", `Actor ${name} only takes HTTP, on port 80`);
      }
      if (type !== undefined && httpMethodsOf(type).length > 0) continue;
      const why = type === undefined ? "no program hosts it" : "its option http lists no methods";
      return refuse("BackendNotFound", `Actor ${name} cannot receive requests: ${why}`);
    }
    if (facts.ports(backend.service) !== undefined) continue;
    const message = `no agent offers ${backend.service}, and no Service declares it`;
    return refuse("BackendNotFound", message);
  }
  return conditionOf("ResolvedRefs");
}
