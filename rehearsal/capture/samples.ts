/** Statistics over the samples of several hosts. */
import type { LoadClass, Sample } from "../../observe/profile/contract.ts";
import { normalQuantile } from "../time-table.ts";

/** Fewer observations than this prove nothing. */
export const ENOUGH = 10;
const POINTS_MAX = 7;
const MISS_MAX = Math.log(1.1);
const MS_MIN = 0.01;

export function sum<Item>(items: readonly Item[], value: (item: Item) => number): number {
  return items.reduce((total, item) => total + value(item), 0);
}

/** Three significant digits; two below 10. */
export function rounded(value: number): number {
  return Number(value.toPrecision(value < 10 ? 2 : 3));
}

export function percent(share: number): string {
  return `${rounded(100 * Math.min(1, share))}%`;
}

export class Distribution {
  readonly count: number;
  readonly #values: readonly { readonly ms: number; readonly weight: number }[];

  constructor(samples: readonly Sample[]) {
    this.count = sum(samples, ({ count }) => count);
    this.#values = samples
      .flatMap(({ count, us }) =>
        us.map((each) => ({ ms: each / 1_000, weight: count / us.length })),
      )
      .sort((one, other) => one.ms - other.ms);
  }

  get meanMs(): number {
    return sum(this.#values, ({ ms, weight }) => ms * weight) / Math.max(1, this.count);
  }

  quantileMs(share: number): number {
    let left = share * this.count;
    for (const { ms, weight } of this.#values) {
      left -= weight;
      if (left < 0) return ms;
    }
    return this.#values.at(-1)?.ms ?? 0;
  }

  /** As few percentiles as describe it within a tenth; a cache needs more than p50 and p99. */
  percentiles(): Record<string, string> {
    const at = (rank: number) => Math.max(MS_MIN, this.quantileMs(rank / 100));
    const x = (rank: number) => normalQuantile(rank / 100);
    const points = [1, 50, 99];
    const missOf = (rank: number) => {
      const low = points.findLast((point) => point <= rank) as number;
      const high = points.find((point) => point > rank) as number;
      const way = (x(rank) - x(low)) / (x(high) - x(low));
      return Math.abs(Math.log(at(rank) / at(low)) - way * Math.log(at(high) / at(low)));
    };
    while (points.length < POINTS_MAX) {
      const misses = Array.from({ length: 97 }, (_, step) => missOf(step + 2));
      if (Math.max(...misses) < MISS_MAX) break;
      points.push(misses.indexOf(Math.max(...misses)) + 2);
      points.sort((one, other) => one - other);
    }
    return Object.fromEntries(points.map((rank) => [`p${rank}`, `${rounded(at(rank))}ms`]));
  }
}

/** If requests that met N others were clearly slower than those that met fewer, N are workers. */
export function findWorkers(classes: readonly LoadClass[]): number | undefined {
  const loads = [...new Set(classes.map(({ found }) => found))].sort((one, other) => one - other);
  const where = (is: (found: number) => boolean) =>
    new Distribution(classes.filter(({ found }) => is(found)));
  return loads.find((load) => {
    const [below, from] = [where((found) => found < load), where((found) => found >= load)];
    const here = where((found) => found === load);
    if (below.count < ENOUGH || here.count < ENOUGH) return false;
    const medianMs = below.quantileMs(0.5);
    const isSlower = from.quantileMs(0.5) > Math.max(1.2 * medianMs, below.quantileMs(0.75));
    return isSlower && here.quantileMs(0.5) > 1.15 * medianMs;
  });
}
