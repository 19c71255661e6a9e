/** ListenerSets add listeners to a Gateway with another owner, if that Gateway allows it. */

import type { PolicyDocument } from "../../core/policy.ts";
import type { ListenerSetSpec } from "../documents/gateways.ts";
import { compareAge, type PolicyIndex } from "../documents/policy-index.ts";
import { readNamespaceRule } from "./namespace-rules.ts";
import { admits } from "./namespaces.ts";

interface WithAllowedListeners {
  readonly allowedListeners?: { readonly namespaces?: unknown };
}

/** The parent Gateway of a ListenerSet; a Gateway is its own parent. */
export function gatewayOf(owner: PolicyDocument, index: PolicyIndex): PolicyDocument | undefined {
  if (owner.kind === "Gateway") return owner;
  const { parentRef } = owner.object["spec"] as ListenerSetSpec;
  const { group = owner.group, kind = "Gateway", namespace = owner.namespace, name } = parentRef;
  if (group !== owner.group || kind !== "Gateway") return undefined;
  return index.find("Gateway", namespace, name);
}

export function isAllowed(
  set: PolicyDocument,
  gateway: PolicyDocument,
  index: PolicyIndex,
): boolean {
  const { allowedListeners } = gateway.object["spec"] as WithAllowedListeners;
  const rule = readNamespaceRule(allowedListeners?.namespaces, "None");
  return admits(rule, gateway.namespace, set.namespace, index);
}

/** The allowed ListenerSets, in order of precedence for conflicts. */
export function listenerSetsOf(
  gateway: PolicyDocument,
  index: PolicyIndex,
): readonly PolicyDocument[] {
  return [...index.all("ListenerSet")]
    .filter((set) => gatewayOf(set, index) === gateway && isAllowed(set, gateway, index))
    .sort(compareAge);
}
