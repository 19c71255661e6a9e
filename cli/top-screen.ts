/** The screen of `grapevine top`: the verdict, each service with the reason of its trouble, findings. */
import type { Finding, Level, Overview, ServiceRow } from "../observe/contract.ts";
import {
  formatClock,
  formatDuration,
  formatRate,
  formatShare,
  shortService,
} from "../observe/format.ts";
import type { Terminal } from "./terminal.ts";
import { formatTable, printable } from "./text-table.ts";
import { formatVerdict, LEVEL_MARKS, LEVEL_STYLES } from "./verdict.ts";

const BLOCKS = "▁▂▃▄▅▆▇█";
const SPARK_LENGTH = 24;
const RANKS: readonly Level[] = ["critical", "warning", "ok"];

export const SORTS = ["trouble", "rate", "errors", "latency", "name"] as const;
export type Sort = (typeof SORTS)[number];

export interface ScreenOptions {
  readonly sort: Sort;
  /** Of services; further ones are counted. */
  readonly rowsMax: number;
}

export function topScreen(
  overview: Overview,
  terminal: Pick<Terminal, "style" | "columns">,
  { sort, rowsMax }: ScreenOptions,
): string {
  const { services, findings, asked, seenFrom, at } = overview;
  const own = services.filter(({ kind }) => kind === "service").sort(comparison(sort));
  const answered = asked.filter(({ answered: hasAnswered }) => hasAnswered).length;
  const place = `${formatClock(at)} UTC, ${answered}/${asked.length} nodes, seen from ${seenFrom}`;
  const table = formatTable(
    own.slice(0, rowsMax),
    [
      {
        title: " ",
        cell: ({ level }) => ({ text: LEVEL_MARKS[level], style: LEVEL_STYLES[level] }),
      },
      { title: "SERVICE", cell: ({ name }) => name, cut: true },
      { title: "RATE", right: true, cell: ({ signals }) => formatRate(signals.rate) },
      { title: "ERRORS", right: true, cell: ({ signals }) => formatShare(signals.errors) },
      { title: "P50", right: true, cell: ({ signals }) => formatDuration(signals.p50) },
      { title: "P99", right: true, cell: ({ signals }) => formatDuration(signals.p99) },
      { title: "INST", right: true, cell: instancesOf },
      { title: "REQUESTS", cell: ({ trend }) => sparkline(trend), optional: true },
      { title: "WHY", cell: (service) => reasonOf(service, findings), cut: true },
    ],
    terminal.style,
    terminal.columns,
  );
  const more = own.length > rowsMax ? `  and ${own.length - rowsMax} more services\n` : "";
  return `${printable(place)}\n\n${table}${more}\n${formatVerdict(overview, terminal)}`;
}

function instancesOf({ instances }: ServiceRow): string {
  return `${instances.filter(({ state }) => state === "passing").length}/${instances.length}`;
}

function reasonOf(
  { key, passesOn, level, signals }: ServiceRow,
  findings: readonly Finding[],
): string {
  if (passesOn !== null) return `errors from ${shortService(passesOn)}`;
  const own = findings.find(({ service }) => service === key);
  if (own !== undefined) return own.brief;
  if (level === "ok") return "";
  return signals.errors > 0
    ? `${formatShare(signals.errors)} errors`
    : "an instance is not healthy";
}

function comparison(sort: Sort): (one: ServiceRow, other: ServiceRow) => number {
  const byName = (one: ServiceRow, other: ServiceRow) => (one.name < other.name ? -1 : 1);
  const weightOf: Readonly<Record<Sort, (service: ServiceRow) => number>> = {
    trouble: ({ level, passesOn }) => -RANKS.indexOf(level) - (passesOn === null ? 0 : 0.5),
    rate: ({ signals }) => signals.rate,
    errors: ({ signals }) => signals.errors,
    latency: ({ signals }) => signals.p99 ?? 0,
    name: () => 0,
  };
  return (one, other) => weightOf[sort](other) - weightOf[sort](one) || byName(one, other);
}

/** The last values, the highest as a full block. */
function sparkline(values: readonly number[]): string {
  const last = values.slice(-SPARK_LENGTH);
  const top = Math.max(...last);
  if (!(top > 0)) return "";
  return last
    .map((value) => BLOCKS[Math.min(BLOCKS.length - 1, Math.floor((value / top) * BLOCKS.length))])
    .join("");
}
