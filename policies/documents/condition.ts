/** Status conditions, as in Gateway API. */
import type { PolicyDocument } from "../../core/policy.ts";
import { formatUtc } from "../../core/trust/utc.ts";

export interface Condition {
  readonly type: string;
  readonly status: "True" | "False" | "Unknown";
  readonly reason: string;
  readonly message: string;
}

/** Why a condition does not hold. */
export type Problem = Pick<Condition, "reason" | "message">;

/** It holds unless there is a problem. */
export function conditionOf(type: string, problem?: Problem): Condition {
  if (problem === undefined) return { type, status: "True", reason: type, message: "" };
  return { type, status: "False", ...problem };
}

/** Adds the generation of the evaluated object, and when it was accepted. */
export function dated(condition: Condition, { generation, acceptedAt }: PolicyDocument) {
  const { type, status, reason, message } = condition;
  const lastTransitionTime = formatUtc(acceptedAt);
  return { type, status, reason, message, lastTransitionTime, observedGeneration: generation };
}

const LISTED_MAX = 20;

/** Names for the message of a condition. */
export function listed(names: readonly string[]): string {
  const more = names.length > LISTED_MAX ? ` and ${names.length - LISTED_MAX} more` : "";
  return names.toSorted().slice(0, LISTED_MAX).join(", ") + more;
}
