/** Sums up the recent requests of one host. This costs nothing until somebody asks. */
import { isServerError } from "../../core/outcome.ts";
import type { DecisionRecord } from "../../core/record.ts";
import type { MeshView } from "../../core/view.ts";
import { servingService } from "../history.ts";
import { nameOfMember } from "../surroundings.ts";
import {
  type EdgeProfile,
  type MeshProfile,
  type Overlap,
  type Profile,
  ROWS_MAX,
  type Sample,
  type ServiceProfile,
} from "./contract.ts";
import {
  type JoinedVisit,
  join,
  type Kept,
  ROUNDING_MS,
  type Sent,
  type Visit,
  withServices,
} from "./join.ts";

type Traffic = Omit<Profile, "roundTrips">;

/** Values in the samples of all services together; an answer has 256 KiB at most. */
const VALUES_MAX = 12_000;
const SERVICE_VALUES_MAX = 400;
const EDGE_VALUES = 11;
const EXACT_LOADS = 16;
const SAFE_METHODS = ["GET", "HEAD", "OPTIONS"];
/** A request with more distinct callees than this says little about their order. */
const CALLEES_MAX = 16;

function sampleOf(ms: readonly number[], size: number): Sample {
  const sorted = Float64Array.from(ms).sort();
  const length = Math.min(size, sorted.length);
  const at = (step: number) =>
    sorted[Math.floor(((step + 0.5) * sorted.length) / length)] as number;
  return {
    count: ms.length,
    us: Array.from({ length }, (_, step) => Math.round(at(step) * 1_000)),
  };
}

const countOf = <Item>(items: readonly Item[], is: (item: Item) => boolean): number =>
  items.filter(is).length;
const endOf = ({ startedWallMs, durationMs }: DecisionRecord): number => startedWallMs + durationMs;
const isGood = ({ record }: Sent): boolean =>
  record.outcome === "answered" && !isServerError(record);
const edgeOf = ({ from, record }: Sent): string =>
  `${from} ${record.service} ${servingService(record)} ${record.route?.rule ?? ""}`;

/** Calls are in the order of their start. Short gaps are lost in rounding, so durations are added. */
function ownMs({ ms, calls }: JoinedVisit): number {
  let [own, until] = [ms, 0];
  for (const { record } of calls) {
    const isAfter = record.startedWallMs >= until - ROUNDING_MS;
    own -= isAfter ? record.durationMs : Math.max(0, endOf(record) - until);
    until = Math.max(until, endOf(record));
  }
  return Math.max(0, own);
}

function classOf({ found }: JoinedVisit): number {
  const step = 2 ** Math.max(0, 32 - Math.clz32(found) - Math.log2(EXACT_LOADS));
  return found - (found % step);
}

function serviceOf(service: string, visits: readonly JoinedVisit[], size: number): ServiceProfile {
  const good = visits.filter(({ status }) => status > 0 && status < 500);
  return {
    service,
    requests: visits.length,
    ownErrors: countOf(visits, ({ status, calls }) => status >= 500 && calls.every(isGood)),
    peak: visits.reduce((most, { found }) => Math.max(most, found + 1), 0),
    ownTimes: [...Map.groupBy(good, classOf)].map(([found, some]) => ({
      found,
      ...sampleOf(some.map(ownMs), Math.ceil((size * some.length) / good.length) + 2),
    })),
  };
}

function edgesOf(sent: readonly Sent[], visits: readonly JoinedVisit[]): EdgeProfile[] {
  const parents = new Map(
    visits.flatMap((visit) => visit.calls.map((call) => [call, visit] as const)),
  );
  const hit = Map.groupBy(visits, ({ status, calls }) => {
    const failing = new Set(calls.filter((call) => !isGood(call)).map(edgeOf));
    return status > 0 && failing.size === 1 ? [...failing][0] : undefined;
  });
  return [...Map.groupBy(sent, edgeOf)].map(([edge, calls]) => {
    const { from, record } = calls[0] as Sent;
    const records = calls.map((call) => call.record);
    const attempts = records.flatMap((each) => each.attempts);
    const offsets = calls.flatMap((call) => {
      const parent = parents.get(call);
      return parent === undefined ? [] : call.record.startedWallMs - parent.atMs;
    });
    const timesOf = (is: (call: Sent) => boolean) =>
      sampleOf(
        calls.filter(is).map((call) => call.record.durationMs),
        EDGE_VALUES,
      );
    const byKey = Map.groupBy(record.kind === "actor" ? records : [], ({ key }) => key);
    return {
      from,
      to: record.service,
      rule: record.route?.rule ?? "",
      backend: servingService(record),
      calls: calls.length,
      joined: offsets.length,
      offsetsMs: Math.round(offsets.reduce((sum, ms) => sum + ms, 0)),
      writes: countOf(records, ({ method }) => !SAFE_METHODS.includes(method)),
      failed: countOf(calls, (call) => !isGood(call)),
      attempts: attempts.length,
      serverErrors: countOf(attempts, isServerError),
      hit: hit.get(edge)?.length ?? 0,
      survived: countOf(hit.get(edge) ?? [], ({ status }) => status < 500),
      times: timesOf(isGood),
      canceled: timesOf((call) => call.record.outcome === "canceled"),
      keys: byKey.size,
      hottest: Math.max(0, ...[...byKey.values()].map(({ length }) => length)),
    };
  });
}

function overlapsOf(visits: readonly JoinedVisit[]): Overlap[] {
  const pairs = new Map<string, { -readonly [Field in keyof Overlap]: Overlap[Field] }>();
  for (const { service: from, calls } of visits) {
    const firsts = [...Map.groupBy(calls, ({ record }) => record.service).values()]
      .slice(0, CALLEES_MAX)
      .map(([call]) => (call as Sent).record);
    for (const [at, first] of firsts.entries()) {
      for (const second of firsts.slice(at + 1)) {
        const [one = "", other = ""] = [first.service, second.service].sort();
        const pair = pairs.get(`${from} ${one} ${other}`) ?? {
          from,
          one,
          other,
          both: 0,
          overlapping: 0,
        };
        pairs.set(`${from} ${one} ${other}`, pair);
        pair.both += 1;
        const sharedMs = Math.min(endOf(first), endOf(second)) - second.startedWallMs;
        if (sharedMs > Math.min(ROUNDING_MS, Math.min(first.durationMs, second.durationMs) * 0.9)) {
          pair.overlapping += 1;
        }
      }
    }
  }
  return [...pairs.values()];
}

/** Calls to actors outside a trace are only sampled, so their records do not show a rate. */
function isModelled({ record: { kind, destination, traceparent } }: Sent): boolean {
  return kind === "actor" ? traceparent !== null : kind === "http" && destination === "mesh";
}

/**
 * Of the last `lastMs`, or of as much as both buffers reach back. It yields between its steps, so that an
 * agent can serve requests meanwhile.
 */
export function* profileSteps(
  visits: Kept<Visit>,
  sent: Kept<Sent>,
  nowMs: number,
  lastMs: number,
): Generator<void, Traffic> {
  const earliest = (times: readonly number[]) =>
    times.reduce((min, ms) => Math.min(min, ms), nowMs);
  const fromMs = Math.max(
    nowMs - lastMs,
    visits.isFull ? earliest(visits.items.map(({ atMs, ms }) => atMs + ms)) : 0,
    sent.isFull ? earliest(sent.items.map(({ record }) => endOf(record))) : 0,
  );
  const calls = withServices(visits.items, sent.items.filter(isModelled));
  const recent = calls.filter(({ record }) => endOf(record) >= fromMs);
  yield;
  // The calls of a request that began earlier may have been dropped.
  const served = join(visits.items, calls).filter(({ atMs }) => atMs >= fromMs);
  yield;
  const byService = [...Map.groupBy(served, ({ service }) => service)];
  const size = Math.min(SERVICE_VALUES_MAX, Math.floor(VALUES_MAX / byService.length));
  const services = byService.map(([service, own]) => serviceOf(service, own, size));
  yield;
  const edges = edgesOf(recent, served).sort((one, other) => other.calls - one.calls);
  yield;
  const starts = [...served.map(({ atMs }) => atMs), ...recent.map(({ record }) => endOf(record))];
  return {
    spanMs: nowMs - fromMs,
    firstMs: nowMs - earliest(starts),
    services: services.slice(0, ROWS_MAX),
    edges: edges.slice(0, ROWS_MAX),
    overlaps: overlapsOf(served).slice(0, ROWS_MAX),
    dropped: Math.max(0, services.length - ROWS_MAX) + Math.max(0, edges.length - ROWS_MAX),
  };
}

/** The hosts that are up, and their instances that take requests. */
export function layoutOf({ members, services }: MeshView): Pick<MeshProfile, "hosts" | "services"> {
  const up = [...members.values()].filter(({ state }) => state === "alive" || state === "suspect");
  const names = new Map(up.map((member) => [member.id, nameOfMember(member)]));
  return {
    hosts: up.map((member) => ({ name: nameOfMember(member), zone: member.zone })),
    services: [...services.values()].map(({ key, protocol, instances }) => ({
      key,
      protocol,
      port: instances[0]?.ports[0] ?? 0,
      hosts: instances
        .filter(({ health, weight }) => health === "passing" && weight > 0)
        .flatMap(({ agent }) => names.get(agent) ?? []),
    })),
  };
}
