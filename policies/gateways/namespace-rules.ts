/** Reads which namespaces a Gateway accepts, in the way that admits less if there is a slip. */

import { isAbsent, problemsIn } from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { LABEL_SELECTOR } from "../documents/label-selector.ts";
import type { NamespaceRule } from "./namespaces.ts";

const NONE: NamespaceRule = { from: "None" };

/** `usual`: what applies without `from`. */
export function readNamespaceRule(given: unknown, usual: "Same" | "None"): NamespaceRule {
  const { from = usual, selector } = isRecord(given) ? given : {};
  if (from !== "Selector" && !isOverruledSelector(given)) return { from } as NamespaceRule;
  if (problemsIn(LABEL_SELECTOR, selector).length > 0) return NONE;
  return { from: "Selector", selector } as NamespaceRule;
}

/** Whether the rule has a selector, and yet accepts all namespaces. */
export function isOverruledSelector(rule: unknown): boolean {
  if (!isRecord(rule) || rule["from"] !== "All" || isAbsent(rule["selector"])) return false;
  return !isRecord(rule["selector"]) || Object.keys(rule["selector"]).length > 0;
}
