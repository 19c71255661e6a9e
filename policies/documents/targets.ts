/** The services targeted by a policy of one of Grapevine's own kinds. */

import { isActorService, parseActorType } from "../../core/actors/definition.ts";
import { serviceKey } from "../../core/names.ts";
import type { PolicyDocument } from "../../core/policy.ts";
import { choice, type Infer, list, object, type Rule } from "../../core/schema/schema.ts";
import type { ServiceKey } from "../../core/types.ts";
import { EXPERIMENTAL_GROUP, EXTERNAL_HOST_KIND } from "./external-hosts.ts";
import { OBJECT_NAME } from "./references.ts";

export const ACTOR_KIND = "Actor";

export type TargetRef = Infer<typeof TARGET_REFS>[number];

const namesActorType: Rule = ({ kind, name }, blame) => {
  if (kind !== ACTOR_KIND) return;
  if (parseActorType(name as string) === undefined) {
    blame("must be the name of an actor type: at most 56 of a-z, 0-9 and -", "name");
  } else if (isActorService(name as string)) {
    blame('must be the name in defineActor, without "actor--"', "name");
  }
};

function targetRefs(...kinds: readonly string[]) {
  const fields = {
    group: choice("", "core", EXPERIMENTAL_GROUP),
    kind: choice("Service", EXTERNAL_HOST_KIND, ...kinds),
    name: OBJECT_NAME,
  };
  return list(object(fields, ["name"], namesActorType), { min: 1, max: 16, unique: "name" });
}

/** Targets are always in the policy's namespace, because only their owners may change their behavior. */
export const TARGET_REFS = targetRefs();
/** For the kinds that apply to calls of actors. */
export const TARGET_REFS_WITH_ACTORS = targetRefs(ACTOR_KIND);

export function targetOf(namespace: string, { kind, name }: TargetRef): ServiceKey {
  const actors = kind === ACTOR_KIND ? parseActorType(`${namespace}/${name}`) : undefined;
  return actors ?? serviceKey(namespace, name);
}

export function targetRefsOf({ object: { spec } }: PolicyDocument): readonly TargetRef[] {
  return (spec as { readonly targetRefs?: readonly TargetRef[] }).targetRefs ?? [];
}

export function targetsOf(document: PolicyDocument): readonly ServiceKey[] {
  return targetRefsOf(document).map((ref) => targetOf(document.namespace, ref));
}
