/** What keeps a DataPolicy from holding everywhere, and what it shuts out. */
import type { PolicyDocument } from "../../core/policy.ts";
import type { ServiceKey } from "../../core/types.ts";
import type { MeshView } from "../../core/view.ts";
import { type Condition, listed } from "../documents/condition.ts";
import { DATA_POLICY_KIND } from "../documents/data-policies.ts";
import { isEnforceable } from "../documents/kinds.ts";
import type { BackendObject } from "../documents/references.ts";
import { targetsOf } from "../documents/targets.ts";
import { backendOf } from "../routes/backends.ts";
import { isRoute, parentService, Route, referencesOf } from "../routes/route.ts";
import { isInside } from "./data-rules.ts";

/** `documents`: those in force, whose routes may lead the requests of its targets to other services. */
export function dataPolicyConditions(
  document: PolicyDocument,
  view: MeshView,
  documents: readonly PolicyDocument[] = [],
): Condition[] {
  const isReadable = isEnforceable(document.object);
  const unaware = [...view.members.values()]
    .filter(({ state }) => state === "alive" || state === "suspect")
    .filter(({ self, kinds }) =>
      self ? !isReadable : !kinds?.split(",").includes(DATA_POLICY_KIND),
    )
    .map(({ name, id }) => name || id);
  const outside = isReadable ? instancesOutside(document, view, documents) : [];
  const conditions: Condition[] = [];
  if (unaware.length > 0) {
    const message = `these agents do not know the policy and ignore it, so upgrade them: ${listed(unaware)}`;
    conditions.push({ type: "Enforced", status: "False", reason: "UnknownToAgents", message });
  }
  if (outside.length > 0) {
    const message = `these instances get no requests, because their hosts' certificates name none of its regions: ${listed(outside)}`;
    conditions.push({ type: "Effective", status: "False", reason: "InstancesOutside", message });
  }
  return conditions;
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
  if (!isRoute(document) || !isEnforceable(document.object)) return [];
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
