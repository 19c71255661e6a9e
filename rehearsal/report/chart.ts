/** What clients saw, second by second, as SVG: a line for the mean over seeds, a band for their range. */
import { formatDuration } from "../../observe/format.ts";
import type { Rehearsal, Variant } from "../rehearse.ts";
import type { Second } from "../score.ts";
import { rangeOf } from "../summary.ts";

const SIZE = { width: 520, height: 150, left: 52, right: 14, top: 10, bottom: 24 };
const TICKS = 6;

export const CHARTS = [
  {
    title: "Errors",
    value: ({ sent, failed }: Second) => (sent === 0 ? null : failed / sent),
    format: (share: number) => `${Math.round(share * 100)}%`,
    least: 0.02,
  },
  {
    title: "p99 of successes",
    value: ({ p99Ms }: Second) => p99Ms,
    format: formatDuration,
    least: 2,
  },
] as const;
type Chart = (typeof CHARTS)[number];

function rangesOf({ seconds }: Variant, { value }: Chart) {
  return (seconds[0] ?? []).map((_, at) => rangeOf(seconds.map((run) => value(run[at] as Second))));
}

/** The next 1, 2 or 5 times a power of ten. */
function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 5].find((step) => step * power >= value) ?? 10);
}

/** All of `variants` share the scale, so that their charts can be compared. */
export function drawChart(
  chart: Chart,
  variant: Variant,
  variants: readonly Variant[],
  { beforeMs, forMs }: Pick<Rehearsal, "beforeMs" | "forMs">,
): string {
  const { width, height, left, right, top, bottom } = SIZE;
  const all = variants.flatMap((each) => rangesOf(each, chart));
  const most = roundUp(
    all.reduce<number>((max, range) => Math.max(max, range?.max ?? 0), chart.least),
  );
  const ranges = rangesOf(variant, chart);
  const x = (second: number) =>
    Math.round(left + ((width - left - right) * second) / ranges.length);
  const y = (value: number) =>
    Math.round(height - bottom - ((height - top - bottom) * value) / most);
  const points = (pick: "min" | "mean" | "max") =>
    ranges.flatMap((range, at) => (range === null ? [] : `${x(at + 0.5)},${y(range[pick])}`));
  const [from, to] = [beforeMs / 1_000, (beforeMs + forMs) / 1_000];
  const levels = [0, most / 2, most].map(
    (value) =>
      `<path class="grid" d="M${left} ${y(value)}H${width - right}"/>` +
      `<text x="${left - 6}" y="${y(value) + 4}" text-anchor="end">${value && chart.format(value)}</text>`,
  );
  const step = roundUp(ranges.length / TICKS);
  const ticks: string[] = [];
  for (let second = from % step; second <= ranges.length; second += step) {
    const label = `${Math.round(second - from)} s`;
    ticks.push(`<text x="${x(second)}" y="${height - 6}" text-anchor="middle">${label}</text>`);
  }
  return `<svg viewBox="0 0 ${width} ${height}" role="img" aria-label="${chart.title}, by second">
<rect class="fault" x="${x(from)}" y="${top}" width="${x(to) - x(from)}" height="${y(0) - top}"/>
${levels.join("")}${ticks.join("")}
<polygon class="band" points="${[...points("max"), ...points("min").reverse()].join(" ")}"/>
<polyline class="mean" points="${points("mean").join(" ")}"/></svg>`;
}
