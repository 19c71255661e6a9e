/** The services targeted by a policy of one of Grapevine's own kinds. */
import { serviceKey } from "../../core/names.ts";
import type { PolicyDocument } from "../../core/policy.ts";
import type { ServiceKey } from "../../core/types.ts";
import { EXPERIMENTAL_GROUP, EXTERNAL_HOST_KIND } from "./external-hosts.ts";
import { OBJECT_NAME } from "./references.ts";
import { choice, list, object } from "./schema.ts";

export interface TargetRef {
  readonly group?: string;
  readonly kind?: string;
  readonly name: string;
}

/**
 * Returns the targeted services and external hosts. They are always in the policy's namespace,
 * because only their owners may change their behavior.
 */
export const TARGET_REFS = list(
  object(
    {
      group: choice("", "core", EXPERIMENTAL_GROUP),
      kind: choice("Service", EXTERNAL_HOST_KIND),
      name: OBJECT_NAME,
    },
    ["name"],
  ),
  { min: 1, max: 16, unique: "name" },
);

export function targetsOf({ namespace, object: { spec } }: PolicyDocument): readonly ServiceKey[] {
  const { targetRefs = [] } = spec as { readonly targetRefs?: readonly TargetRef[] };
  return targetRefs.map(({ name }) => serviceKey(namespace, name));
}
