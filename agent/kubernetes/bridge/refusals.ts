/** Tells the verdict of objects that `kubectl` has taken, but that are not in force. Few people read their status. */

import type { Condition } from "../../../policies/documents/condition.ts";
import { kindOf } from "../../../policies/kinds.ts";
import { platformTrouble, type Trouble } from "../node/troubles.ts";
import { isOwnKind, type Selected, titleOfSource } from "./selection.ts";

export function refusedPolicies(outcomes: readonly Selected[]): Trouble[] {
  return outcomes.flatMap(({ source, refusal }) => {
    const { kind, metadata } = source;
    if (refusal === undefined || !isOwnKind(kind) || refusal.reason === "Expired") return [];
    const trouble = platformTrouble(
      `${titleOfSource(source)} is not in force as written`,
      `${refusal.reason}: ${refusal.message}.`,
      `Correct or delete it: kubectl --namespace ${metadata.namespace} edit ${kind.toLowerCase()}/${metadata.name}`,
    );
    const mayPass = refusal.reason !== "Invalid";
    return { ...trouble, isCritical: kindOf(source)?.protection !== "none", mayPass };
  });
}

/** By the status that the cluster has of them. */
export function unservedGateways(outcomes: readonly Selected[]): Trouble[] {
  return outcomes.flatMap(({ source, wanted, refusal }) => {
    if (source.kind !== "Gateway" || (wanted ?? refusal) === undefined) return [];
    const conditions = (source.status?.["conditions"] ?? []) as readonly Condition[];
    const failed = conditions.find(
      ({ type, status }) => type === "Programmed" && status === "False",
    );
    if (failed === undefined) return [];
    const { namespace, name } = source.metadata;
    return platformTrouble(
      `${titleOfSource(source)} is not served`,
      `${failed.message}.`,
      `kubectl --namespace ${namespace} describe gateway/${name}`,
    );
  });
}
