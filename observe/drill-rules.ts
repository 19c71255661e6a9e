/** Reports faults that operators have injected, so that no one looks for another cause. */
import type { Finding, Rule } from "./contract.ts";
import type { Drill, Facts, FindingsOf } from "./facts.ts";
import { formatDuration, listNames, shortService } from "./format.ts";

/** What an injected fault may look like. */
const SYMPTOMS: ReadonlySet<Rule> = new Set(["service_errors", "instance_errors", "slow_instance"]);

export const drillFindings: FindingsOf = (facts) =>
  activeDrills(facts).map((drill) => {
    const { name, services, effect, since, until } = drill;
    return {
      id: `injected_fault ${name}`,
      rule: "injected_fault",
      level: "warning",
      title: `${listNames(services.map(shortService))} ${services.length === 1 ? "has" : "have"} an injected fault`,
      brief: `Fault ${name}`,
      reason: `Fault ${name}: ${effect}. It ends in ${formatDuration(until - facts.at)}.`,
      remedy: remedyOf(drill),
      since,
      service: services[0] ?? null,
      node: null,
    };
  });

/** Names the fault as the likely cause of errors and delays of the service into which it is injected. */
export function blameDrill(finding: Finding, facts: Facts): Finding {
  const { rule, service } = finding;
  if (service === null || !SYMPTOMS.has(rule)) return finding;
  const routes = facts.tally.routes().filter(({ backend }) => backend === service);
  const addressed = [service, ...routes.map(({ parent }) => parent)];
  const drill = activeDrills(facts).find(({ services }) =>
    services.some((each) => addressed.includes(each)),
  );
  if (drill === undefined) return finding;
  const reason = `Fault ${drill.name} is the likely cause: ${drill.effect}.`;
  return { ...finding, reason, remedy: remedyOf(drill) };
}

function activeDrills({ drills, at }: Facts): readonly Drill[] {
  return drills.filter(({ since, until }) => since <= at && at < until);
}

function remedyOf({ name, ending }: Drill): string {
  if (ending !== undefined) return `To end it now: ${ending}`;
  const [namespace, fault] = name.split("/");
  return `To end it now: grapevine policy delete fault/${fault} --namespace ${namespace}`;
}
