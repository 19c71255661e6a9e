/** Determines which namespaces a Gateway or listener accepts. */
import { type LabelSelector, selects } from "../documents/label-selector.ts";
import type { PolicyIndex } from "../documents/policy-index.ts";
import { isSelective } from "../documents/slips.ts";

export interface NamespaceRule {
  readonly from?: string;
  readonly selector?: LabelSelector;
}

/** `home`: the namespace that "Same" refers to. */
export function admits(
  { from, selector = {} }: NamespaceRule,
  home: string,
  namespace: string,
  index: PolicyIndex,
): boolean {
  if (from === "All") return true;
  if (from === "Same") return namespace === home;
  if (from !== "Selector" || !isSelective(selector)) return false;
  const metadata = index.find("Namespace", "", namespace)?.object["metadata"] as
    | { readonly labels?: Readonly<Record<string, string>> }
    | undefined;
  return selects(selector, { ...metadata?.labels, "kubernetes.io/metadata.name": namespace });
}
