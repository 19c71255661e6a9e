/** Exports what the inbound policies count, whichever they are. */
import type { Counter } from "../../core/inbound/inbound-policy.ts";
import type { MetricsRegistry } from "./metrics.ts";

/** Returns whether a policy counted for a service at the last scrape. */
export function createPolicyMetrics(
  registry: MetricsRegistry,
  counters: () => readonly Counter[],
): (policy: string, service: string) => boolean {
  const families = new Map(
    counters().map(({ name, help, labelNames }) => [
      name,
      registry.counter(name, help, ...labelNames),
    ]),
  );
  const counted = new Set<string>();
  registry.beforeScrape(() => {
    counted.clear();
    for (const { name, labelNames, series } of counters()) {
      const [policy, service] = [labelNames.indexOf("policy"), labelNames.indexOf("service")];
      for (const { labels, value } of series) {
        families
          .get(name)
          ?.with(...labels)
          .raiseTo(value);
        counted.add(`${labels[policy]} ${labels[service]}`);
      }
    }
  });
  return (policy, service) => counted.has(`${policy} ${service}`);
}
