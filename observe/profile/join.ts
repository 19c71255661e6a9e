/** Finds, among the recent requests of one host, the calls that an instance made for each that it served. */
import type { DecisionRecord } from "../../core/record.ts";
import { servingService } from "../history.ts";
import { traceIdOf } from "../trace.ts";

/** A request that an instance of this host has served. */
export interface Visit {
  readonly service: string;
  readonly instance: string;
  readonly trace: string;
  /** Unix milliseconds. */
  readonly atMs: number;
  readonly ms: number;
  /** 0 without a response. */
  readonly status: number;
}

/** A request that was sent from this host. */
export interface Sent {
  readonly from: string;
  readonly record: DecisionRecord;
}

export interface Kept<Item> {
  readonly items: readonly Item[];
  /** Older ones have been dropped. */
  readonly isFull: boolean;
}

export interface JoinedVisit extends Visit {
  readonly calls: Sent[];
  /** Other requests that its instance had when it arrived. */
  found: number;
}

/** Records begin at whole milliseconds. */
export const ROUNDING_MS = 1.5;
/** Requests of one trace at one service that are considered for a call. */
const CANDIDATES_MAX = 64;

function countFound(visits: readonly JoinedVisit[]): void {
  for (const own of Map.groupBy(visits, (visit) => `${visit.service} ${visit.instance}`).values()) {
    const ends = Float64Array.from(own, ({ atMs, ms }) => atMs + ms).sort();
    let ended = 0;
    for (const [started, visit] of own.entries()) {
      while (ended < started && (ends[ended] as number) <= visit.atMs) ended += 1;
      visit.found = started - ended;
    }
  }
}

/**
 * Gives each call to the service that made it. A workload need not be named like its service: in
 * Kubernetes it is a ServiceAccount. Where the trace leaves a doubt, the call stays the workload's.
 */
export function withServices(visits: readonly Visit[], sent: readonly Sent[]): Sent[] {
  const byTrace = Map.groupBy(visits, ({ trace }) => trace);
  return sent.map((call) => {
    const { from, record } = call;
    const { startedWallMs, durationMs } = record;
    const same = byTrace.get(traceIdOf(record) ?? "")?.slice(0, CANDIDATES_MAX) ?? [];
    // The request that the call has caused is in its trace, too, and may seem to last longer.
    const others = same.filter(({ service }) => service !== servingService(record));
    const around = others.filter(
      ({ atMs, ms }) =>
        ms > durationMs &&
        atMs - ROUNDING_MS <= startedWallMs &&
        startedWallMs + durationMs <= atMs + ms + ROUNDING_MS,
    );
    // A like name is better evidence than times, which a busy host takes late.
    const alike = others.filter(({ service }) => service.startsWith(from));
    const [service, other] = new Set(
      (alike.length > 0 ? alike : around).map((visit) => visit.service),
    );
    const isKnown = same.some((visit) => visit.service === from);
    return isKnown || service === undefined || other !== undefined
      ? call
      : { from: service, record };
  });
}

/** The visits come back in the order of their arrival. */
export function join(visits: readonly Visit[], sent: readonly Sent[]): JoinedVisit[] {
  const joined = visits
    .map((visit): JoinedVisit => ({ ...visit, calls: [], found: 0 }))
    .sort((one, other) => one.atMs - other.atMs);
  countFound(joined);
  const byTrace = Map.groupBy(joined, ({ service, trace }) => `${service} ${trace}`);
  const inOrder = sent.toSorted(
    (one, other) => one.record.startedWallMs - other.record.startedWallMs,
  );
  for (const call of inOrder) {
    const { startedWallMs, durationMs, service } = call.record;
    const same = byTrace.get(`${call.from} ${traceIdOf(call.record)}`) ?? [];
    const running = same.slice(0, CANDIDATES_MAX).filter(({ atMs, ms }) => {
      // A service that calls itself: this visit is the call's result, not its cause.
      if (service === call.from && durationMs >= ms) return false;
      return atMs - ROUNDING_MS <= startedWallMs && startedWallMs <= atMs + ms + ROUNDING_MS;
    });
    // One trace can be at an instance several times at once. Its calls are then shared out among
    // the visits that have waited for them, and the visit that ended first has the least choice.
    const endMs = startedWallMs + durationMs - ROUNDING_MS;
    const waiting = running.filter(({ atMs, ms }) => atMs + ms >= endMs);
    const made = ({ calls }: JoinedVisit) =>
      calls.filter(({ record }) => record.service === service).length;
    const [best] = (waiting.length > 0 ? waiting : running).sort(
      (one, other) => made(one) - made(other) || one.atMs + one.ms - other.atMs - other.ms,
    );
    best?.calls.push(call);
  }
  return joined;
}
