/** The services whose requests an object can affect. */
import { serviceKey } from "../core/names.ts";
import type { PolicyDocument } from "../core/policy.ts";
import { accessTargetsOf, isAccessPolicy } from "./access/access-table.ts";
import { BACKEND_TLS_KIND } from "./documents/backend-tls.ts";
import { EXTERNAL_HOST_KIND } from "./documents/external-hosts.ts";
import { OWN_GROUP } from "./documents/kind-schema.ts";
import { targetsOf } from "./documents/targets.ts";
import { problemsOf } from "./kinds.ts";
import { isRoute, Route } from "./routes/route.ts";

/** "shop/orders", or "shop/*" for a whole namespace. None if this version cannot read the object. */
export function reachOf(document: PolicyDocument): readonly string[] {
  const { group, kind, namespace, name, object } = document;
  // An AccessPolicy is enforced even if this version does not know all its fields.
  if (isAccessPolicy(document)) return accessTargetsOf(document) ?? [`${namespace}/*`];
  if (problemsOf(object).length > 0) return [];
  if (kind === "Service" || kind === EXTERNAL_HOST_KIND) return [serviceKey(namespace, name)];
  if (kind === "ReferenceGrant") return [`${namespace}/*`];
  if (isRoute(document)) {
    const route = new Route(document);
    const backends = route.rules
      .flatMap(({ backendRefs = [] }) => backendRefs)
      .map((backend) => serviceKey(backend.namespace ?? namespace, backend.name));
    return [...new Set([...route.parents().map(({ service }) => service), ...backends])];
  }
  if (group !== OWN_GROUP && kind !== BACKEND_TLS_KIND) return [];
  const targets = targetsOf(document);
  return targets.length === 0 ? [`${namespace}/*`] : targets;
}

/** It only counts what it would do. */
export function isDryRun({ object }: Pick<PolicyDocument, "object">): boolean {
  return (object["spec"] as { readonly dryRun?: unknown } | undefined)?.dryRun === true;
}
