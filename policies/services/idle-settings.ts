/** Protections whose targets exist, but which cannot take effect on the instances that these have. */
import type { PolicyDocument } from "../../core/policy.ts";
import type { ServiceKey } from "../../core/types.ts";
import type { InstanceView, MeshView } from "../../core/view.ts";
import { isAccessPolicy } from "../access/access-table.ts";
import { rulesOf } from "../access/rules.ts";
import { type Condition, listed } from "../documents/condition.ts";
import { valueAt } from "../documents/fields.ts";
import { targetsOf } from "../documents/targets.ts";
import { CLUSTER_TAG, POD_SERVICE } from "../network/contract.ts";
import { Route } from "../routes/route.ts";
import { backendsOf } from "./declarations.ts";
import { routesTo } from "./warnings.ts";

/** Agents that enforce this field of a ServicePolicy announce it among their kinds. */
export const ON_UNHEALTHY = "onUnhealthy";

export function idleSettings(
  policy: PolicyDocument,
  view: MeshView,
  documents: readonly PolicyDocument[],
): Condition[] {
  const instances = () => instancesUnder(policy, view, documents);
  if (isAccessPolicy(policy)) return unknownPorts(policy, instances, view);
  const closes = valueAt(policy.object, `spec.${ON_UNHEALTHY}`) === "CloseConnections";
  return policy.kind === "ServicePolicy" && closes ? unclosed(instances(), view) : [];
}

/** Those of the policy's targets, and of the backends to which their routes lead. */
function instancesUnder(
  policy: PolicyDocument,
  { services }: MeshView,
  documents: readonly PolicyDocument[],
): InstanceView[] {
  const named = targetsOf(policy);
  const targets =
    named.length > 0
      ? named
      : [...services.keys()].filter((key) => key.startsWith(`${policy.namespace}/`));
  const backends = targets
    .flatMap((target) => routesTo(documents, target))
    .flatMap((route) => backendsOf(new Route(route)).map(({ service }) => service));
  return [...new Set([...targets, ...backends])]
    .flatMap((key) => services.get(key)?.instances ?? [])
    .filter(({ protocol }) => protocol !== "actor");
}

function isPod({ tags }: InstanceView): boolean {
  return tags[CLUSTER_TAG] !== undefined;
}

function unknownPorts(
  policy: PolicyDocument,
  instancesOf: () => InstanceView[],
  view: MeshView,
): Condition[] {
  const rules = rulesOf(policy).filter(({ ports }) => ports !== undefined);
  const instances = rules.length === 0 ? [] : instancesOf();
  if (instances.length === 0) return [];
  if (instances.some(isPod)) return portsOfServices(policy, instances, view);
  const offered = new Set(instances.flatMap((each) => (each.registered ?? each).ports));
  const known = [...offered].sort((one, other) => one - other).join(", ");
  return rules.flatMap(({ name, ports = [] }): Condition[] => {
    const unknown = ports.filter((port) => !offered.has(port));
    if (unknown.length === 0) return [];
    const message = `${name} names port ${unknown.join(", ")}, which matches no request; rules take registered service ports, not those on which programs listen, and these are ${known}`;
    return [{ type: "Effective", status: "False", reason: "PortNotFound", message }];
  });
}

/** A pod can be called at any port, so the only sure mistake is to allow that of its Service instead. */
function portsOfServices(
  policy: PolicyDocument,
  instances: readonly InstanceView[],
  { services }: MeshView,
): Condition[] {
  const atPods = services.get(`${policy.namespace}/${POD_SERVICE}` as ServiceKey)?.instances ?? [];
  if (atPods.length === 0 || !instances.every(isPod)) return [];
  const guarded = new Set(atPods.flatMap(({ ports }) => ports));
  const listed = new Set(instances.flatMap(({ ports }) => ports));
  return rulesOf(policy).flatMap(({ action, name, ports = [] }): Condition[] => {
    const mistaken = ports.filter((port) => listed.has(port) && !guarded.has(port));
    if (action !== "allow" || mistaken.length === 0) return [];
    const known = [...guarded].sort((one, other) => one - other).join(", ");
    const message = `${name} names port ${mistaken.join(", ")} of a Service, but must name the container's; the guarded ones are ${known}`;
    return [{ type: "Effective", status: "False", reason: "PortNotFound", message }];
  });
}

function unclosed(instances: readonly InstanceView[], { members }: MeshView): Condition[] {
  const isEnforced = ({ agent }: InstanceView) =>
    members.get(agent)?.kinds?.split(",").includes(ON_UNHEALTHY) === true;
  const unaware = instances.filter((each) => !isEnforced(each)).map(({ agentName }) => agentName);
  // A pod's readiness stands for a check.
  const unchecked = instances
    .filter((each) => isEnforced(each) && each.hasCheck !== true && !isPod(each))
    .map(({ service, id }) => `${service}/${id}`);
  const conditions: Condition[] = [];
  if (unaware.length > 0) {
    const message = `these agents have instances of its targets and ignore onUnhealthy, so upgrade them: ${listed([...new Set(unaware)])}`;
    conditions.push({ type: "Enforced", status: "False", reason: "UnknownToAgents", message });
  }
  if (unchecked.length > 0) {
    const message = `onUnhealthy needs a health check, so register these instances with --check: ${listed(unchecked)}`;
    conditions.push({ type: "Effective", status: "False", reason: "NoHealthCheck", message });
  }
  return conditions;
}
