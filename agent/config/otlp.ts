/**
 * What an agent exports and propagates, from OpenTelemetry's own variables. Each variable that begins with
 * OTEL_ has its effect or earns a warning.
 */
import type { Propagation } from "../../core/trace.ts";
import { OtelVariables } from "./otel-variables.ts";
import { type OtlpEndpoint, readEndpoint } from "./otlp-endpoint.ts";
import type { Environment } from "./paths.ts";
import { readSampler } from "./sampler.ts";

export interface Batching {
  /** How long a batch that is not full waits for more. */
  readonly delayMs: number;
  readonly queueMax: number;
  readonly batchMax: number;
}

export interface AttributeLimits {
  readonly countMax: number;
  readonly valueCharsMax: number;
}

/** For spans and log records. */
export interface BatchedExport extends OtlpEndpoint {
  readonly batching: Batching;
  readonly limits: AttributeLimits;
}

export interface TraceExport extends BatchedExport {
  /** HTTP methods that spans name; all others are "_OTHER". */
  readonly knownMethods: readonly string[];
  /** gRPC spans also have the attributes of the conventions up to version 1.37. */
  readonly hasOldRpcAttributes: boolean;
}

export interface MetricExport extends OtlpEndpoint {
  readonly intervalMs: number;
}

export interface OtlpSettings {
  /** Undefined: not sent. */
  readonly traces: TraceExport | undefined;
  readonly metrics: MetricExport | undefined;
  readonly logs: BatchedExport | undefined;
  /** Attributes that replace or extend the agent's own. */
  readonly resource: Readonly<Record<string, string>>;
}

export interface OtlpReading {
  /** Undefined if nothing is sent. */
  readonly settings: OtlpSettings | undefined;
  /** Of new traces, from 0 to 1. */
  readonly sampledShare: number;
  readonly propagation: Propagation;
  readonly warnings: readonly string[];
}

/** More than a second of the busiest agent's requests: an SDK's 2,048 would last a tenth of a second. */
const QUEUED_SPANS_MAX = 32_768;
const QUEUED_LOGS_MAX = 2_048;
const BATCH_MAX = 512;
const BATCH_DELAY_MS = 1_000;
const ATTRIBUTES_MAX = 128;
const METRIC_INTERVAL_MS = 60_000;
const METRIC_INTERVAL_MS_MIN = 100;
const METHODS = "CONNECT DELETE GET HEAD OPTIONS PATCH POST PUT QUERY TRACE".split(" ");
/** Why a variable that nothing has read has no effect; the first match counts. */
const REASONS: readonly (readonly [RegExp, string])[] = [
  [/_OTLP_(?:\w+_)?INSECURE$/, "it applies only to a gRPC endpoint without a scheme"],
  [/_OTLP_(?:\w+_)?(?:CERTIFICATE|CLIENT_KEY)$/, "it applies only to an https:// endpoint"],
  [/^OTEL_(?:SPAN_)?(?:EVENT|LINK)_/, "the agent's spans have no events or links"],
  [/^OTEL_LOG_LEVEL$/, "use --log-level"],
  [/^OTEL_(?:EXPERIMENTAL_)?CONFIG_FILE$/, "the agent reads only OpenTelemetry's variables"],
  [/^OTEL_EXPORTER_(?!OTLP_)/, "the agent exports only by OTLP"],
];

export function readOtlp(env: Environment): OtlpReading {
  const variables = new OtelVariables(env);
  const isDisabled = variables.boolean("OTEL_SDK_DISABLED");
  const settings = isDisabled ? undefined : readSettings(variables);
  const { share, isParentBased } = readSampler(variables);
  const propagators = readPropagators(variables);
  const propagation: Propagation = {
    isExporting: settings?.traces !== undefined,
    overridesParent: !isParentBased,
    addsB3Single: propagators.includes("b3"),
    addsB3Multi: propagators.includes("b3multi"),
  };
  // Whoever disables the export expects its settings to have no effect.
  for (const name of isDisabled ? [] : variables.unread) {
    variables.warn(name, `has no effect: ${reasonFor(name, settings)}`);
  }
  return { settings, sampledShare: share, propagation, warnings: variables.warnings };
}

function reasonFor(name: string, settings: OtlpSettings | undefined): string {
  if (settings === undefined) return "nothing is exported; see OTEL_EXPORTER_OTLP_ENDPOINT";
  const reason = REASONS.find(([pattern]) => pattern.test(name))?.[1];
  return reason ?? "the agent does not support it, or does not export its signal";
}

function readSettings(variables: OtelVariables): OtlpSettings | undefined {
  const traces = readTraces(variables);
  const metrics = readMetrics(variables);
  const logEndpoint = readEndpoint(variables, "logs");
  const logs =
    logEndpoint && readBatched(variables, logEndpoint, "BLRP", "LOGRECORD", QUEUED_LOGS_MAX);
  if (traces === undefined && metrics === undefined && logs === undefined) return undefined;
  const resource = Object.fromEntries(variables.pairs("OTEL_RESOURCE_ATTRIBUTES"));
  const name = variables.text("OTEL_SERVICE_NAME");
  if (name !== undefined) resource["service.name"] = name;
  return { traces, metrics, logs, resource };
}

function readTraces(variables: OtelVariables): TraceExport | undefined {
  const endpoint = readEndpoint(variables, "traces");
  if (endpoint === undefined) return undefined;
  const methods = variables.list("OTEL_INSTRUMENTATION_HTTP_KNOWN_METHODS");
  const optIns = variables.choices("OTEL_SEMCONV_STABILITY_OPT_IN", ["http", "rpc", "rpc/dup"]);
  return {
    ...readBatched(variables, endpoint, "BSP", "SPAN", QUEUED_SPANS_MAX),
    knownMethods: methods.length > 0 ? methods : METHODS,
    hasOldRpcAttributes: optIns.includes("rpc/dup") || !optIns.includes("rpc"),
  };
}

function readMetrics(variables: OtelVariables): MetricExport | undefined {
  const endpoint = readEndpoint(variables, "metrics");
  if (endpoint === undefined) return undefined;
  // Each of these has one value that describes what the agent does; any other earns a warning.
  variables.choice("OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE", ["cumulative"]);
  variables.choice("OTEL_EXPORTER_OTLP_METRICS_DEFAULT_HISTOGRAM_AGGREGATION", [
    "explicit_bucket_histogram",
  ]);
  variables.choice("OTEL_METRICS_EXEMPLAR_FILTER", ["always_off"]);
  const intervalMs = variables.integer("OTEL_METRIC_EXPORT_INTERVAL", METRIC_INTERVAL_MS_MIN);
  return {
    ...limitedBy(variables.timeoutMs("OTEL_METRIC_EXPORT_TIMEOUT"), endpoint),
    intervalMs: intervalMs ?? METRIC_INTERVAL_MS,
  };
}

function readBatched(
  variables: OtelVariables,
  endpoint: OtlpEndpoint,
  processor: "BSP" | "BLRP",
  item: "SPAN" | "LOGRECORD",
  defaultQueueMax: number,
): BatchedExport {
  const queueMax = variables.integer(`OTEL_${processor}_MAX_QUEUE_SIZE`, 1) ?? defaultQueueMax;
  const batchName = `OTEL_${processor}_MAX_EXPORT_BATCH_SIZE`;
  const batchMax = variables.integer(batchName, 1);
  if (batchMax !== undefined && batchMax > queueMax) {
    variables.warn(batchName, `${batchMax} is more than the queue holds; ${queueMax} is used`);
  }
  const limitOf = (what: string) =>
    variables.integer(variables.first(`OTEL_${item}_${what}_LIMIT`, `OTEL_${what}_LIMIT`));
  return {
    ...limitedBy(variables.timeoutMs(`OTEL_${processor}_EXPORT_TIMEOUT`), endpoint),
    batching: {
      delayMs: variables.integer(`OTEL_${processor}_SCHEDULE_DELAY`) ?? BATCH_DELAY_MS,
      queueMax,
      batchMax: Math.min(batchMax ?? BATCH_MAX, queueMax),
    },
    limits: {
      countMax: limitOf("ATTRIBUTE_COUNT") ?? ATTRIBUTES_MAX,
      valueCharsMax: limitOf("ATTRIBUTE_VALUE_LENGTH") ?? Number.POSITIVE_INFINITY,
    },
  };
}

/** A processor and its exporter each have a timeout for the same call. */
function limitedBy(timeoutMs: number | undefined, endpoint: OtlpEndpoint): OtlpEndpoint {
  return { ...endpoint, timeoutMs: Math.min(endpoint.timeoutMs, timeoutMs ?? endpoint.timeoutMs) };
}

function readPropagators(variables: OtelVariables): readonly string[] {
  const name = "OTEL_PROPAGATORS";
  const given = variables.choices(name, ["tracecontext", "baggage", "b3", "b3multi", "none"]);
  if (given.length > 0 && !given.includes("tracecontext")) {
    variables.warn(name, "requests get a traceparent all the same, because retries depend on it");
  }
  return given;
}
