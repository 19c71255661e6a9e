/** The services that Service objects and routes make exist, with or without instances. */

import { getOrCreate } from "../../core/collections/maps.ts";
import { serviceKey } from "../../core/names.ts";
import type { PolicyDocument } from "../../core/policy.ts";
import { isRecord } from "../../core/trust/fields.ts";
import type { ServiceKey, ServiceProtocol } from "../../core/types.ts";
import type { ServiceDeclaration } from "../../core/view.ts";
import type { ServiceSpec } from "../documents/core-kinds.ts";
import { backendOf } from "../routes/backends.ts";
import type { Route, ServiceParent } from "../routes/route.ts";

const HTTP_PORT = 80;
const NONE: readonly never[] = [];
const PROTOCOLS: Readonly<Record<string, ServiceProtocol>> = {
  GRPCRoute: "grpc",
  HTTPRoute: "http",
};

export function isService({ group, kind }: Pick<PolicyDocument, "group" | "kind">): boolean {
  return group === "" && kind === "Service";
}

/** Each change of any policy declares all services again. Those that it leaves alone keep their identity. */
const ofDocuments = new WeakMap<PolicyDocument, ServiceDeclaration>();
const ofParents = new WeakMap<
  ServiceParent,
  { readonly before: ServiceDeclaration | undefined; readonly after: ServiceDeclaration }
>();

export function declareServices(
  services: Iterable<PolicyDocument>,
  routes: Iterable<Route>,
): readonly ServiceDeclaration[] {
  const declared = new Map<ServiceKey, ServiceDeclaration>();
  for (const document of services) {
    const declaration = declarationOf(document);
    declared.set(declaration.key, declaration);
  }
  for (const route of routes) {
    for (const parent of route.parents()) {
      const before = declared.get(parent.service);
      let known = ofParents.get(parent);
      if (known === undefined || known.before !== before) {
        known = { before, after: withRoute(before ?? blank(parent.service), route, parent.port) };
        ofParents.set(parent, known);
      }
      declared.set(parent.service, known.after);
    }
  }
  return [...declared.values()];
}

/** `document`: a Service. */
export function declarationOf(document: PolicyDocument): ServiceDeclaration {
  return getOrCreate(ofDocuments, document, () => readService(document));
}

function withRoute(
  known: ServiceDeclaration,
  route: Route,
  port: number | undefined,
): ServiceDeclaration {
  const protocol = PROTOCOLS[route.document.kind] ?? "tcp";
  // Requests are routed one by one as soon as any route can do that.
  const isFirst = known.routedPorts.length + known.impliedPorts.length === 0;
  return {
    ...known,
    protocol: isFirst || protocol !== "tcp" ? protocol : known.protocol,
    routedPorts: port === undefined ? known.routedPorts : union(known.routedPorts, [port]),
    impliedPorts:
      port === undefined ? union(known.impliedPorts, impliedBy(route)) : known.impliedPorts,
  };
}

/** The services to which the route sends requests, without its mirrors. */
export function backendsOf({ rules, document }: Route) {
  const refs = rules.flatMap(({ backendRefs = [] }) => backendRefs);
  return refs.flatMap((ref) => backendOf(ref, document.namespace) ?? []);
}

/** Callers usually dial the port that the backends have. */
function impliedBy(route: Route): readonly number[] {
  const ports = backendsOf(route).map(({ port }) => port);
  return route.document.kind === "HTTPRoute" ? [HTTP_PORT, ...ports] : ports;
}

function blank(key: ServiceKey): ServiceDeclaration {
  return {
    key,
    protocol: "http",
    selector: undefined,
    ports: NONE,
    routedPorts: NONE,
    impliedPorts: NONE,
  };
}

function readService({ namespace, name, object }: PolicyDocument): ServiceDeclaration {
  const { ports, selector } = (object["spec"] ?? {}) as ServiceSpec;
  // As in Kubernetes, an empty selector selects nothing.
  const labels = isRecord(selector) ? Object.entries(selector) : [];
  return {
    ...blank(serviceKey(namespace, name)),
    selector:
      labels.length === 0
        ? undefined
        : Object.fromEntries(labels.map(([label, value]) => [label, String(value)])),
    ports: (ports ?? []).map(({ port, targetPort = port }) => {
      return { port, targetPort: typeof targetPort === "number" ? targetPort : undefined };
    }),
  };
}

function union(one: readonly number[], other: readonly number[]): readonly number[] {
  return [...new Set([...one, ...other])];
}
