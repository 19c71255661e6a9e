/** How far a ratio of two subjects can be trusted. */

/** The geometric mean of the rounds' ratios, with its 95% confidence interval. */
export interface Estimate {
  readonly ratio: number;
  readonly low: number;
  readonly high: number;
}

/** The 97.5th percentile of Student's t, from one degree of freedom on. */
const T = [12.706, 4.303, 3.182, 2.776, 2.571, 2.447, 2.365, 2.306, 2.262, 2.228];

/** The rounds must be independent of each other. A single one gives the interval from 0 to infinity. */
export function estimate(ratios: readonly number[]): Estimate {
  const logs = ratios.map(Math.log);
  const mean = sum(logs) / logs.length;
  const freedom = logs.length - 1;
  const error = Math.sqrt(sum(logs.map((log) => (log - mean) ** 2)) / freedom / logs.length);
  // Beyond the table, this is within 0.01 of the percentile.
  const t = T[freedom - 1] ?? 1.96 + 2.6 / freedom;
  const margin = freedom === 0 ? Number.POSITIVE_INFINITY : t * error;
  return { ratio: Math.exp(mean), low: Math.exp(mean - margin), high: Math.exp(mean + margin) };
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
