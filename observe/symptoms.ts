/** Words for how the requests of a service fail, and for where to look. */
import type { Facts } from "./facts.ts";
import { formatShare, listNames } from "./format.ts";
import { type JudgedService, levelOf } from "./services.ts";

const METHODS_NAMED_MAX = 3;

/** The most common ending of its failed requests, apart from refusals and limits; "" if unknown. */
export function commonFailure({ key }: JudgedService, { tally }: Facts): string {
  return tally.breakdowns.commonEnding(key, (sum) => sum.breakdowns);
}

/** Sentences, each after a space: how requests end, and which gRPC methods fail. */
export function symptomsOf(service: JudgedService, facts: Facts): string {
  const { breakdowns, seconds } = facts.tally;
  const ending = commonFailure(service, facts);
  const methods = breakdowns
    .methodsOf(service.key, seconds)
    .filter(({ signals }) => levelOf(signals) !== "ok")
    .map(({ method, signals }) => `${method} (${formatShare(signals.errors)})`);
  const how = ending === "" ? "" : ` The most common error is ${ending}.`;
  if (methods.length === 0) return how;
  return `${how} Failing methods: ${listNames(methods, METHODS_NAMED_MAX)}.`;
}
