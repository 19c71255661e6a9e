/** The series of one metric: how many there may be, and when those of departed subjects are dropped. */
import { assert } from "../../core/assert.ts";

/** Series per family; Prometheus itself slows down beyond a few thousand. */
export const SERIES_PER_FAMILY_MAX = 2_000;
/** Series of departed subjects that a family keeps so that their last values are scraped. */
export const DEPARTED_SERIES_MAX = 100;
/** The label value of the overflow series; no service can have this name. */
export const OVERFLOW_LABEL = "_overflow";

/** How long a series outlives its last change. A caller that runs now and then keeps its series. */
const KEPT_MS = { departed: 5 * 60_000, unknown: 60 * 60_000 } as const;
const METRIC_NAME = /^[a-z][a-z0-9_]*$/;

export type MetricType = "counter" | "gauge" | "histogram";
export type Labels = Readonly<Record<string, string>>;

/** "unknown": the mesh does not list such subjects, so only a long silence tells that one is gone. */
export type Presence = "present" | "departed" | "unknown";

export interface Departures {
  /** Milliseconds on a monotonic clock. */
  now(): number;
  /** Whether what the labels of a series name is still in the mesh. */
  presenceOf(labels: Labels): Presence;
}

export interface FamilyOptions {
  readonly type: MetricType;
  readonly name: string;
  readonly help: string;
  readonly labelNames: readonly string[];
  /** Numbers in each series. */
  readonly width: number;
  readonly seriesMax: number;
  readonly departures: () => Departures | undefined;
}

interface Series {
  readonly values: Float64Array;
  readonly named: Labels;
  /** In the text format. */
  readonly labels: string;
  /** While its subject is absent: the sum of its values, and since when that has not changed. */
  idle: { readonly total: number; readonly since: number } | undefined;
}

export class Family {
  readonly name: string;
  readonly help: string;
  readonly type: MetricType;
  readonly labelNames: readonly string[];
  /** Increases whenever series are dropped. */
  generation = 0;
  readonly #options: FamilyOptions;
  readonly #series = new Map<string, Series>();
  #addedSinceSweep = 0;

  constructor(options: FamilyOptions) {
    const { type, name, help, labelNames } = options;
    assert(METRIC_NAME.test(name), `"${name}" is not a metric name`);
    assert(
      labelNames.every((label) => METRIC_NAME.test(label)),
      `${name} has an invalid label name`,
    );
    this.type = type;
    this.name = name;
    this.help = help;
    this.labelNames = labelNames;
    this.#options = options;
  }

  /** The numbers of the series with these label values; valid until `generation` changes. */
  valuesOf(labelValues: readonly string[]): Float64Array {
    const { labelNames, width, seriesMax } = this.#options;
    assert(labelValues.length === labelNames.length, `${this.name} has other labels`);
    const key = labelValues.join("\u0000");
    const known = this.#series.get(key);
    if (known !== undefined) return known.values;
    // Scrapes may be rare or absent, and departed series must not crowd out new ones meanwhile.
    if (this.#addedSinceSweep >= DEPARTED_SERIES_MAX) this.sweep();
    if (this.#series.size >= seriesMax && labelValues.some((value) => value !== OVERFLOW_LABEL)) {
      return this.valuesOf(labelNames.map(() => OVERFLOW_LABEL));
    }
    const values = new Float64Array(width);
    const named = Object.fromEntries(labelNames.map((name, at) => [name, labelValues[at] ?? ""]));
    const labels = formatLabels(labelNames, labelValues);
    this.#series.set(key, { values, named, labels, idle: undefined });
    this.#addedSinceSweep += 1;
    return values;
  }

  /** Drops series whose subject is gone and whose values have not changed since an earlier sweep. */
  sweep(): void {
    this.#addedSinceSweep = 0;
    const departures = this.#options.departures();
    // Gauges are rebuilt at each scrape.
    if (departures === undefined || this.type === "gauge") return;
    const now = departures.now();
    const departed: { readonly key: string; readonly since: number }[] = [];
    for (const [key, series] of this.#series) {
      const presence = departures.presenceOf(series.named);
      if (presence === "present") {
        series.idle = undefined;
        continue;
      }
      const total = series.values.reduce((sum, value) => sum + value, 0);
      if (series.idle?.total !== total) series.idle = { total, since: now };
      else if (now - series.idle.since >= KEPT_MS[presence]) this.#drop(key);
      else if (presence === "departed") departed.push({ key, since: series.idle.since });
    }
    departed.sort((one, other) => one.since - other.since);
    for (const { key } of departed.slice(0, -DEPARTED_SERIES_MAX)) this.#drop(key);
  }

  clear(): void {
    this.#series.clear();
    this.generation += 1;
  }

  snapshot(): { readonly labels: Labels; readonly values: readonly number[] }[] {
    return [...this.#series.values()].map(({ named, values }) => ({
      labels: named,
      values: [...values],
    }));
  }

  series(): Iterable<Pick<Series, "values" | "labels">> {
    return this.#series.values();
  }

  #drop(key: string): void {
    this.#series.delete(key);
    this.generation += 1;
  }
}

export function formatLabels(names: readonly string[], values: readonly string[]): string {
  return names.map((name, at) => `${name}="${escapeLabel(values[at] ?? "")}"`).join(",");
}

/** Lone surrogates are invalid in UTF-8 and would make the whole scrape fail. */
function escapeLabel(text: string): string {
  return text
    .toWellFormed()
    .replace(/[\\"\n]/g, (found) => (found === "\n" ? "\\n" : `\\${found}`));
}
