/** Decides which services and ports refuse connections that bypass the mesh. */

import type { PolicyDocument } from "../../core/policy.ts";
import { valueAt } from "../../policies/documents/fields.ts";
import { targetsOf } from "../../policies/documents/targets.ts";
import { checksCallers } from "../../policies/kinds.ts";

/** True if a policy that checks callers is enforced for the service, which is given as "NAMESPACE/NAME". */
export function isGuarded(policies: readonly PolicyDocument[], service: string): boolean {
  return enforcedFor(policies, service.slice(0, service.indexOf("/")), [service]).length > 0;
}

/** True if such a policy without targets is enforced in the namespace. */
export function isClosed(policies: readonly PolicyDocument[], namespace: string): boolean {
  return enforcedFor(policies, namespace, []).length > 0;
}

/** The ports that the policies of the namespace, or of any of these services in it, leave open. */
export function plaintextPortsOf(
  policies: readonly PolicyDocument[],
  namespace: string,
  services: readonly string[],
): number[] {
  return enforcedFor(policies, namespace, services).flatMap(({ object }) => {
    const ports = valueAt(object, "spec.plaintextPorts");
    return Array.isArray(ports) ? ports.filter(Number.isInteger) : [];
  });
}

function enforcedFor(
  policies: readonly PolicyDocument[],
  namespace: string,
  services: readonly string[],
): PolicyDocument[] {
  return policies.filter((policy) => {
    if (policy.namespace !== namespace || !checksCallers(policy)) return false;
    if (valueAt(policy.object, "spec.dryRun") === true) return false;
    const targets: readonly string[] = targetsOf(policy);
    return targets.length === 0 || services.some((service) => targets.includes(service));
  });
}
