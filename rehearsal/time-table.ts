/** The distribution of a service's own time, as equally likely values in microseconds. */

export interface Quantile {
  /** Between 0 and 1. */
  readonly share: number;
  readonly ms: number;
}

const VALUES = 1_024;
const MS_MIN = 0.001;
/** The tail is a continuation of two quantiles, so it must not run away. */
const BEYOND_LAST_MAX = 10;

/** Close to the quantile function of the normal distribution (Tukey's lambda distribution). */
export function normalQuantile(share: number): number {
  return 4.91 * (share ** 0.14 - (1 - share) ** 0.14);
}

/** Joins the quantiles by lognormal pieces. A single one is a constant. */
export function timeTable(quantiles: readonly Quantile[]): Float64Array {
  const points = quantiles
    .map(({ share, ms }) => ({ x: normalQuantile(share), y: Math.log(Math.max(ms, MS_MIN)) }))
    .sort((one, other) => one.x - other.x)
    .filter(({ x }, at, all) => x !== all[at - 1]?.x);
  const msMax = BEYOND_LAST_MAX * Math.max(...quantiles.map(({ ms }) => ms));
  return Float64Array.from({ length: points.length === 1 ? 1 : VALUES }, (_, at) => {
    const x = normalQuantile((at + 0.5) / VALUES);
    const next = points.findIndex((point) => point.x > x);
    const upper = next < 0 ? points.length - 1 : Math.max(1, next);
    const [from = { x, y: 0 }, to] = points.slice(Math.max(0, upper - 1));
    const y = to ? from.y + ((to.y - from.y) * (x - from.x)) / (to.x - from.x) : from.y;
    // Whole microseconds, so that the last digit of a logarithm cannot change a run.
    return Math.round(1_000 * Math.min(Math.exp(y), msMax));
  });
}
