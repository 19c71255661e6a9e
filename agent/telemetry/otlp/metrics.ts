/** The agent's metrics as OTLP. A Prometheus that receives them stores the same series as if it scraped them. */
import type { FamilySnapshot } from "../metrics.ts";
import type { Resource } from "./resources.ts";
import { attribute, double, nanos, SCOPE } from "./values.ts";

const CUMULATIVE = 2;
/** The flag of a point that marks the end of its series. */
const NO_RECORDED_VALUE = 1;
/** Prometheus overwrites these labels from the resource, so they are also sent under the name that a scrape gives them. */
const TARGET_LABELS: ReadonlySet<string> = new Set(["job", "instance"]);

/** One series at one time. */
export interface Point {
  readonly family: FamilySnapshot;
  readonly series: FamilySnapshot["series"][number];
  /** Since when it has counted. */
  readonly startedMs: number;
  readonly nowMs: number;
  /** The series has ended. Without this point, Prometheus would keep its last value for five minutes. */
  readonly isGone: boolean;
}

/** Turns snapshots into points, and notices the series that begin and end between them. */
export class MetricPoints {
  #last: ReadonlyMap<string, Point> = new Map();
  #lastMs: number;

  constructor(startedMs: number) {
    this.#lastMs = startedMs;
  }

  next(families: readonly FamilySnapshot[], nowMs: number): Point[] {
    const current = new Map<string, Point>();
    for (const family of families) {
      for (const series of family.series) {
        const key = JSON.stringify([family.name, series.labels]);
        const startedMs = this.#last.get(key)?.startedMs ?? this.#lastMs;
        current.set(key, { family, series, startedMs, nowMs, isGone: false });
      }
    }
    const gone = [...this.#last].filter(([key]) => !current.has(key));
    this.#last = current;
    this.#lastMs = nowMs;
    return [...current.values(), ...gone.map(([, point]) => ({ ...point, nowMs, isGone: true }))];
  }
}

export function metricsOf(points: readonly Point[], resource: Resource): object {
  const metrics = [...Map.groupBy(points, ({ family }) => family.name)].map(([name, ofFamily]) => {
    const { help: description, type } = (ofFamily[0] as Point).family;
    const dataPoints = ofFamily.map(dataPointOf);
    const aggregationTemporality = CUMULATIVE;
    const data = {
      counter: { sum: { dataPoints, aggregationTemporality, isMonotonic: true } },
      gauge: { gauge: { dataPoints } },
      histogram: { histogram: { dataPoints, aggregationTemporality } },
    }[type];
    return { name, description, unit: unitOf(name), ...data };
  });
  return { resourceMetrics: [{ resource, scopeMetrics: [{ scope: SCOPE, metrics }] }] };
}

function dataPointOf({ family, series, startedMs, nowMs, isGone }: Point): object {
  const { type, bounds } = family;
  const { labels, values } = series;
  const point = {
    attributes: Object.entries(labels).flatMap(([key, value]) =>
      (TARGET_LABELS.has(key) ? [key, `exported_${key}`] : [key]).map((name) =>
        attribute(name, value),
      ),
    ),
    startTimeUnixNano: nanos(startedMs),
    timeUnixNano: nanos(nowMs),
    flags: isGone ? NO_RECORDED_VALUE : undefined,
  };
  if (type !== "histogram") return { ...point, asDouble: double(values[0] ?? 0) };
  const counts = values.slice(0, bounds.length + 1);
  return {
    ...point,
    count: String(counts.reduce((sum, each) => sum + each, 0)),
    sum: double(values.at(-1) ?? 0),
    bucketCounts: counts.map(String),
    explicitBounds: bounds,
  };
}

/** Counts have no unit: to Prometheus, "1" is a ratio, which it would append to the name of a gauge. */
function unitOf(name: string): string | undefined {
  if (/_seconds(_total)?$/.test(name)) return "s";
  return /_bytes(_total)?$/.test(name) ? "By" : undefined;
}
