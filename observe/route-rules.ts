/** Relates the trouble of a backend to the route that sends requests there. */
import type { Finding, Rule } from "./contract.ts";
import type { Facts } from "./facts.ts";
import { formatShare, shortService } from "./format.ts";
import type { RouteSum } from "./tally.ts";

const FAILURES: ReadonlySet<Rule> = new Set([
  "service_errors",
  "instance_errors",
  "no_instance",
  "unknown_service",
]);
/** The other backends of a rule are better if the failing one has this many times their errors. */
const WORSE_TIMES = 3;

/** Says whose callers a failing backend affects, and advises to take it out of a split that has better ones. */
export function blameRoute(finding: Finding, { tally, services }: Facts): Finding {
  const { rule, service } = finding;
  if (service === null || !FAILURES.has(rule)) return finding;
  const routes = tally.routes();
  const [route] = routes
    .filter(
      ({ parent, backend, sum }) => backend === service && parent !== service && sum.errors > 0,
    )
    .sort((one, other) => other.sum.errors - one.sum.errors);
  if (route === undefined) return finding;
  const share = tally.addressed.get(route.parent)?.ofRequests(tally.seconds).errors ?? 0;
  const parent = shortService(route.parent);
  const reason = `${finding.reason} A route sends requests for ${parent} there, so ${parent} fails ${formatShare(share)}.`;
  const others = routes.filter(
    (other) => other !== route && other.parent === route.parent && other.rule === route.rule,
  );
  const isBetter = others.length > 0 && WORSE_TIMES * errorsOf(others) < errorsOf([route]);
  const instances = services.find(({ key }) => key === service)?.instances ?? [];
  // Taking one instance out is the smaller step.
  const isOneInstance =
    rule === "instance_errors" && instances.some(({ hasStandIn }) => hasStandIn);
  if (!isBetter || isOneInstance) return { ...finding, reason };
  const remedy = `Set the weight of ${shortService(service)} to 0 in ${route.rule}, and apply it again`;
  return { ...finding, reason, remedy };
}

function errorsOf(routes: readonly RouteSum[]): number {
  const errors = routes.reduce((total, { sum }) => total + sum.errors, 0);
  return errors / routes.reduce((total, { sum }) => total + sum.requests, 0);
}
