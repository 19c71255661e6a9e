/**
 * Ten minutes of this agent's own traffic, in buckets of two seconds. A flow is a calling service, a
 * called one and an instance. A request with one attempt is counted at its instance; any other request
 * has a row of its own, without an instance, in addition to those of its attempts. Flows are further
 * divided by their details; agents that do not know these add the parts up.
 */
import { DEADLINE_EXCEEDED, RESOURCE_EXHAUSTED } from "../core/grpc-codes.ts";
import {
  actorMethodOf,
  grpcMethodOf,
  hasFailed,
  hasInstanceFailed,
  isRejected,
  statusText,
} from "../core/outcome.ts";
import {
  type AttemptRecord,
  type DecisionRecord,
  HTTP_CALL_LISTENER,
  PULL_LISTENER,
} from "../core/record.ts";
import { BucketWriter, COUNTER, COUNTERS, ROW_WIDTH } from "./bucket.ts";
import { placeOf } from "./sketch.ts";

export const BUCKET_MS = 2_000;
export const BUCKETS = 300;
/** Further flows are counted together. */
const FLOWS_MAX = 2_048;
/** Instances come and go. Beyond this, new ones are counted with their service, whose figures stay right. */
const INSTANCE_FLOWS_MAX = (3 * FLOWS_MAX) / 4;
/** Unknown names and methods may take half of them: any program can make up new ones. */
const UNKNOWN_FLOWS_MAX = FLOWS_MAX / 2;

/** The caller of requests whose program is not known as an instance. */
export const CLIENTS = "clients";
/** Before the host name of a destination outside the mesh; no service key contains a colon. */
export const OUTSIDE = "outside:";
/** Caller and destination of flows for which there is no room. */
export const OTHER = "other";

/** A client that gives up earlier says nothing about the instance. */
const PATIENCE_MS = 1_000;
const NO_ATTEMPTS: readonly AttemptRecord[] = [];
const NOT_REACHED: ReadonlySet<string> = new Set(["unreachable", "link_reset"]);

/** The ending of a request whose caller gave up waiting. */
const TIMED_OUT = "a timeout of the caller";

/** Each is "" where it does not apply. */
type FlowDetails = Readonly<typeof PLAIN>;

const PLAIN = {
  /** The service that the caller addressed, and the rule of its route, if a route chose the destination. */
  parent: "",
  rule: "",
  /** Of calls of gRPC services and actors; under a DataPolicy, also a method with its path template. */
  method: "",
  /** Of requests that did not succeed: "503", "gRPC INTERNAL", or an error of the mesh. */
  ending: "",
};

export interface FlowName extends FlowDetails {
  readonly from: string;
  /** "namespace/name", or OUTSIDE and a host name. */
  readonly to: string;
  /** "" for requests without, or with several attempts, and outside the mesh. */
  readonly instance: string;
  readonly agent: string;
}

export interface NumberedFlow extends FlowName {
  /** Grows with each new flow, and is never used again. */
  readonly id: number;
}

interface Flow extends NumberedFlow {
  readonly row: Uint32Array;
  /** The bucket in which it was last used. */
  usedIn: number;
}

export type ClosedBucket = readonly [bucket: number, rows: Uint8Array];

export class History {
  /** By caller, destination, and instance with details. */
  readonly #flows = new Map<string, Map<string, Map<string, Flow>>>();
  readonly #closed = new Map<number, Uint8Array>();
  readonly #writer = new BucketWriter();
  #touched: Flow[] = [];
  #count = 0;
  #lastId = 0;
  /** The bucket that is being filled; 0 before the first. */
  #bucket = 0;
  /** When idle flows are dropped next. */
  #sweepAt = 0;

  /** The first bucket that is not closed. */
  get open(): number {
    return this.#bucket;
  }

  onRecord(record: DecisionRecord, from: string): void {
    // The request of such a call has a record of its own.
    if (record.listener === HTTP_CALL_LISTENER) return;
    const to = record.destination === "mesh" ? servingService(record) : OUTSIDE + record.service;
    // Only a sample of actor calls has records, so their attempts would misrepresent the hosts.
    const attempts = record.kind === "actor" ? NO_ATTEMPTS : record.attempts;
    const details = detailsOf(record);
    const [only] = attempts;
    if (attempts.length === 1 && only !== undefined) {
      const flow = this.#flowOf(from, to, only.instance, only.agentName, details, false);
      countAttempt(flow.row, only, record);
      countRequest(flow.row, record);
      return;
    }
    const isUnknown = record.error === "unknown_service" || record.error === "not_hosted";
    const flow = this.#flowOf(from, to, "", "", details, isUnknown);
    countRequest(flow.row, record);
    if (record.listener !== PULL_LISTENER)
      countLatency(flow.row, record.headMs ?? record.durationMs);
    for (const attempt of attempts) {
      const { row } = this.#flowOf(from, to, attempt.instance, attempt.agentName, PLAIN, false);
      countAttempt(row, attempt, record);
    }
  }

  /** Counts successful actor calls that have no record. */
  onUnrecorded(to: string, method: string, calls: number): void {
    const { row } = this.#flowOf(CLIENTS, to, "", "", { ...PLAIN, method }, false);
    row[COUNTER.requests] = (row[COUNTER.requests] as number) + calls;
  }

  /** Closes the bucket once its time has passed. */
  advance(wallMs: number): void {
    const bucket = Math.floor(wallMs / BUCKET_MS);
    if (bucket === this.#bucket) return;
    if (bucket < this.#bucket) this.#restart();
    this.#close();
    this.#bucket = bucket;
    for (const kept of this.#closed.keys()) {
      if (kept >= bucket - BUCKETS) break;
      this.#closed.delete(kept);
    }
    if (bucket < this.#sweepAt) return;
    this.#sweepAt = bucket + BUCKETS;
    this.#dropIdle();
  }

  /** Closed buckets that are not empty, the newest first. */
  *closedBefore(bucket: number): Iterable<ClosedBucket> {
    for (let at = Math.min(bucket, this.#bucket) - 1; at >= this.#bucket - BUCKETS; at -= 1) {
      const rows = this.#closed.get(at);
      if (rows !== undefined) yield [at, rows];
    }
  }

  /** The flows with a greater number than `id`. */
  flowsAfter(id: number): NumberedFlow[] {
    const found: NumberedFlow[] = [];
    for (const byDestination of this.#flows.values()) {
      for (const byInstance of byDestination.values()) {
        for (const flow of byInstance.values()) {
          if (flow.id <= id) continue;
          const { row, usedIn, ...name } = flow;
          found.push(name);
        }
      }
    }
    return found.sort((one, other) => one.id - other.id);
  }

  /** The clock was set back: what is kept would lie in the future. */
  #restart(): void {
    this.#closed.clear();
    this.#flows.clear();
    this.#touched = [];
    this.#count = 0;
    this.#sweepAt = 0;
  }

  #close(): void {
    if (this.#touched.length === 0) return;
    for (const { id, row } of this.#touched) {
      this.#writer.add(id, row);
      row.fill(0);
    }
    this.#touched = [];
    this.#closed.set(this.#bucket, this.#writer.finish());
  }

  #flowOf(
    from: string,
    to: string,
    instance: string,
    agent: string,
    details: FlowDetails,
    isUnknown: boolean,
  ): Flow {
    const { parent, rule, method, ending } = details;
    const key = details === PLAIN ? instance : `${instance} ${parent} ${rule} ${method} ${ending}`;
    let flow = this.#flows.get(from)?.get(to)?.get(key);
    // An instance that another agent has taken over is another flow.
    if (flow === undefined || flow.agent !== agent) {
      const isCrowded = flow === undefined && this.#count >= UNKNOWN_FLOWS_MAX;
      if (isCrowded && (method !== "" || ending !== "")) {
        const coarse = parent === "" ? PLAIN : { ...PLAIN, parent, rule };
        return this.#flowOf(from, to, instance, agent, coarse, isUnknown);
      }
      if (isCrowded && instance !== "" && this.#count >= INSTANCE_FLOWS_MAX) {
        return this.#flowOf(from, to, "", "", details, isUnknown);
      }
      if (isCrowded && (isUnknown || this.#count >= FLOWS_MAX) && from !== OTHER) {
        return this.#flowOf(OTHER, OTHER, "", "", PLAIN, false);
      }
      flow = this.#addFlow(key, { from, to, instance, agent, parent, rule, method, ending });
    }
    if (flow.usedIn !== this.#bucket) {
      flow.usedIn = this.#bucket;
      this.#touched.push(flow);
    }
    return flow;
  }

  #addFlow(key: string, name: FlowName): Flow {
    const { from, to } = name;
    const byDestination = this.#flows.get(from) ?? new Map<string, Map<string, Flow>>();
    const byInstance = byDestination.get(to) ?? new Map<string, Flow>();
    this.#flows.set(from, byDestination.set(to, byInstance));
    if (!byInstance.has(key)) this.#count += 1;
    this.#lastId += 1;
    const row = new Uint32Array(ROW_WIDTH);
    const flow = { id: this.#lastId, ...name, row, usedIn: -1 };
    byInstance.set(key, flow);
    return flow;
  }

  /** Flows that no kept bucket mentions. */
  #dropIdle(): void {
    for (const [from, byDestination] of this.#flows) {
      for (const [to, byInstance] of byDestination) {
        for (const [instance, { usedIn }] of byInstance) {
          if (usedIn >= this.#bucket - BUCKETS) continue;
          byInstance.delete(instance);
          this.#count -= 1;
        }
        if (byInstance.size === 0) byDestination.delete(to);
      }
      if (byDestination.size === 0) this.#flows.delete(from);
    }
  }
}

/** The service that got the request: a route may have chosen another than the caller named. */
export function servingService({ service, route }: DecisionRecord): string {
  return route?.backend ?? service;
}

function isPlainSuccess({ outcome, status, grpcStatus }: DecisionRecord): boolean {
  return outcome === "answered" && status < 400 && (grpcStatus ?? 0) === 0;
}

function detailsOf(record: DecisionRecord): FlowDetails {
  const { route, service, grpcStatus } = record;
  const isCall = record.kind === "actor" || record.attempts[0]?.reason === "actor";
  const hasDetails = route !== null || grpcStatus !== null || record.dataPolicy !== null || isCall;
  if (!hasDetails && isPlainSuccess(record)) return PLAIN;
  const isRouted = route !== null && route.backend !== null;
  return {
    parent: isRouted ? service : "",
    rule: isRouted ? (route.rule ?? "") : "",
    method: isCall ? actorMethodOf(record) : grpcMethodOf(record) || endpointOf(record),
    ending: endingOf(record),
  };
}

/** Such as "GET /users/{id}". Without templates, paths are too many to be counted. */
function endpointOf(record: DecisionRecord): string {
  return record.dataPolicy === null || record.kind !== "http"
    ? ""
    : `${record.method} ${record.path}`;
}

function endingOf(record: DecisionRecord): string {
  if (!hasFailed(record) && !isRejected(record)) return "";
  return record.outcome === "canceled" ? TIMED_OUT : (record.error ?? statusText(record));
}

function countRequest(row: Uint32Array, record: DecisionRecord): void {
  increment(row, COUNTER.requests);
  if (isPlainSuccess(record)) return;
  const { status, grpcStatus, error } = record;
  if (isRejected(record)) increment(row, COUNTER.rejected);
  if (!hasFailed(record)) return;
  increment(row, COUNTER.errors);
  if (error !== null && status === 403) increment(row, COUNTER.refused);
  if (error === "overloaded" || status === 429 || grpcStatus === RESOURCE_EXHAUSTED) {
    increment(row, COUNTER.limited);
  }
  if (record.notRetried !== null && record.retryTokens < 1) increment(row, COUNTER.unretried);
}

function countAttempt(row: Uint32Array, attempt: AttemptRecord, record: DecisionRecord): void {
  const { outcome, grpcStatus, error, startMs, headMs, endMs } = attempt;
  const waitedMs = (headMs ?? endMs ?? record.durationMs) - startMs;
  countLatency(row, waitedMs);
  // If only the attempt was canceled, another one was faster: that shows in the latency.
  const isGivenUp = outcome === "canceled" && record.outcome === "canceled";
  const isLate =
    record.grpcStatus === DEADLINE_EXCEEDED || (headMs === null && waitedMs >= PATIENCE_MS);
  // Like 429, RESOURCE_EXHAUSTED reports a limit.
  const isFailure = hasInstanceFailed(attempt) && grpcStatus !== RESOURCE_EXHAUSTED;
  if (isFailure || (isGivenUp && isLate)) increment(row, COUNTER.failures);
  if (error !== null && NOT_REACHED.has(error)) increment(row, COUNTER.unreached);
}

function countLatency(row: Uint32Array, ms: number): void {
  increment(row, COUNTERS + placeOf(ms));
}

function increment(row: Uint32Array, at: number): void {
  row[at] = (row[at] as number) + 1;
}
