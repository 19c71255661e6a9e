/** What the status of an object says is wrong with it. */
import { PARENT_ONLY_ROUTED } from "../../policies/kind-status.ts";

interface WithConditions {
  readonly conditions?: readonly StatusCondition[];
}

interface Status extends WithConditions {
  readonly parents?: readonly WithConditions[];
  readonly ancestors?: readonly WithConditions[];
  readonly listeners?: readonly WithConditions[];
}

interface StatusCondition {
  readonly type: string;
  readonly status: string;
  readonly reason: string;
  readonly message: string;
}

/** Reasons of Gateways that only repeat what is wrong with a listener. */
const SUMMARIES = ["Invalid", "ListenersNotValid"];

/** "REASON: message" each. */
export function problemsInStatus(status: Status = {}): readonly string[] {
  const { parents = [], ancestors = [], listeners = [] } = status;
  const problems = [status, ...parents, ...ancestors, ...listeners]
    .flatMap(({ conditions = [] }) => conditions)
    .filter(({ type, status: holds, reason }) => {
      return (holds === "False" && type !== "Conflicted") || reason === PARENT_ONLY_ROUTED;
    })
    .filter(({ reason }) => !SUMMARIES.includes(reason))
    .map(({ reason, message }) => `${reason}: ${message}`);
  return [...new Set(problems)];
}
