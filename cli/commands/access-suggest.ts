/** `grapevine access suggest`: writes policies that admit the current callers. */

import type { CallerList } from "../../agent/observe/caller-search.ts";
import { listNames } from "../../observe/format.ts";
import type { Call, Definition } from "../command.ts";
import { print, warn, warnOfUnheard } from "../output.ts";

const REPORT_TIMEOUT_MS = 120_000;
const NAMED_MAX = 10;

export const command: Definition = {
  summary: "write AccessPolicy objects for the callers of a namespace",
  details:
    "Asks all agents for the callers seen since they started. Agents record callers only for " +
    "services that an AccessPolicy selects, so begin with a dry run: `grapevine access " +
    "default-deny NAMESPACE --dry-run`. Review the result before you apply it: it admits every " +
    "caller seen, except those that were refused.",
  positionals: [{ name: "NAMESPACE", required: true }],
  examples: ["grapevine access suggest shop > access.yaml"],
  async run(call) {
    const [namespace = ""] = call.positionals;
    const path = `/v1/mesh/callers?namespace=${encodeURIComponent(namespace)}` as const;
    const list = await call.agent().get(path);
    const { suggestPolicies } = await import("../../policies/access/suggestion.ts");
    const { stringify } = await import("yaml");
    warnOfUnheard(call, list, "callers may be missing");
    await warnOfGaps(call, namespace, list);
    const policies = suggestPolicies(list.callers);
    if (policies.length === 0) {
      const remedy = `try \`grapevine access default-deny ${namespace} --dry-run\` and wait for calls`;
      call.terminal.err(`grapevine: no calls to ${namespace} were recorded; ${remedy}\n`);
    }
    return print(call, policies, () => policies.map((policy) => stringify(policy)).join("---\n"));
  },
};

/** Agents forget their callers when they restart, but the daily totals remain. */
async function warnOfGaps(
  call: Call,
  namespace: string,
  { callers, silent, notAsked = [] }: CallerList,
): Promise<void> {
  const path = `/v1/report?namespace=${encodeURIComponent(namespace)}` as const;
  const report = await call
    .agent()
    .get(path, { timeoutMs: REPORT_TIMEOUT_MS })
    .catch((error: Error) => error);
  if (report instanceof Error) {
    warn(
      call,
      `cannot compare with the daily totals, so callers may be missing: ${report.message}`,
    );
    return;
  }
  const { calls, evidence } = report;
  const named = [...silent, ...notAsked];
  const absent = evidence.filter(({ agent, since }) => since === "" && !named.includes(agent));
  if (absent.length > 0) {
    const who = listNames(
      absent.map(({ agent }) => agent),
      NAMED_MAX,
    );
    warn(call, `the callers of instances on ${who} are unknown, and may be missing`);
  }
  const seen = new Set(callers.map(({ service, caller }) => `${caller} to ${service}`));
  const earlier = calls
    .filter(
      ({ service, admitted, wouldRefuse }) =>
        service.startsWith(`${namespace}/`) && admitted + wouldRefuse > 0,
    )
    .map(({ service, caller }) => `${caller} to ${service}`)
    .filter((pair) => !seen.has(pair));
  if (earlier.length > 0) {
    warn(
      call,
      `not included, because they last called before an agent's restart: ${listNames(earlier, NAMED_MAX)}`,
    );
  }
}
