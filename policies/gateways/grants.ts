/** Checks references to other namespaces, which need a ReferenceGrant there. */
import type { GrantSpec } from "../documents/gateways.ts";
import type { PolicyIndex } from "../documents/policy-index.ts";
import { groupOf } from "../documents/references.ts";

export interface Referrer {
  readonly group: string;
  readonly kind: string;
  readonly namespace: string;
}

export interface Referent extends Referrer {
  readonly name: string;
}

export function isGranted(index: PolicyIndex, from: Referrer, to: Referent): boolean {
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
