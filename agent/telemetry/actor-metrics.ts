/** Metrics of the actor calls that enter the mesh here, and of the actors that this agent's programs host. */
import type { Actors } from "../../core/actors/actors.ts";
import type { Vitals } from "../../core/actors/vitals.ts";
import type { ServiceKey } from "../../core/types.ts";
import type { HostCondition } from "../../observe/report.ts";
import type { MetricsRegistry } from "./metrics.ts";

/** Seconds. A call within one process takes microseconds. */
const BOUNDS = [
  0.0001, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
];

export function measureActorCalls(registry: MetricsRegistry, { router: { tally } }: Actors): void {
  const calls = registry.counter(
    "grapevine_actor_calls_total",
    "Actor calls that entered the mesh at this agent, and how they ended.",
    ...["service", "method", "outcome"],
  );
  const durations = registry.histogram(
    "grapevine_actor_call_duration_seconds",
    "Time from the start of an actor call to its answer, without the reads of streams.",
    BOUNDS,
    ...["service", "method"],
  );
  tally.meterOf = (service, method) => {
    const duration = durations.with(service, method);
    return {
      count: (outcome, count) => calls.with(service, method, outcome).increment(count),
      time: (durationMs, count) => duration.observe(durationMs / 1_000, count),
    };
  };
  registry.beforeScrape(() => tally.flush());
}

/** Returns what counts the vitals. */
export function measureActorHosts(
  registry: MetricsRegistry,
  actors: Actors,
  conditions: () => readonly HostCondition[],
): (service: ServiceKey, vitals: Vitals) => void {
  const counter = (name: string, help: string) => registry.counter(name, help, "service");
  const gauge = (name: string, help: string) => registry.gauge(name, help, "service", "host");
  const commits = registry.histogram(
    "grapevine_actor_commit_duration_seconds",
    "Time that the store took to answer the commit of a turn.",
    BOUNDS,
    "service",
  );
  const conflicts = counter("grapevine_actor_conflicts_total", "Turns that ran on outdated state.");
  const failed = counter(
    "grapevine_actor_message_failures_total",
    "Tries of messages and reminders that failed.",
  );
  const active = gauge("grapevine_actor_activations", "Active actors.");
  const stuck = gauge("grapevine_actor_stuck", "Actors that were stuck in the last half minute.");
  const due = gauge("grapevine_actor_oldest_due_seconds", "Age of the oldest due message.");
  const store = gauge("grapevine_actor_store_up", "1 while the store answers without errors.");
  registry.beforeScrape(() => {
    for (const family of [active, stuck, due, store]) family.clear();
    for (const { service, instance, activations } of actors.activations()) {
      active.with(service, instance).set(activations);
      stuck.with(service, instance).set(0);
    }
    for (const { service, instance, ...host } of conditions()) {
      stuck.with(service, instance).set(host.stuck);
      if (host.dueMs === null) continue;
      due.with(service, instance).set(host.dueMs / 1_000);
      store.with(service, instance).set(host.storeError === "" ? 1 : 0);
    }
  });
  return (service, vitals) => {
    if (vitals.dueMs === null) return;
    const commit = commits.with(service);
    for (const [durationMs, count] of vitals.commits) commit.observe(durationMs / 1_000, count);
    conflicts.with(service).increment(vitals.conflicts);
    failed.with(service).increment(vitals.failedMessages);
  };
}
