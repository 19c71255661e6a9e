/**
 * The metrics registry, and the text formats of Prometheus and OpenMetrics. Handles are bound to their labels
 * once, so an update is a single addition in a typed array, cheap enough for the data path. Each family has a
 * bounded number of series; further ones are combined in an overflow series, so that sums stay correct and
 * memory stays bounded.
 */
import { assert } from "../../core/assert.ts";
import {
  type Departures,
  Family,
  formatLabels,
  type MetricType,
  OVERFLOW_LABEL,
  SERIES_PER_FAMILY_MAX,
} from "./metric-family.ts";

export { OVERFLOW_LABEL, SERIES_PER_FAMILY_MAX };

/** Finds its series again after the family has dropped some, so that callers may keep it for good. */
class SeriesHandle {
  readonly #family: Family;
  readonly #labelValues: readonly string[];
  #values: Float64Array;
  #generation: number;

  constructor(family: Family, labelValues: readonly string[]) {
    this.#family = family;
    this.#labelValues = labelValues;
    this.#values = family.valuesOf(labelValues);
    this.#generation = family.generation;
  }

  protected values(): Float64Array {
    if (this.#generation !== this.#family.generation) {
      this.#values = this.#family.valuesOf(this.#labelValues);
      this.#generation = this.#family.generation;
    }
    return this.#values;
  }
}

export class Counter extends SeriesHandle {
  increment(by = 1): void {
    const values = this.values();
    values[0] = (values[0] ?? 0) + by;
  }

  /** For totals counted elsewhere. */
  raiseTo(total: number): void {
    const values = this.values();
    values[0] = Math.max(values[0] ?? 0, total);
  }
}

class Gauge extends SeriesHandle {
  set(value: number): void {
    this.values()[0] = value;
  }
}

export class Histogram extends SeriesHandle {
  readonly #bounds: Float64Array;

  constructor(family: Family, labelValues: readonly string[], bounds: Float64Array) {
    super(family, labelValues);
    this.#bounds = bounds;
  }

  observe(value: number, times = 1): void {
    const bounds = this.#bounds;
    let bucket = 0;
    while (bucket < bounds.length && value > (bounds[bucket] as number)) bucket += 1;
    const values = this.values();
    const sum = bounds.length + 1;
    values[bucket] = (values[bucket] ?? 0) + times;
    values[sum] = (values[sum] ?? 0) + value * times;
  }
}

/** A request that a bucket of a histogram counts. */
export interface Exemplar {
  readonly metric: string;
  readonly labels: readonly string[];
  readonly value: number;
  readonly trace: string;
  /** Unix seconds. */
  readonly at: number;
}

/** Creates handles for label values, in the order of the label names. */
export interface Labelled<Handle> {
  with(...labelValues: string[]): Handle;
}

export interface LabelledGauge extends Labelled<Gauge> {
  /** Removes all series, for gauges that are rebuilt at each scrape. */
  clear(): void;
}

export interface MetricsRegistryOptions {
  /** Default SERIES_PER_FAMILY_MAX. */
  readonly seriesPerFamilyMax?: number;
}

/** All series of a metric as numbers. */
export interface FamilySnapshot {
  readonly name: string;
  readonly help: string;
  readonly type: MetricType;
  /** Upper bounds of the buckets of a histogram. */
  readonly bounds: readonly number[];
  readonly series: readonly {
    readonly labels: Readonly<Record<string, string>>;
    /** One number; of a histogram, the count in each bucket and the sum. */
    readonly values: readonly number[];
  }[];
}

export class MetricsRegistry {
  readonly #families = new Map<string, { family: Family; bounds: Float64Array }>();
  readonly #collectors: (() => void)[] = [];
  readonly #seriesMax: number;
  #departures: Departures | undefined;

  constructor(options: MetricsRegistryOptions = {}) {
    this.#seriesMax = options.seriesPerFamilyMax ?? SERIES_PER_FAMILY_MAX;
  }

  /** The name must end in "_total". */
  counter(name: string, help: string, ...labelNames: string[]): Labelled<Counter> {
    assert(name.endsWith("_total"), `the counter ${name} must end in _total`);
    const family = this.#add("counter", name, help, labelNames, new Float64Array());
    return { with: (...labels) => new Counter(family, labels) };
  }

  gauge(name: string, help: string, ...labelNames: string[]): LabelledGauge {
    const family = this.#add("gauge", name, help, labelNames, new Float64Array());
    return {
      with: (...labels) => new Gauge(family, labels),
      clear: () => family.clear(),
    };
  }

  /** `bounds` are the upper bounds of the buckets, ascending, in the unit of the name. */
  histogram(
    name: string,
    help: string,
    bounds: readonly number[],
    ...labelNames: string[]
  ): Labelled<Histogram> {
    const limits = Float64Array.from(bounds);
    assert(
      bounds.every((bound, at) => at === 0 || bound > (bounds[at - 1] as number)),
      `the buckets of ${name} must ascend`,
    );
    const family = this.#add("histogram", name, help, labelNames, limits);
    return { with: (...labels) => new Histogram(family, labels, limits) };
  }

  /** Calls `collect` before each scrape, to update gauges. */
  beforeScrape(collect: () => void): void {
    this.#collectors.push(collect);
  }

  /** From now on, counters and histograms drop the series of what has left the mesh. */
  dropDeparted(departures: Departures): void {
    this.#departures = departures;
  }

  /** All metrics in the Prometheus text format 0.0.4. */
  expose(): string {
    return `${this.#lines(({ name }) => name).join("\n")}\n`;
  }

  /** All metrics in the OpenMetrics format 1.0.0; of the exemplars for a bucket, the first counts. */
  exposeOpenMetrics(exemplars: readonly Exemplar[]): string {
    const nameOf = ({ name, type }: Family) =>
      type === "counter" ? name.replace(/_total$/, "") : name;
    const lines = this.#lines(
      nameOf,
      Map.groupBy(exemplars, ({ metric }) => metric),
    );
    return `${lines.join("\n")}\n# EOF\n`;
  }

  #lines(
    nameOf: (family: Family) => string,
    exemplars: ReadonlyMap<string, readonly Exemplar[]> = new Map(),
  ): string[] {
    this.#collect();
    const lines: string[] = [];
    for (const { family, bounds } of this.#families.values()) {
      lines.push(`# HELP ${nameOf(family)} ${escapeHelp(family.help)}`);
      lines.push(`# TYPE ${nameOf(family)} ${family.type}`);
      const examples = examplesOf(family, bounds, exemplars.get(family.name) ?? []);
      for (const { values, labels } of family.series()) {
        if (family.type === "histogram") {
          exposeHistogram(family, values, labels, bounds, examples, lines);
        } else lines.push(`${family.name}${wrap(labels)} ${format(values[0] ?? 0)}`);
      }
    }
    return lines;
  }

  families(): readonly Family[] {
    return [...this.#families.values()].map(({ family }) => family);
  }

  snapshot(): FamilySnapshot[] {
    this.#collect();
    return [...this.#families.values()].map(({ family, bounds }) => {
      const { name, help, type } = family;
      return { name, help, type, bounds: [...bounds], series: family.snapshot() };
    });
  }

  #collect(): void {
    for (const collect of this.#collectors) collect();
    for (const { family } of this.#families.values()) family.sweep();
  }

  #add(
    type: MetricType,
    name: string,
    help: string,
    labelNames: readonly string[],
    bounds: Float64Array,
  ): Family {
    assert(!this.#families.has(name), `the metric ${name} already exists`);
    const width = type === "histogram" ? bounds.length + 2 : 1;
    const family = new Family({
      type,
      name,
      help,
      labelNames,
      width,
      seriesMax: this.#seriesMax,
      departures: () => this.#departures,
    });
    this.#families.set(name, { family, bounds });
    return family;
  }
}

/** As they are written behind a bucket, by the labels of the series and the bucket's number. */
function examplesOf(
  family: Family,
  bounds: Float64Array,
  exemplars: readonly Exemplar[],
): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  for (const { labels, value, trace, at } of exemplars) {
    const after = bounds.findIndex((bound) => value <= bound);
    const bucket = after < 0 ? bounds.length : after;
    const key = `${formatLabels(family.labelNames, labels)} ${bucket}`;
    if (!found.has(key)) found.set(key, ` # {trace_id="${trace}"} ${value} ${at}`);
  }
  return found;
}

function exposeHistogram(
  family: Family,
  values: Float64Array,
  labels: string,
  bounds: Float64Array,
  examples: ReadonlyMap<string, string>,
  lines: string[],
): void {
  const comma = labels === "" ? "" : ",";
  let count = 0;
  for (let bucket = 0; bucket <= bounds.length; bucket += 1) {
    count += values[bucket] ?? 0;
    const bound = bounds[bucket] ?? Number.POSITIVE_INFINITY;
    const example = examples.get(`${labels} ${bucket}`) ?? "";
    const name = `${family.name}_bucket{${labels}${comma}le="${format(bound)}"}`;
    lines.push(`${name} ${format(count)}${example}`);
  }
  const sum = values[bounds.length + 1] ?? 0;
  lines.push(`${family.name}_sum${wrap(labels)} ${format(sum)}`);
  lines.push(`${family.name}_count${wrap(labels)} ${format(count)}`);
}

function wrap(labels: string): string {
  return labels === "" ? "" : `{${labels}}`;
}

function escapeHelp(text: string): string {
  return text.replace(/[\\\n]/g, (found) => (found === "\n" ? "\\n" : "\\\\"));
}

function format(value: number): string {
  if (value === Number.POSITIVE_INFINITY) return "+Inf";
  if (value === Number.NEGATIVE_INFINITY) return "-Inf";
  return `${value}`;
}
