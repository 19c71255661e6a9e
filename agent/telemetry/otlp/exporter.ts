/** Sends traces, metrics and logs to an OpenTelemetry collector. */
import type { Recorded } from "../../../core/records.ts";
import type { Clock, Timer } from "../../../core/seams.ts";
import type { Millis } from "../../../core/types.ts";
import type { BatchedExport, Batching, MetricExport, OtlpSettings } from "../../config/otlp.ts";
import type { OtlpEndpoint, Signal } from "../../config/otlp-endpoint.ts";
import type { Log, LogThreshold } from "../log.ts";
import type { MetricsRegistry } from "../metrics.ts";
import { ExportReport } from "./export-report.ts";
import { GrpcCollector } from "./grpc.ts";
import { HttpCollector } from "./http.ts";
import { logsOf } from "./logs.ts";
import { MetricPoints, metricsOf, type Point } from "./metrics.ts";
import { Resources } from "./resources.ts";
import { Sender, type SenderListener } from "./sender.ts";
import { isSampled, type SpanSource, spanSourcesOf, tracesOf } from "./spans.ts";

export interface ExporterOptions {
  readonly settings: OtlpSettings;
  readonly agent: string;
  readonly clock: Clock;
  readonly log: Log;
  readonly logLevel: LogThreshold;
  readonly registry: MetricsRegistry;
}

/** With batches of 512, enough for 40,000 spans a second if the collector answers within 200 ms. */
const CALLS_MAX = 16;
/**
 * A batch stays far below the 4 MB that gRPC servers accept. Prometheus refuses points that arrive out of
 * order, so one call runs at a time.
 */
const METRIC_BATCHING = { delayMs: 0, queueMax: 1_000_000, batchMax: 4_096, callsMax: 1 };
const FIRST_METRICS_MS = 1_000;

export class Exporter {
  readonly #options: ExporterOptions;
  readonly #resources: Resources;
  readonly #spans: Sender<SpanSource> | undefined;
  readonly #closers: (() => Promise<void>)[] = [];
  #timer: Timer | undefined;
  #collect = () => {};
  #unsubscribe = () => {};
  /** Lines about the export of logs are not exported: each failure would cause the next. */
  #isReportingOnLogs = false;

  constructor(options: ExporterOptions) {
    const { traces, metrics, logs, resource } = options.settings;
    this.#options = options;
    this.#resources = new Resources(options.agent, resource);
    const dropped = options.registry
      .counter(
        "grapevine_spans_dropped_total",
        "Requests whose own span was lost on its way to the collector.",
      )
      .with();
    if (traces !== undefined) {
      const batching = { ...traces.batching, callsMax: CALLS_MAX };
      this.#spans = this.#sender(
        "traces",
        traces,
        batching,
        (sources) => tracesOf(sources, this.#resources, traces),
        (lost) => dropped.increment(lost.filter(({ attempt }) => attempt === undefined).length),
      );
    }
    if (logs !== undefined) this.#sendLogs(logs);
    if (metrics !== undefined) this.#sendMetrics(metrics);
  }

  /** Gives whether the request is exported only because something went wrong. */
  onRecord(recorded: Recorded): boolean {
    const { record, isNotable } = recorded;
    if (this.#spans === undefined || record.traceparent === null) return false;
    const isMeant = isSampled(record);
    if (isNotable || isMeant) this.#export(recorded);
    return isNotable && !isMeant;
  }

  /** Exports a request of a trace that is not sampled. */
  add(recorded: Recorded): void {
    const { record } = recorded;
    if (record.traceparent !== null && !isSampled(record)) this.#export(recorded);
  }

  /** Sends the last values of the metrics, and what else is waiting. */
  async close(): Promise<void> {
    this.#timer?.cancel();
    this.#unsubscribe();
    this.#collect();
    await Promise.all(this.#closers.map((close) => close()));
  }

  #export(recorded: Recorded): void {
    for (const source of spanSourcesOf(recorded)) this.#spans?.add(source);
  }

  #sendLogs(logs: BatchedExport): void {
    const { log, logLevel } = this.#options;
    const batching = { ...logs.batching, callsMax: CALLS_MAX };
    const sender = this.#sender<string>("logs", logs, batching, (lines) =>
      logsOf(lines, this.#resources.own, logs.limits),
    );
    this.#unsubscribe = log.subscribe(logLevel, (line) => {
      if (!this.#isReportingOnLogs) sender.add(line);
    });
  }

  #sendMetrics(metrics: MetricExport): void {
    const { registry, clock } = this.#options;
    const points = new MetricPoints(performance.timeOrigin);
    const sender = this.#sender<Point>("metrics", metrics, METRIC_BATCHING, (batch) =>
      metricsOf(batch, this.#resources.own),
    );
    // A collector that was unavailable gets only the newest values, because they are cumulative.
    this.#collect = () => sender.replace(points.next(registry.snapshot(), clock.wall()));
    const collectAfter = (delayMs: number) => {
      this.#timer = clock.at((clock.now() + delayMs) as Millis, () => {
        this.#collect();
        collectAfter(metrics.intervalMs);
      });
    };
    // The first values wait until the rest of the agent exists.
    collectAfter(Math.min(metrics.intervalMs, FIRST_METRICS_MS));
  }

  #sender<Item>(
    signal: Signal,
    endpoint: OtlpEndpoint,
    batching: Batching & { readonly callsMax: number },
    encode: (items: readonly Item[]) => object,
    onLost?: (items: readonly Item[]) => void,
  ): Sender<Item> {
    const { clock, log, registry } = this.#options;
    const write = (level: "info" | "warn", line: string) => {
      this.#isReportingOnLogs = signal === "logs";
      log.component("telemetry")[level](line);
      this.#isReportingOnLogs = false;
    };
    const report = new ExportReport({ signal, url: endpoint.url, clock, registry, write });
    const listener: SenderListener<Item> = {
      onAnswer: (answer) => report.onAnswer(answer),
      onDelivered: (count) => report.onDelivered(count),
      onLost(items, why) {
        report.onLost(items.length, why);
        onLost?.(items);
      },
    };
    const collector = new (endpoint.protocol === "grpc" ? GrpcCollector : HttpCollector)(endpoint);
    const sender = new Sender<Item>({ ...batching, collector, signal, clock, encode, listener });
    this.#closers.push(() => sender.close().then(() => report.flush()));
    return sender;
  }
}
