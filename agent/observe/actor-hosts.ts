/** The health of the programs that host actors on this agent, from their vitals of the last half minute. */
import type { Actors } from "../../core/actors/actors.ts";
import { actorService } from "../../core/actors/definition.ts";
import { VITALS_INTERVAL_MS, type Vitals } from "../../core/actors/vitals.ts";
import type { Clock } from "../../core/seams.ts";
import type { Millis, ServiceKey } from "../../core/types.ts";
import type { HostCondition } from "../../observe/report.ts";
import { measureActorCalls, measureActorHosts } from "../telemetry/actor-metrics.ts";
import type { MetricsRegistry } from "../telemetry/metrics.ts";

const WINDOW_MS = 30_000;
const REPORTS_MAX = (2 * WINDOW_MS) / VITALS_INTERVAL_MS;

const UNTROUBLED = {
  commitMs: null,
  conflicts: 0,
  failedMessages: 0,
  failingSince: 0,
  stuck: 0,
  stuckSince: 0,
  dueMs: null,
  storeError: "",
  storeFailingMs: 0,
} as const;

interface Host {
  readonly service: ServiceKey;
  readonly instance: string;
  reports: (Vitals & { readonly at: number })[];
  /** Unix milliseconds since when it has had stuck actors, and failing messages; 0 without any. */
  stuckSince: number;
  failingSince: number;
}

export class ActorHosts {
  readonly #actors: Actors;
  readonly #clock: Clock;
  readonly #hosts = new Map<string, Host>();
  readonly #count: (service: ServiceKey, vitals: Vitals) => void;

  constructor(actors: Actors, clock: Clock, registry: MetricsRegistry) {
    this.#actors = actors;
    this.#clock = clock;
    measureActorCalls(registry, actors);
    this.#count = measureActorHosts(registry, actors, () => this.#running());
    actors.onVitals = (instance, all) => {
      this.#forgetOld();
      for (const vitals of all) this.#add(instance, vitals);
    };
  }

  /** Follows the actors of this process, until the returned function is called. */
  watchOwn(instance: string): () => void {
    const plan = () =>
      this.#clock.at((this.#clock.now() + VITALS_INTERVAL_MS) as Millis, () => {
        this.#actors.onVitals?.(instance, this.#actors.takeVitals());
        timer = plan();
      });
    let timer = plan();
    return () => timer.cancel();
  }

  conditions(): HostCondition[] {
    const refusals = this.#actors.hostings.mismatches.refusals();
    const refused = refusals.map(({ service, instance, since }): HostCondition => {
      return { ...UNTROUBLED, service, instance, mismatch: "refused", mismatchSince: since };
    });
    return [...this.#running(), ...refused];
  }

  /** Only the agent knows that a host's store differs from that of the others. */
  #running(): HostCondition[] {
    const { hostings } = this.#actors;
    const hosts = new Map(
      this.#reported().map((host) => [`${host.service}/${host.instance}`, host]),
    );
    for (const { service, entry } of hostings.all()) {
      const since = hostings.mismatches.sinceOf(service);
      if (since === undefined) continue;
      const name = `${service}/${entry.id}`;
      hosts.set(name, {
        ...(hosts.get(name) ?? { ...UNTROUBLED, service, instance: entry.id }),
        mismatch: "running",
        mismatchSince: since,
        // For metrics, and for the verdicts of earlier releases.
        storeError: "store_mismatch",
        storeFailingMs: Math.max(0, Math.round(this.#clock.wall() - since)),
      });
    }
    return [...hosts.values()];
  }

  #reported(): HostCondition[] {
    this.#forgetOld();
    return [...this.#hosts.values()].map(({ reports, ...host }) => {
      const sum = (name: "conflicts" | "failedMessages") =>
        reports.reduce((total, report) => total + report[name], 0);
      const { dueMs, storeError, storeFailingMs } = reports.at(-1) as Vitals;
      return {
        ...host,
        dueMs,
        storeError,
        storeFailingMs,
        commitMs: medianOf(reports.flatMap(({ commits }) => commits)),
        conflicts: sum("conflicts"),
        failedMessages: sum("failedMessages"),
        stuck: Math.max(...reports.map(({ stuck }) => stuck)),
      };
    });
  }

  #add(instance: string, vitals: Vitals): void {
    const service = actorService(vitals.type);
    const name = `${service}/${instance}`;
    const blank = { service, instance, reports: [], stuckSince: 0, failingSince: 0 };
    const host: Host = this.#hosts.get(name) ?? blank;
    host.reports = [...host.reports.slice(-REPORTS_MAX), { ...vitals, at: this.#clock.now() }];
    const sinceOf = (since: number, name: "stuck" | "failedMessages") =>
      host.reports.some((report) => report[name] > 0) ? since || Math.round(this.#clock.wall()) : 0;
    host.stuckSince = sinceOf(host.stuckSince, "stuck");
    host.failingSince = sinceOf(host.failingSince, "failedMessages");
    this.#hosts.set(name, host);
    this.#count(service, vitals);
  }

  #forgetOld(): void {
    const since = this.#clock.now() - WINDOW_MS;
    for (const [name, host] of this.#hosts) {
      host.reports = host.reports.filter(({ at }) => at > since);
      const isGone = this.#actors.hostings.find(host.service, host.instance) === undefined;
      if (isGone || host.reports.length === 0) this.#hosts.delete(name);
    }
  }
}

function medianOf(durations: Vitals["commits"]): number | null {
  let left = durations.reduce((total, [, count]) => total + count, 0) / 2;
  for (const [durationMs, count] of durations.toSorted(([one], [other]) => one - other)) {
    left -= count;
    if (left <= 0) return durationMs;
  }
  return null;
}
