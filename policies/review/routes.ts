/** Reviews routes of all kinds. */
import type { PolicyObject } from "../../core/policy.ts";
import { fieldsAt } from "./fields.ts";
import { type Finding, warning } from "./finding.ts";

export function reviewRoute(route: PolicyObject): readonly Finding[] {
  return fieldsAt(route, "spec.useDefaultGateways")
    .filter(({ value }) => value !== "None")
    .map(({ path }) => warning(path, "has no effect; name the Gateway in parentRefs"));
}
