/**
 * A port that declares no protocol speaks that of the routes which name it: manifests for other
 * implementations of Gateway API rely on that. Pure.
 */

import { haveSameItems } from "../../../core/collections/reuse.ts";
import { serviceKey } from "../../../core/names.ts";
import type { PolicyDocument } from "../../../core/policy.ts";
import { BACKEND_TLS_KIND } from "../../../policies/documents/backend-tls.ts";
import { PolicyIndex } from "../../../policies/documents/policy-index.ts";
import { tlsTargetsOf } from "../../../policies/egress/backend-tls.ts";
import { granted } from "../../../policies/gateways/gateway-routing.ts";
import { isEnforceable } from "../../../policies/kinds.ts";
import { isRoute, Route, referencesOf } from "../../../policies/routes/route.ts";
import { keyOf, type Service, type ServicePort } from "../objects.ts";
import { protocolOf } from "./instances.ts";

/** Of two routes for one port, the later kind wins: HTTP/2 carries both. */
const PROTOCOLS = [
  ["HTTPRoute", "http"],
  ["GRPCRoute", "grpc"],
] as const;
const DECLARED_BYTES = /^(?:tcp|tls)(?:-|$)/i;
const DECLARED_TLS = /^(?:https|kubernetes\.io\/wss)(?:-|$)/i;

export class RouteProtocols {
  /** By port, then by service: there are far fewer ports. */
  readonly #named = new Map<number, Map<string, string>>();
  readonly #secured = new Set<string>();

  constructor(documents: readonly PolicyDocument[]) {
    const index = new PolicyIndex(documents);
    for (const [kind, protocol] of PROTOCOLS) {
      for (const document of index.all(kind)) {
        if (isRoute(document) && isReadable(document))
          this.#add(new Route(document), index, protocol);
      }
    }
    for (const policy of index.all(BACKEND_TLS_KIND)) {
      for (const { name } of tlsTargetsOf(policy))
        this.#secured.add(serviceKey(policy.namespace, name));
    }
  }

  /** The Service as its pods are offered. */
  readonly asOffered = (service: Service): Service => this.#declare(service, () => true);

  /** The Service as it is captured. Callers of a server that speaks TLS do so themselves. */
  readonly asDialled = (service: Service): Service =>
    this.#declare(
      service,
      (port) => !DECLARED_TLS.test(declarationOf(port)) && !this.#secured.has(keyOf(service)),
    );

  /** Another namespace must not be able to make a database's port speak HTTP, so it needs a grant. */
  #add(route: Route, index: PolicyIndex, protocol: string): void {
    const resolve = granted(route, index);
    const backends = route.rules.flatMap(referencesOf).flatMap((ref) => resolve(ref) ?? []);
    const parents = route
      .parents()
      .filter(({ service }) => service.startsWith(`${route.document.namespace}/`))
      .flatMap(({ service, port }) =>
        port === undefined
          ? backends.map((each) => ({ service, port: each.port }))
          : { service, port },
      );
    for (const { service, port } of [...backends, ...parents]) {
      this.#named.set(port, (this.#named.get(port) ?? new Map()).set(service, protocol));
    }
  }

  #declare(service: Service, isMeant: (port: ServicePort) => boolean): Service {
    const ports = (service.spec.ports ?? []).map((port) => {
      const appProtocol = this.#named.get(port.port)?.get(keyOf(service));
      if (appProtocol === undefined) return port;
      const isOpen = protocolOf(port) === "tcp" && !DECLARED_BYTES.test(declarationOf(port));
      return isOpen && isMeant(port) ? { ...port, appProtocol } : port;
    });
    if (haveSameItems(ports, service.spec.ports ?? [])) return service;
    return { ...service, spec: { ...service.spec, ports } };
  }
}

function declarationOf({ appProtocol, name = "" }: ServicePort): string {
  return appProtocol ?? name;
}

const readable = new WeakMap<PolicyDocument, boolean>();

/** Each plan of the node asks again. */
function isReadable(document: PolicyDocument): boolean {
  if (!readable.has(document)) readable.set(document, isEnforceable(document.object));
  return readable.get(document) === true;
}
