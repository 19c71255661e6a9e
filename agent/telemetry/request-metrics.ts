/**
 * The golden signals of each service, derived from decision records: traffic, errors, latency,
 * retries and bytes. External hosts and unknown services share one label value each, so that
 * clients cannot create arbitrary series.
 */

import { GRPC_EVIDENCE } from "../../core/grpc-codes.ts";
import type { DecisionRecord } from "../../core/record.ts";
import type { Recorded } from "../../core/records.ts";
import type { LocalInstance } from "../../core/view.ts";
import { createGrpcMetrics } from "./grpc-metrics.ts";
import type { Counter, Histogram, MetricsRegistry } from "./metrics.ts";
import { SERIES_PER_FAMILY_MAX } from "./metrics.ts";

/**
 * Seconds; the buckets recommended by OpenTelemetry for HTTP, plus two smaller ones for local
 * calls.
 */
const DURATION_BOUNDS = [
  0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10,
];
/** Seconds; a TCP connection may live for hours. */
const CONNECTION_BOUNDS = [0.01, 0.1, 1, 10, 60, 600, 3_600, 86_400];

export const DURATION_NAME = "grapevine_request_duration_seconds";

export interface RequestMetrics {
  /** Counts a completed request. */
  onRecord(record: DecisionRecord): void;
}

export function createRequestMetrics(registry: MetricsRegistry): RequestMetrics {
  const families = defineFamilies(registry);
  const { requests, duration, head, connections, attempts, retries, refused, sent, received } =
    families;
  const countGrpcCall = createGrpcMetrics(registry);
  /** Cached per kind and service; cleared when full. */
  const caches = { http: new Map<string, Handles>(), tcp: new Map<string, Handles>() };
  const handlesOf = (service: string, kind: DecisionRecord["kind"]): Handles => {
    const bound = kind === "tcp" ? caches.tcp : caches.http;
    const known = bound.get(service);
    if (known !== undefined) return known;
    if (bound.size >= SERIES_PER_FAMILY_MAX) bound.clear();
    const handles: Handles = {
      duration: (kind === "tcp" ? connections : duration).with(service),
      head: kind === "tcp" ? undefined : head.with(service),
      retries: retries.with(service),
      sent: sent.with(service),
      received: received.with(service),
      answered: attempts.with(service, "answered"),
      byClass: [],
    };
    bound.set(service, handles);
    return handles;
  };
  return {
    onRecord(record) {
      const service = serviceLabel(record);
      const { kind, status, outcome, error, headMs } = record;
      const handles = handlesOf(service, kind);
      if (outcome === "answered" && error === null) {
        const hundred = Math.floor(status / 100);
        handles.byClass[hundred] ??= requests.with(service, codeClass(status), outcome, "");
        handles.byClass[hundred].increment();
      } else requests.with(service, codeClass(status), outcome, error ?? "").increment();
      if (record.grpcStatus !== null) countGrpcCall(service, record, record.grpcStatus);
      handles.duration.observe(record.durationMs / 1_000);
      if (headMs !== null) handles.head?.observe(headMs / 1_000);
      for (const attempt of record.attempts) {
        if (attempt.outcome === "answered") handles.answered.increment();
        else attempts.with(service, attempt.outcome).increment();
      }
      if (record.notRetried !== null && record.retryTokens < 1) {
        refused.with(service).increment();
      }
      handles.retries.increment(Math.max(0, record.attempts.length - 1));
      handles.sent.increment(record.requestBytes);
      handles.received.increment(record.responseBytes);
    },
  };
}

interface Handles {
  readonly duration: Histogram;
  /** Undefined for TCP. */
  readonly head: Histogram | undefined;
  readonly retries: Counter;
  readonly sent: Counter;
  readonly received: Counter;
  /** Precomputed for the common case: answered attempts, and requests by status class. */
  readonly answered: Counter;
  readonly byClass: Counter[];
}

function defineFamilies(registry: MetricsRegistry) {
  const requests = registry.counter(
    "grapevine_requests_total",
    "Completed requests, by service, status class, outcome and error code.",
    "service",
    "code_class",
    "outcome",
    "error",
  );
  const duration = registry.histogram(
    DURATION_NAME,
    "Time from the first byte of an HTTP request to the last byte of its response.",
    DURATION_BOUNDS,
    "service",
  );
  const head = registry.histogram(
    "grapevine_response_head_seconds",
    "Time from the first byte of an HTTP request to its response headers.",
    DURATION_BOUNDS,
    "service",
  );
  const connections = registry.histogram(
    "grapevine_tcp_duration_seconds",
    "Duration of TCP streams through the mesh.",
    CONNECTION_BOUNDS,
    "service",
  );
  const attempts = registry.counter(
    "grapevine_attempts_total",
    "Attempts to reach an instance, by service and outcome.",
    "service",
    "outcome",
  );
  const retries = registry.counter(
    "grapevine_retries_total",
    "Retries: attempts after the first one of a request.",
    "service",
  );
  const refused = registry.counter(
    "grapevine_retries_refused_total",
    "Failed requests that were not retried, because the retry budget of their service was spent.",
    "service",
  );
  const sent = registry.counter(
    "grapevine_request_bytes_total",
    "Bytes of request bodies.",
    "service",
  );
  const received = registry.counter(
    "grapevine_response_bytes_total",
    "Bytes of response bodies.",
    "service",
  );
  return { requests, duration, head, connections, attempts, retries, refused, sent, received };
}

/** The label for the service of a record; bounded regardless of client input. */
export function serviceLabel(record: DecisionRecord): string {
  if (record.destination === "outside") return "outside";
  return record.error === "unknown_service" ? "unknown" : record.service;
}

/**
 * Counts requests by the service that sent them. No metric has both callers and instances as labels: that
 * would create too many series for Prometheus.
 */
export function createCallMetrics(registry: MetricsRegistry): (recorded: Recorded) => void {
  const calls = registry.counter(
    "grapevine_calls_total",
    'Completed requests, by calling service ("clients": no service of this host) and status class.',
    "source",
    "service",
    "code_class",
  );
  const grpcFailures = registry.counter(
    "grapevine_grpc_failures_total",
    "gRPC calls whose status blames the server, except those that are counted as 5xx.",
    "source",
    "service",
  );
  /** By source and service; each level is cleared when full. */
  const bound = new Map<string, Map<string, CallHandles>>();
  return ({ from, record }) => {
    const service = serviceLabel(record);
    let ofSource = bound.get(from);
    if (ofSource === undefined || ofSource.size >= SERIES_PER_FAMILY_MAX) {
      if (bound.size >= SERIES_PER_FAMILY_MAX) bound.clear();
      ofSource = new Map();
      bound.set(from, ofSource);
    }
    let handles = ofSource.get(service);
    if (handles === undefined) {
      handles = { byClass: [], grpcFailures: undefined };
      ofSource.set(service, handles);
    }
    const { status, grpcStatus } = record;
    const hundred = Math.floor(status / 100);
    handles.byClass[hundred] ??= calls.with(from, service, codeClass(status));
    handles.byClass[hundred].increment();
    if (grpcStatus === null) return;
    // The series begins at 0 with the first call, so that a rate includes the first failure.
    handles.grpcFailures ??= grpcFailures.with(from, service);
    handles.grpcFailures.increment(status < 500 && GRPC_EVIDENCE.has(grpcStatus) ? 1 : 0);
  };
}

interface CallHandles {
  readonly byClass: Counter[];
  /** Undefined until the first gRPC call. */
  grpcFailures: Counter | undefined;
}

/**
 * How long the instances of this host take, for all callers. Compared with the callers' latency, this
 * distinguishes a slow instance from a slow network.
 */
export function createServedMetrics(
  registry: MetricsRegistry,
): (instance: LocalInstance, ms: number) => void {
  const served = registry.histogram(
    "grapevine_served_duration_seconds",
    "Time that requests and connections spend at an instance of this host.",
    DURATION_BOUNDS,
    "service",
    // "instance" is what Prometheus calls the agent.
    "service_instance",
  );
  // A registration that changes is another object; what is forgotten here is not lost.
  const bound = new WeakMap<LocalInstance, Histogram>();
  return (instance, ms) => {
    let handle = bound.get(instance);
    if (handle === undefined) {
      handle = served.with(instance.service, instance.id);
      bound.set(instance, handle);
    }
    handle.observe(ms / 1_000);
  };
}

/** "1xx" to "5xx"; "none" if the application received no status. */
function codeClass(status: number): string {
  return status >= 100 && status < 600 ? `${Math.floor(status / 100)}xx` : "none";
}
