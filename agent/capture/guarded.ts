/** Decides which services refuse connections that bypass the mesh. */
import type { PolicyDocument } from "../../core/policy.ts";
import { targetsOf } from "../../policies/documents/targets.ts";

/** True if an AccessPolicy is enforced for the service, which is given as "NAMESPACE/NAME". */
export function isGuarded(policies: readonly PolicyDocument[], service: string): boolean {
  return policies.some((policy) => {
    if (policy.kind !== "AccessPolicy" || !service.startsWith(`${policy.namespace}/`)) return false;
    if ((policy.object.spec as { readonly dryRun?: boolean }).dryRun === true) return false;
    const targets: readonly string[] = targetsOf(policy);
    return targets.length === 0 || targets.includes(service);
  });
}
