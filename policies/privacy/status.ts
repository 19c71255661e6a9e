/** What keeps a DataPolicy from holding everywhere, and what it shuts out. */
import type { PolicyDocument } from "../../core/policy.ts";
import type { MeshView } from "../../core/view.ts";
import type { Condition } from "../documents/condition.ts";
import { DATA_POLICY_KIND } from "../documents/data-policies.ts";
import { isEnforceable } from "../documents/kinds.ts";
import { targetsOf } from "../documents/targets.ts";
import { isInside } from "./data-rules.ts";

const LISTED_MAX = 20;

export function dataPolicyConditions(document: PolicyDocument, view: MeshView): Condition[] {
  const isReadable = isEnforceable(document.object);
  const unaware = [...view.members.values()]
    .filter(({ state }) => state === "alive" || state === "suspect")
    .filter(({ self, kinds }) =>
      self ? !isReadable : !kinds?.split(",").includes(DATA_POLICY_KIND),
    )
    .map(({ name, id }) => name || id);
  const outside = isReadable ? instancesOutside(document, view) : [];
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

function instancesOutside(document: PolicyDocument, { services, members }: MeshView): string[] {
  const targets = targetsOf(document);
  return [...services.values()]
    .filter(({ key, namespace }) =>
      targets.length === 0 ? namespace === document.namespace : targets.includes(key),
    )
    .flatMap(({ instances }) => instances)
    .filter(({ agent }) => !isInside(document, members.get(agent)?.certifiedRegion ?? ""))
    .map(({ service, id, agentName }) => `${service}/${id} on ${agentName}`);
}

function listed(names: readonly string[]): string {
  const more = names.length > LISTED_MAX ? ` and ${names.length - LISTED_MAX} more` : "";
  return names.toSorted().slice(0, LISTED_MAX).join(", ") + more;
}
