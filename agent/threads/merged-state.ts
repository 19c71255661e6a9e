/** The state of an agent's data paths, as one: each thread has breakers and counters of its own. */

import type { Counter } from "../../core/inbound/inbound-policy.ts";
import type { BreakerState } from "../../core/router/policy.ts";
import type { RequestsSnapshot, TargetSnapshot } from "../../core/router/requests.ts";
import type { DataSnapshot } from "../../node/data-node.ts";
import type { AdmissionSnapshot } from "../../policies/admission.ts";
import type { LimitState } from "../../policies/concurrency-limit.ts";
import type { ThreadState } from "./messages.ts";

const BREAKER_STATES: readonly BreakerState[] = ["closed", "half-open", "open"];
const LIMIT_STATES: readonly LimitState[] = ["free", "experiment", "limited"];

/** The state that concerns operators most. */
export function worstBreaker(states: readonly BreakerState[]): BreakerState {
  return worst(BREAKER_STATES, states);
}

export function mergeSnapshots(snapshots: readonly DataSnapshot[]): DataSnapshot {
  return {
    links: sumOf(snapshots, ({ links }) => links),
    // One thread, too, may list a service several times: once for each parent with settings.
    requests: mergeRequests(snapshots.map(({ requests }) => requests)),
    counters: mergeCounters(snapshots.flatMap(({ counters }) => counters)),
    admission: mergeAdmission(snapshots.flatMap(({ admission }) => admission)),
  };
}

export function mergeRequests(snapshots: readonly RequestsSnapshot[]): RequestsSnapshot {
  const services = grouped(
    snapshots.flatMap((snapshot) => snapshot.services),
    ({ service }) => service,
  );
  const targets = grouped(
    snapshots.flatMap((snapshot) => snapshot.targets),
    ({ service, instance, agent }) => `${service}/${instance}/${agent}`,
  );
  return {
    inFlight: sumOf(snapshots, ({ inFlight }) => inFlight),
    services: services.map((same) => ({
      ...same[0],
      // Each includes the floor, which they share.
      retryTokens: Math.max(...same.map(({ retryTokens }) => retryTokens)),
    })),
    targets: targets.map(mergeTarget),
  };
}

function mergeTarget(same: Group<TargetSnapshot>): TargetSnapshot {
  // A thread that has not used the instance has no estimate.
  const measured = same.filter(({ latencyMs }) => latencyMs > 0);
  return {
    ...same[0],
    breaker: worstBreaker(same.map(({ breaker }) => breaker)),
    inFlight: sumOf(same, ({ inFlight }) => inFlight),
    latencyMs: sumOf(measured, ({ latencyMs }) => latencyMs) / Math.max(1, measured.length),
  };
}

/** Keeps the counters of threads that have crashed, so that metrics go on counting from there. */
export class EndedCounts {
  counters: readonly Counter[] = [];
  admission: readonly AdmissionSnapshot[] = [];

  add(state: Pick<ThreadState, "counters" | "admission"> | undefined): void {
    if (state === undefined) return;
    this.counters = mergeCounters([...this.counters, ...state.counters]);
    const counts = state.admission.map((load) => ({ ...load, state: "free" as const, limit: 0 }));
    this.admission = mergeAdmission([...this.admission, ...counts]);
  }

  /** The first snapshot then carries all counts. A row that no running thread has stays gone. */
  addedTo(snapshots: readonly DataSnapshot[]): readonly DataSnapshot[] {
    if (this.counters.length + this.admission.length === 0) return snapshots;
    const all = mergeSnapshots(snapshots);
    const counters = mergeCounters(all.counters, this.counters);
    const admission = mergeAdmission(all.admission, this.admission);
    return snapshots.map((snapshot, at) =>
      at === 0
        ? { ...snapshot, counters, admission }
        : { ...snapshot, counters: [], admission: [] },
    );
  }
}

export function mergeCounters(
  counters: readonly Counter[],
  ended: readonly Counter[] = [],
): Counter[] {
  const seriesOf = (all: readonly Counter[], name: string) =>
    all.flatMap((counter) => (counter.name === name ? counter.series : []));
  return grouped(counters, ({ name }) => name).map(([first]) => {
    const { name } = first;
    const keyOf = ({ labels }: Counter["series"][number]) => labels.join("\n");
    const series = grouped(seriesOf(counters, name), keyOf, seriesOf(ended, name)).map((same) => {
      return { labels: same[0].labels, value: sumOf(same, ({ value }) => value) };
    });
    return { ...first, series };
  });
}

export function mergeAdmission(
  snapshots: readonly AdmissionSnapshot[],
  ended: readonly AdmissionSnapshot[] = [],
): AdmissionSnapshot[] {
  return grouped(snapshots, ({ service, instance }) => `${service}/${instance}`, ended).map(
    (same) => ({
      ...same[0],
      state: worst(
        LIMIT_STATES,
        same.map(({ state }) => state),
      ),
      // A thread without a limit takes any number.
      limit: same.some(({ limit }) => limit === undefined)
        ? undefined
        : sumOf(same, ({ limit = 0 }) => limit),
      refused: sumOf(same, ({ refused }) => refused),
      suspicions: sumOf(same, ({ suspicions }) => suspicions),
    }),
  );
}

type Group<Row> = readonly [Row, ...Row[]];

/** `additions` join groups, but start none. */
function grouped<Row>(
  rows: readonly Row[],
  keyOf: (row: Row) => string,
  additions: readonly Row[] = [],
): Group<Row>[] {
  const groups = new Map<string, [Row, ...Row[]]>();
  for (const row of rows) {
    const known = groups.get(keyOf(row));
    if (known === undefined) groups.set(keyOf(row), [row]);
    else known.push(row);
  }
  for (const row of additions) groups.get(keyOf(row))?.push(row);
  return [...groups.values()];
}

function sumOf<Row>(rows: readonly Row[], numberOf: (row: Row) => number): number {
  return rows.reduce((sum, row) => sum + numberOf(row), 0);
}

function worst<State>(order: readonly State[], states: readonly State[]): State {
  return order[Math.max(0, ...states.map((state) => order.indexOf(state)))] as State;
}
