/** The instances that a DataPolicy shuts out. */

import type { PolicyDocument } from "../../core/policy.ts";
import { conforms } from "../../core/schema/schema.ts";
import type { ServiceKey } from "../../core/types.ts";
import type { MeshView } from "../../core/view.ts";
import { type Condition, listed } from "../documents/condition.ts";
import { DATA_POLICY_SCHEMA } from "../documents/data-policies.ts";
import type { BackendObject } from "../documents/references.ts";
import { targetsOf } from "../documents/targets.ts";
import { backendOf } from "../routes/backends.ts";
import { isValidRoute, parentService, Route, referencesOf } from "../routes/route.ts";
import { isDataPolicy } from "./data-policies.ts";
import { isInside } from "./data-rules.ts";

/** `documents`: those in force, whose routes may lead the requests of its targets to other services. */
export function instancesShutOut(
  document: PolicyDocument,
  view: MeshView,
  documents: readonly PolicyDocument[],
): Condition[] {
  if (!isDataPolicy(document) || !conforms(DATA_POLICY_SCHEMA, document.object)) return [];
  const outside = instancesOutside(document, view, documents);
  if (outside.length === 0) return [];
  const message = `these instances get no requests, because their hosts' certificates name none of its regions: ${listed(outside)}`;
  return [{ type: "Effective", status: "False", reason: "InstancesOutside", message }];
}

function instancesOutside(
  document: PolicyDocument,
  { services, members }: MeshView,
  documents: readonly PolicyDocument[],
): string[] {
  const targets = targetsOf(document);
  const isTarget = (key: ServiceKey) =>
    targets.length === 0 ? key.startsWith(`${document.namespace}/`) : targets.includes(key);
  const behind = new Set(documents.flatMap((each) => reachedFrom(isTarget, each)));
  return [...services.values()]
    .filter(({ key }) => isTarget(key) || behind.has(key))
    .flatMap(({ instances }) => instances)
    .filter(({ agent }) => !isInside(document, members.get(agent)?.certifiedRegion ?? ""))
    .map(({ service, id, agentName }) => `${service}/${id} on ${agentName}`);
}

/** The backends and mirrors to which a route leads requests that are for one of the targets. */
function reachedFrom(
  isTarget: (key: ServiceKey) => boolean,
  document: PolicyDocument,
): ServiceKey[] {
  if (!isValidRoute(document)) return [];
  const { spec, rules } = new Route(document);
  const parents = (spec.parentRefs ?? []).flatMap(
    (ref) => parentService(ref, document.namespace) ?? [],
  );
  const servicesOf = (refs: readonly BackendObject[]) =>
    refs.flatMap((ref) => backendOf(ref, document.namespace)?.service ?? []);
  return rules.flatMap((rule) => {
    const [all, backends] = [servicesOf(referencesOf(rule)), servicesOf(rule.backendRefs ?? [])];
    if (parents.some(isTarget)) return all;
    return backends.some(isTarget) ? all.filter((each) => !backends.includes(each)) : [];
  });
}
