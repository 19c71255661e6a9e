/** Determines which namespaces a Gateway or listener accepts. */
import type { PolicyIndex } from "../documents/policy-index.ts";
import { isSelective } from "../documents/slips.ts";

export interface NamespaceRule {
  readonly from?: string;
  readonly selector?: LabelSelector;
}

interface LabelSelector {
  readonly matchLabels?: Readonly<Record<string, string>>;
  readonly matchExpressions?: readonly {
    readonly key: string;
    readonly operator: string;
    readonly values?: readonly string[];
  }[];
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

function selects(
  { matchLabels = {}, matchExpressions = [] }: LabelSelector,
  labels: Readonly<Record<string, string>>,
): boolean {
  return (
    Object.entries(matchLabels).every(([key, value]) => labels[key] === value) &&
    matchExpressions.every(({ key, operator, values = [] }) => {
      const value = labels[key];
      switch (operator) {
        case "In":
          return value !== undefined && values.includes(value);
        case "NotIn":
          return value === undefined || !values.includes(value);
        case "Exists":
          return value !== undefined;
        case "DoesNotExist":
          return value === undefined;
        default:
          return false;
      }
    })
  );
}
