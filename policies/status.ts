/**
 * The status of objects, in the format of Gateway API. It is computed on demand from the documents
 * and this agent's view of the mesh, so it is never stale.
 */

import type { PolicyDocument } from "../core/policy.ts";
import type { MeshView } from "../core/view.ts";
import { type Condition, conditionOf, dated, listed, type Problem } from "./documents/condition.ts";
import { OWN_GROUP } from "./documents/kind-schema.ts";
import type { PolicyIndex } from "./documents/policy-index.ts";
import { slipsOf } from "./documents/slips.ts";
import type { MeshFacts } from "./kind-status.ts";
import { ANNOUNCED_KINDS, isEnforceable, kindOf, reviewOf } from "./kinds.ts";
import { instancesShutOut } from "./privacy/status.ts";
import { idleSettings } from "./services/idle-settings.ts";
import { emptyNamespace } from "./services/status.ts";
import { serviceWarnings } from "./services/warnings.ts";

const NO_PARENT: Problem = {
  reason: "NoMatchingParent",
  message: "parentRefs names no Service, Gateway or ListenerSet, so the route has no effect",
};

/** The status of the object's kind, with a condition for each slip in a stored object. */
export function statusOf(
  document: PolicyDocument,
  documents: readonly PolicyDocument[],
  index: PolicyIndex,
  facts: MeshFacts,
): Readonly<Record<string, unknown>> {
  const status = kindOf(document)?.status(document, { documents, index, facts }) ?? {};
  const { conditions = [], parents, ancestors } = status as Partial<Record<string, unknown[]>>;
  const added = slipsOf(document.object).map(({ path, message }): Condition => {
    const what = `${path.join(".")}: ${message}`;
    return { type: "Unambiguous", status: "False", reason: "AmbiguousField", message: what };
  });
  for (const { path, message, severity } of reviewOf(document.object)) {
    const [type, reason] =
      severity === "error" ? ["Unambiguous", "AmbiguousField"] : ["Effective", "CheckField"];
    added.push({ type, status: "False", reason, message: `${path.join(".")}: ${message}` });
  }
  if (conditions.length + ((parents ?? ancestors)?.length ?? 0) === 0) {
    added.push(conditionOf("Accepted", parents === undefined ? undefined : NO_PARENT));
  }
  added.push(...serviceWarnings(document, documents, (service) => facts.service?.(service)));
  added.push(...(facts.certificatesOf?.(document, documents) ?? []));
  if (facts.view !== undefined) {
    if (kindOf(document)?.schema.group === OWN_GROUP) {
      added.push(...emptyNamespace(document, facts.view, documents));
    }
    added.push(...idleSettings(document, facts.view, documents));
    added.push(...unknownToAgents(document, facts.view));
    added.push(...instancesShutOut(document, facts.view, documents));
  }
  if (added.length === 0) return status;
  return { ...status, conditions: [...conditions, ...added.map((each) => dated(each, document))] };
}

function unknownToAgents({ kind, object }: PolicyDocument, { members }: MeshView): Condition[] {
  if (!ANNOUNCED_KINDS.includes(kind)) return [];
  const unaware = [...members.values()]
    .filter(({ state }) => state === "alive" || state === "suspect")
    .filter(({ self, kinds }) =>
      self ? !isEnforceable(object) : !kinds?.split(",").includes(kind),
    )
    .map(({ name, id }) => name || id);
  if (unaware.length === 0) return [];
  const message = `these agents do not know the policy and ignore it, so upgrade them: ${listed(unaware)}`;
  return [{ type: "Enforced", status: "False", reason: "UnknownToAgents", message }];
}
