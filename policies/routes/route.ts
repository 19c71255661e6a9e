/** A route object of any kind, and the Services that it is attached to. */

import { serviceKey } from "../../core/names.ts";
import type { PolicyDocument } from "../../core/policy.ts";
import type { ServiceKey } from "../../core/types.ts";
import { GATEWAY_GROUP } from "../documents/kind-schema.ts";
import { compareAge } from "../documents/policy-index.ts";
import type { BackendObject, ParentRef } from "../documents/references.ts";
import { problemsOfRoute, type RouteSpec, type RuleSpec } from "../documents/routes.ts";

/** If routes of several kinds are attached to a port, only the first kind in this order applies. */
export const ROUTE_KINDS = ["GRPCRoute", "HTTPRoute", "TLSRoute", "TCPRoute"] as const;

export interface ServiceParent {
  readonly service: ServiceKey;
  readonly port: number | undefined;
}

export class Route {
  readonly document: PolicyDocument;
  readonly spec: RouteSpec;
  #parents: readonly ServiceParent[] | undefined;

  constructor(document: PolicyDocument) {
    this.document = document;
    this.spec = document.object["spec"] as RouteSpec;
  }

  /** A route without rules matches every request, and has no backend to answer it. */
  get rules(): readonly RuleSpec[] {
    return this.spec.rules ?? [{}];
  }

  titleOf(at: number): string {
    const { kind, namespace, name } = this.document;
    return `${kind} ${namespace}/${name}, rule ${this.rules[at]?.name ?? at + 1}`;
  }

  parents(): readonly ServiceParent[] {
    this.#parents ??= (this.spec.parentRefs ?? []).flatMap((ref) => {
      const service = parentService(ref, this.document.namespace);
      return service === undefined ? [] : [{ service, port: ref.port }];
    });
    return this.#parents;
  }
}

/** The Service that a parentRef names; undefined for parents of other kinds, such as Gateways. */
export function parentService(
  { group, kind, namespace, name }: ParentRef,
  routeNamespace: string,
): ServiceKey | undefined {
  // A cluster fills in Gateway API's group if none is given, although that has no Services.
  const isCore = [undefined, "", "core", GATEWAY_GROUP].includes(group);
  if (!isCore || kind !== "Service") return undefined;
  return serviceKey(namespace ?? routeNamespace, name);
}

export function isRoute({ group, kind }: PolicyDocument): boolean {
  return group === GATEWAY_GROUP && ROUTE_KINDS.some((known) => known === kind);
}

/** Sorts routes by age, oldest first, then by namespace and name. */
export function compareRoutes({ document: one }: Route, { document: other }: Route): number {
  return compareAge(one, other);
}

/** The backends of a rule, and its mirrors. */
export function referencesOf({
  backendRefs = [],
  filters = [],
}: Route["rules"][number]): BackendObject[] {
  const all = [...filters, ...backendRefs.flatMap((ref) => ref.filters ?? [])];
  return [...backendRefs, ...all.flatMap(({ requestMirror }) => requestMirror?.backendRef ?? [])];
}

/** A route that this version supports. */
export function isValidRoute(document: PolicyDocument): boolean {
  return isRoute(document) && problemsOfRoute(document).length === 0;
}
