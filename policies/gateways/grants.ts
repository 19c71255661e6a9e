/** Checks references to other namespaces, which need a ReferenceGrant there. */

import type { PolicyKey } from "../../core/policy.ts";
import type { GrantSpec } from "../documents/gateways.ts";
import type { PolicyIndex } from "../documents/policy-index.ts";
import { groupOf } from "../documents/references.ts";

export function isGranted(
  index: PolicyIndex,
  from: Omit<PolicyKey, "name">,
  to: PolicyKey,
): boolean {
  if (from.namespace === to.namespace) return true;
  for (const { namespace, object } of index.all("ReferenceGrant")) {
    if (namespace !== to.namespace) continue;
    const grant = object["spec"] as GrantSpec;
    const isFrom = grant.from.some(
      (each) =>
        each.group === from.group && each.kind === from.kind && each.namespace === from.namespace,
    );
    const isTo = grant.to.some(
      (each) =>
        groupOf(each) === groupOf(to) &&
        each.kind === to.kind &&
        (each.name === undefined || each.name === to.name),
    );
    if (isFrom && isTo) return true;
  }
  return false;
}
