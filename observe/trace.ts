/**
 * Combines the records of all agents on a request's path. Applications may propagate the trace without a
 * span of their own, so parent ids are not reliable: a hop belongs to the request that reached its calling
 * service on the agent that recorded it. Clocks differ: a hop is never
 * placed outside the attempt that caused it.
 */
import { hasFailed, isServerError, statusText } from "../core/outcome.ts";
import type { AttemptRecord, DecisionRecord } from "../core/record.ts";
import type { Hop, RequestDetail, RequestRow } from "./contract.ts";
import { formatDuration, listNames, shortService } from "./format.ts";
import { CLIENTS, OUTSIDE, servingService } from "./history.ts";

/** What one agent recorded. */
export interface Sighting {
  readonly agent: string;
  /** How far its clock is ahead of ours. */
  readonly aheadMs: number;
  /** The calling service, or CLIENTS. */
  readonly from: string;
  readonly record: DecisionRecord;
}

/** A request as the host of its instance saw it. */
export interface Serving {
  /** The agent that asked. */
  readonly caller: string;
  readonly instance: string;
  /** By our clock. */
  readonly at: number;
  readonly ms: number;
}

/** The accuracy of clock differences. */
const CLOCK_DOUBT_MS = 50;
/** How much the timers of two hosts may differ over one request. */
const ROUNDING_MS = 1;
/** Records begin at whole milliseconds. */
const WALL_TICK_MS = 1;

/** Requests without a trace form their own. */
export function traceIdOf(record: DecisionRecord): string;
export function traceIdOf(record: DecisionRecord | undefined): string | undefined;
export function traceIdOf(record: DecisionRecord | undefined): string | undefined {
  return record?.traceparent?.slice(3, 35) ?? record?.id;
}

function startOf({ record, aheadMs }: Sighting): number {
  return record.startedWallMs - aheadMs;
}

/** One row for each trace, the newest first: who asked, and where it went wrong. */
export function rowsOf(sightings: readonly Sighting[], count: number): RequestRow[] {
  const traces = Map.groupBy(sightings, ({ record }) => traceIdOf(record));
  const rows = [...traces].map(([trace, hops]) => {
    const outer = hops.reduce((one, other) => (isOuter(other, one) ? other : one));
    return { ...rowOf(outer), trace, cause: causeOf(hops) };
  });
  return rows.sort((one, other) => other.at - one.at).slice(0, count);
}

function isOuter(one: Sighting, other: Sighting): boolean {
  const isFromClients = Number(one.from === CLIENTS) - Number(other.from === CLIENTS);
  if (isFromClients !== 0) return isFromClients > 0;
  return one.record.durationMs > other.record.durationMs;
}

function rowOf(sighting: Sighting): RequestRow {
  const { agent, from, record } = sighting;
  const { id, service, destination, method, path, status, error, attempts, durationMs } = record;
  return {
    id,
    trace: traceIdOf(record),
    at: Math.round(startOf(sighting)),
    agent,
    from,
    service: destination === "mesh" ? service : OUTSIDE + service,
    method,
    path: path.replace(/^https?:\/\/[^/]+/, ""),
    status,
    grpcStatus: record.grpcStatus,
    failed: hasFailed(record),
    error,
    attempts: attempts.length,
    durationMs,
    cause: null,
  };
}

/** The innermost hop that failed, else one that was retried; of several, the shortest. */
function culpritOf(hops: readonly Sighting[]): Sighting | undefined {
  const failed = hops.filter(({ record }) => hasFailed(record));
  const retried = hops.filter(({ record }) => record.attempts.length > 1);
  const worst = failed.length > 0 ? failed : retried;
  const outer = new Set(worst.map((hop) => parentOf(hop, hops)?.hop));
  const inner = worst.filter((hop) => !outer.has(hop));
  const shortest = (one: Sighting, other: Sighting) =>
    one.record.durationMs - other.record.durationMs;
  return (inner.length > 0 ? inner : worst).toSorted(shortest)[0];
}

function failedAttemptOf({ attempts }: DecisionRecord): AttemptRecord | undefined {
  return attempts.find((attempt) => attempt.outcome === "failed" || isServerError(attempt));
}

/** An attempt that was silent for so long that another instance was asked as well. */
function hedgeOf({ attempts }: DecisionRecord) {
  const second = attempts.find(({ reason }) => reason === "hedge");
  const slow = attempts.find(({ number }) => number === (second?.number ?? 0) - 1);
  return slow === undefined || second === undefined ? undefined : { slow, second };
}

function causeOf(hops: readonly Sighting[]): string | null {
  const culprit = culpritOf(hops);
  if (culprit === undefined) return null;
  const { record } = culprit;
  const attempt = failedAttemptOf(record);
  const hedge = attempt === undefined ? hedgeOf(record) : undefined;
  if (hedge !== undefined && !hasFailed(record)) return `${hedge.slow.instance} slow, hedged`;
  const what =
    attempt?.error ?? ((attempt && statusText(attempt)) || record.error || statusText(record));
  const where = attempt?.instance || shortService(record.service);
  return `${where} ${what}${hasFailed(record) ? "" : ", retried"}`;
}

/** Undefined without any sighting. */
export function detailOf(
  sightings: readonly Sighting[],
  servings: readonly Serving[] = [],
): RequestDetail | undefined {
  const left = [...servings];
  const hops = placeHops(sightings, (hop) => servedMsOf(hop, left));
  const [first] = hops;
  if (first === undefined) return undefined;
  const culprit = culpritOf(sightings)?.record.id ?? null;
  return { trace: first.trace, hops, culprit, explanation: explain(sightings) };
}

/** Takes for each attempt the serving that it fits around, the nearest in time. */
function servedMsOf(hop: Sighting, left: Serving[]): (number | null)[] {
  return hop.record.attempts.map((attempt) => {
    const startedAt = startOf(hop) + attempt.startMs;
    const lengthMs = endOf(attempt, hop.record) - attempt.startMs;
    const fitting = left.filter(({ caller, instance, ms }) => {
      return caller === hop.agent && instance === attempt.instance && ms <= lengthMs + ROUNDING_MS;
    });
    const distanceOf = ({ at }: Serving) => Math.abs(at - startedAt);
    const [nearest] = fitting.sort((one, other) => distanceOf(one) - distanceOf(other));
    if (nearest === undefined) return null;
    left.splice(left.indexOf(nearest), 1);
    return Math.min(nearest.ms, lengthMs);
  });
}

function placeHops(
  sightings: readonly Sighting[],
  servedOf: (hop: Sighting) => (number | null)[],
): Hop[] {
  const sorted = sightings.toSorted((one, other) => startOf(one) - startOf(other));
  const parents = new Map(sorted.map((hop) => [hop, parentOf(hop, sorted)]));
  const placed: Hop[] = [];
  const seen = new Set<Sighting>();
  const place = (hop: Sighting, parent: Hop | undefined, cause: AttemptRecord | undefined) => {
    if (seen.has(hop)) return;
    seen.add(hop);
    const offsetMs = parent === undefined || cause === undefined ? 0 : offsetIn(parent, cause, hop);
    const depth = parent === undefined ? 0 : parent.depth + 1;
    const own: Hop = {
      ...rowOf(hop),
      parent: parent?.id ?? null,
      depth,
      offsetMs,
      record: hop.record,
      servedMs: servedOf(hop),
    };
    placed.push(own);
    for (const other of sorted) {
      const found = parents.get(other);
      if (found?.hop === hop) place(other, own, found.attempt);
    }
  };
  for (const hop of sorted) if (parents.get(hop) === undefined) place(hop, undefined, undefined);
  // Services that call each other in a circle have no beginning.
  for (const hop of sorted) place(hop, undefined, undefined);
  return placed;
}

interface Parent {
  readonly hop: Sighting;
  readonly attempt: AttemptRecord;
}

/** The attempt at an instance of the calling service on the same agent that is nearest in time. */
function parentOf(hop: Sighting, all: readonly Sighting[]): Parent | undefined {
  // Nothing stands between an actor call and the span that it names.
  if (hop.record.kind === "actor") {
    const caller = all.find(({ record }) => record.id === hop.record.traceparent?.slice(36, 52));
    const attempt = caller?.record.attempts.at(-1);
    if (caller !== undefined && attempt !== undefined) return { hop: caller, attempt };
  }
  if (hop.from === CLIENTS) return undefined;
  let nearest: Parent | undefined;
  let leastMs = Number.POSITIVE_INFINITY;
  for (const other of all) {
    // The instance of a route's backend may call as the service that the route belongs to.
    const names: readonly (string | null)[] = [servingService(other.record), other.record.service];
    if (other === hop || !names.includes(hop.from)) continue;
    for (const attempt of other.record.attempts) {
      if (attempt.agentName !== hop.agent) continue;
      const sinceMs = startOf(hop) - startOf(other) - attempt.startMs;
      const lengthMs = endOf(attempt, other.record) - attempt.startMs;
      const outsideMs = Math.max(0, -sinceMs, sinceMs - lengthMs);
      if (outsideMs < leastMs) [nearest, leastMs] = [{ hop: other, attempt }, outsideMs];
    }
  }
  return nearest ?? enclosing(hop, all);
}

/**
 * For a workload that is not named like its service, as a ServiceAccount often is: the shortest attempt of another
 * caller, in the same namespace and on the same agent, during which the hop began and ended.
 */
function enclosing(hop: Sighting, all: readonly Sighting[]): Parent | undefined {
  const namespace = `${hop.from.split("/")[0]}/`;
  const lengthOf = ({ hop: other, attempt }: Parent) =>
    endOf(attempt, other.record) - attempt.startMs;
  const around = all
    .filter(
      ({ from, record }) => from !== hop.from && servingService(record)?.startsWith(namespace),
    )
    .flatMap((other) => other.record.attempts.map((attempt) => ({ hop: other, attempt })))
    .filter((each) => {
      const sinceMs = startOf(hop) - startOf(each.hop) - each.attempt.startMs;
      const spareMs = lengthOf(each) - hop.record.durationMs;
      const fits = spareMs > 0 && sinceMs >= -WALL_TICK_MS && sinceMs <= spareMs + WALL_TICK_MS;
      return fits && each.attempt.agentName === hop.agent;
    });
  return around.sort((one, other) => lengthOf(one) - lengthOf(other))[0];
}

function endOf({ endMs, headMs }: AttemptRecord, { durationMs }: DecisionRecord): number {
  return endMs ?? headMs ?? durationMs;
}

function offsetIn(parent: Hop, attempt: AttemptRecord, hop: Sighting): number {
  const wantedMs = startOf(hop) - parent.at;
  const lastMs = endOf(attempt, parent.record) - hop.record.durationMs;
  const latest = Math.max(attempt.startMs, lastMs);
  return parent.offsetMs + Math.min(latest, Math.max(attempt.startMs, wantedMs));
}

/** A sentence that explains the outcome of the request; null if nothing went wrong. */
function explain(hops: readonly Sighting[]): string | null {
  const culprit = culpritOf(hops);
  if (culprit === undefined) return null;
  const { record } = culprit;
  const attempt = failedAttemptOf(record);
  const where = attempt?.instance || shortService(record.service);
  const hedge = attempt === undefined ? hedgeOf(record) : undefined;
  if (hedge !== undefined && !hasFailed(record)) {
    const { slow, second } = hedge;
    const waited = formatDuration(second.startMs - slow.startMs);
    const first = second.outcome === "answered" ? second : slow;
    return `${slow.instance} did not answer within ${waited}, so ${second.instance} was asked as well. ${first.instance} answered first.`;
  }
  if (!hasFailed(record)) {
    const lostMs = attempt === undefined ? 0 : endOf(attempt, record) - attempt.startMs;
    const second = record.attempts.at(-1)?.instance;
    const how = attempt?.error ?? `answered ${statusText(attempt ?? record)}`;
    const cost =
      lostMs > 2 * CLOCK_DOUBT_MS
        ? `Its caller waited ${formatDuration(lostMs)} longer.`
        : "Its caller noticed nothing.";
    return `${where} failed (${how}), and ${second} answered instead. ${cost}`;
  }
  if (record.kind === "actor" && record.error === "handler_error") {
    return `The error began at ${where}, where ${record.method} of ${shortService(record.service)} threw.`;
  }
  if (record.error !== null) {
    return `${shortService(record.service)} gave no answer: ${record.errorMessage ?? record.error}.`;
  }
  const others = hops.filter((hop) => hop !== culprit && hasFailed(hop.record));
  const passed = [...new Set(others.map((hop) => shortService(hop.record.service)))];
  const rest = passed.length === 0 ? "" : ` ${listNames(passed)} passed it on.`;
  return `The error began at ${where}, which answered ${statusText(record)}.${rest}`;
}
