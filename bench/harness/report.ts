/**
 * The results of a benchmark, as data and as a table. A row is one subject in one case: its rounds,
 * their median and range, and its ratio to every other subject of that case. Rounds of the subjects
 * are interleaved, and a ratio is the median of the ratios per round, so that temporary load on the
 * machine affects all of them equally.
 */
import { type Estimate, estimate } from "./estimate.ts";
import type { Machine } from "./machine.ts";

/** A smaller difference counts as none. */
const SAME_PERCENT = 3;

export interface Row {
  readonly subject: string;
  readonly case: string;
  readonly unit: string;
  /** Whether higher or lower values are better. */
  readonly better: "higher" | "lower";
  readonly rounds: readonly number[];
  readonly median: number;
  readonly min: number;
  readonly max: number;
  /** CPU time of the subject's own processes, without client and back end; null if not measured. */
  readonly cpuUsPerOp: number | null;
  /** The ratio of this subject's value to that of each other subject. */
  readonly ratios: Readonly<Record<string, number>>;
  /** The same with confidence intervals. */
  readonly estimates: Readonly<Record<string, Estimate>>;
}

export interface Skipped {
  readonly subject: string;
  /** What is missing, and how to install it. */
  readonly why: string;
}

export interface Findings {
  readonly rows: readonly Row[];
  readonly skipped: readonly Skipped[];
  /** How it was measured: one line for each thing that readers must know. */
  readonly notes: readonly string[];
  /** "ratios": one line for each case, with the estimates of the first subject. */
  readonly layout?: "ratios";
}

export interface Report extends Findings {
  readonly bench: string;
  readonly machine: Machine;
}

interface Measured {
  readonly subject: string;
  readonly case: string;
  readonly unit: string;
  readonly better: "higher" | "lower";
  readonly rounds: number[];
  readonly cpu: number[];
}

/** Collects the rounds of a benchmark. */
export class Measurements {
  readonly #series = new Map<string, Measured>();

  add(
    subject: string,
    which: { readonly case: string; readonly unit: string; readonly better: "higher" | "lower" },
    value: number,
    cpuUsPerOp?: number,
  ): void {
    const key = JSON.stringify([which.case, which.unit, subject]);
    let series = this.#series.get(key);
    if (series === undefined) {
      series = { subject, ...which, rounds: [], cpu: [] };
      this.#series.set(key, series);
    }
    series.rounds.push(value);
    if (cpuUsPerOp !== undefined) series.cpu.push(cpuUsPerOp);
  }

  rows(): Row[] {
    const all = [...this.#series.values()];
    return all.map((series): Row => {
      const { cpu, rounds, ...what } = series;
      const others = all.filter(
        (other) => other !== series && other.case === series.case && other.unit === series.unit,
      );
      return {
        ...what,
        rounds: rounds.map(rounded),
        median: rounded(median(rounds)),
        min: rounded(Math.min(...rounds)),
        max: rounded(Math.max(...rounds)),
        cpuUsPerOp: cpu.length === 0 ? null : rounded(median(cpu)),
        ratios: Object.fromEntries(
          others.map((other) => [other.subject, rounded(median(ratiosOf(rounds, other.rounds)))]),
        ),
        estimates: Object.fromEntries(
          others.map((other) => [other.subject, estimate(ratiosOf(rounds, other.rounds))]),
        ),
      };
    });
  }
}

/** NaN if there are no values. */
export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  if (sorted.length % 2 === 1) return sorted[middle] as number;
  return ((sorted[middle - 1] as number) + (sorted[middle] as number)) / 2;
}

function ratiosOf(ours: readonly number[], theirs: readonly number[]): number[] {
  const both = Math.min(ours.length, theirs.length);
  const pairs = ours.slice(0, both).map((value, at) => [value, theirs[at] as number] as const);
  // Two zeros are equal.
  return pairs.map(([our, their]) => (our === their ? 1 : our / their));
}

/** Four significant digits; such measurements are not more precise. */
function rounded(value: number): number {
  return Number(value.toPrecision(4));
}

export function formatReport(report: Report): string {
  const { bench, machine, rows, skipped, notes } = report;
  const { cpu, cores, memoryGb, kernel, node, load } = machine;
  const lines = [
    `bench ${bench}`,
    `machine: ${cpu}, ${cores} cores, ${memoryGb} GB, ${kernel}; Node ${node}; load ${load} before`,
    ...Object.entries(machine.versions).map(([name, version]) => `${name}: ${version}`),
    ...notes,
  ];
  lines.push(...(report.layout === "ratios" ? ratioTable(rows) : caseTables(rows)));
  if (skipped.length > 0) lines.push("");
  for (const { subject, why } of skipped) lines.push(`skipped ${subject}: ${why}`);
  return `${lines.join("\n")}\n`;
}

function caseTables(rows: readonly Row[]): string[] {
  const lines: string[] = [];
  const groups = [...Map.groupBy(rows, ({ case: name, unit }) => `${name} [${unit}]`)];
  const alone = groups.filter(([, group]) => group.length === 1).map(([, group]) => group);
  if (alone.length > 0) lines.push("", ...aloneTable(alone.flat()));
  for (const [title, group] of groups) {
    if (group.length > 1) lines.push("", ...comparison(title, group, rows[0]?.subject ?? ""));
  }
  return lines;
}

function ratioTable(rows: readonly Row[]): string[] {
  const [own = "", ...others] = new Set(rows.map(({ subject }) => subject));
  const table = rows
    .filter(({ subject }) => subject === own)
    .map((row) => [
      row.case,
      `${figure(row.median)} ${row.unit}`,
      ...others.map((other) => estimateText(row.estimates[other], row.better)),
    ]);
  const legend = `${own} / each other subject, with the 95% confidence interval; "same": within ${SAME_PERCENT}%`;
  return ["", ...aligned([["case", own, ...others], ...table]), "", legend];
}

function estimateText(found: Estimate | undefined, better: Row["better"]): string {
  if (found === undefined) return "";
  const [ratio, low, high] = [found.ratio, found.low, found.high].map((each) => each.toFixed(2));
  if (!Number.isFinite(found.high)) return `${ratio} (one round)`;
  return `${ratio} (${low}-${high}) ${verdictOf(found, better).padEnd("unsure".length)}`;
}

export function verdictOf({ ratio, low, high }: Estimate, better: Row["better"]): string {
  if (Math.abs(ratio - 1) * 100 <= SAME_PERCENT) return "same";
  if (low <= 1 && high >= 1) return "unsure";
  return ratio > 1 === (better === "higher") ? "better" : "worse";
}

/** Results without a peer to compare with. */
function aloneTable(rows: readonly Row[]): string[] {
  return aligned([
    ["case", "median", "min", "max", "unit"],
    ...rows.map((row) => [
      row.case,
      figure(row.median),
      figure(row.min),
      figure(row.max),
      `${row.unit}, ${row.better} is better`,
    ]),
  ]);
}

function comparison(title: string, group: readonly Row[], own: string): string[] {
  const table = [
    ["subject", "median", "min", "max", "CPU µs/op", `${own} / it`],
    ...group.map((row) => [
      row.subject,
      figure(row.median),
      figure(row.min),
      figure(row.max),
      row.cpuUsPerOp === null ? "" : figure(row.cpuUsPerOp),
      ratioText(group, own, row),
    ]),
  ];
  return [`${title}, ${group[0]?.better} is better`, ...aligned(table)];
}

function ratioText(group: readonly Row[], own: string, row: Row): string {
  const ratio = group.find(({ subject }) => subject === own)?.ratios[row.subject];
  // Ratios to zero are omitted.
  return ratio === undefined || !Number.isFinite(ratio) ? "" : ratio.toFixed(2);
}

function figure(value: number): string {
  return value >= 1_000 ? Math.round(value).toLocaleString("en-US") : `${value}`;
}

/** Left-aligns the first column and right-aligns the others. */
export function aligned(table: readonly (readonly string[])[]): string[] {
  const widths = (table[0] ?? []).map((_, at) =>
    Math.max(...table.map((cells) => (cells[at] ?? "").length)),
  );
  return table.map((cells) =>
    cells
      .map((cell, at) => (at === 0 ? cell.padEnd(widths[at] ?? 0) : cell.padStart(widths[at] ?? 0)))
      .join("  ")
      .trimEnd(),
  );
}
