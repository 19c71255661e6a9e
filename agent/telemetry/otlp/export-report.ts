/** Counts and logs what becomes of the items of one signal. */
import type { Clock, Timer } from "../../../core/seams.ts";
import type { Millis } from "../../../core/types.ts";
import type { Signal } from "../../config/otlp-endpoint.ts";
import type { Counter, MetricsRegistry } from "../metrics.ts";
import type { Answer } from "./collector.ts";

/** Losses are summed up: briefly before the first line about them, and longer between lines. */
const FIRST_LINE_MS = 1_000;
const NEXT_LINE_MS = 30_000;
/** A collector chooses its messages; further ones count under the first. */
const REASONS_MAX = 4;

const ITEMS: Readonly<Record<Signal, { name: string; sent: string; dropped: string }>> = {
  traces: {
    name: "spans",
    sent: "grapevine_spans_exported_total",
    dropped: "grapevine_spans_lost_total",
  },
  metrics: {
    name: "metric points",
    sent: "grapevine_metric_points_exported_total",
    dropped: "grapevine_metric_points_dropped_total",
  },
  logs: {
    name: "log records",
    sent: "grapevine_log_records_exported_total",
    dropped: "grapevine_log_records_dropped_total",
  },
};

export interface ExportReportOptions {
  readonly signal: Signal;
  readonly url: string;
  readonly clock: Clock;
  readonly registry: MetricsRegistry;
  readonly write: (level: "info" | "warn", line: string) => void;
}

export class ExportReport {
  readonly #options: ExportReportOptions;
  readonly #sent: Counter;
  readonly #dropped: Counter;
  /** Since the last line, by reason. */
  readonly #lost = new Map<string, number>();
  #timer: Timer | undefined;
  #quietUntil = 0;
  #outcome: Answer["outcome"] = "taken";
  #remark = "";

  constructor(options: ExportReportOptions) {
    const { registry, signal } = options;
    const { name, sent, dropped } = ITEMS[signal];
    this.#options = options;
    this.#sent = registry.counter(sent, `The ${name} that the collector has accepted.`).with();
    this.#dropped = registry
      .counter(dropped, `The ${name} that were lost on their way to the collector.`)
      .with();
  }

  onAnswer({ outcome, why, rejected = 0 }: Answer): void {
    const { signal, url, write } = this.#options;
    const hasChanged = outcome !== this.#outcome;
    this.#outcome = outcome;
    if (outcome !== "taken") {
      const what = outcome === "refused" ? "it rejected the data: " : "";
      const line = `cannot send ${signal} to ${withoutSecrets(url)}: ${what}${why}`;
      if (hasChanged) write("warn", `${line}; check the OTEL_EXPORTER_OTLP_* variables`);
      return;
    }
    if (hasChanged) write("info", `the collector accepts ${signal} again`);
    if (rejected > 0 || why === "" || why === this.#remark) return;
    this.#remark = why;
    write("warn", `the collector accepts ${signal} with a warning: ${why}`);
  }

  onDelivered(count: number): void {
    this.#sent.increment(count);
  }

  onLost(count: number, why: string): void {
    const { clock } = this.#options;
    this.#dropped.increment(count);
    const [first = why] = this.#lost.keys();
    const reason = this.#lost.has(why) || this.#lost.size < REASONS_MAX ? why : first;
    this.#lost.set(reason, (this.#lost.get(reason) ?? 0) + count);
    const when = Math.max(clock.now() + FIRST_LINE_MS, this.#quietUntil) as Millis;
    this.#timer ??= clock.at(when, () => this.flush());
  }

  /** Logs the losses that no line has mentioned yet. */
  flush(): void {
    const { signal, clock, write } = this.#options;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#quietUntil = clock.now() + NEXT_LINE_MS;
    const lost = [...this.#lost];
    this.#lost.clear();
    for (const [why, count] of lost)
      write("warn", `dropped ${count} ${ITEMS[signal].name}: ${why}`);
  }
}

function withoutSecrets(url: string): string {
  const { origin, pathname } = new URL(url);
  return origin + pathname;
}
