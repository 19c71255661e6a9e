/**
 * `compare [COMMIT]`: this checkout beside an earlier version, by default the last release, and beside peers. Each
 * round starts new processes, because two that run the same code differ by what V8 happens to compile, and lets
 * the subjects work in short turns. --only takes names of parts or cases, separated by commas.
 */
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { Measurements, type Skipped } from "../harness/report.ts";
import { SLICE_MS } from "../harness/time-slices.ts";
import { CALLS } from "./calls.ts";
import type { Part } from "./part.ts";
import { SIMULATIONS } from "./simulations.ts";
import { TRAFFIC } from "./traffic.ts";
import { CHECKOUT, packageCommit } from "./versions.ts";

const PARTS = [TRAFFIC, CALLS, SIMULATIONS];
const DEFAULT_ROUNDS = 6;
const DEFAULT_SECONDS = 1;

export async function run(options: BenchOptions): Promise<Outcome> {
  const { rounds = DEFAULT_ROUNDS, seconds = DEFAULT_SECONDS, progress } = options;
  const chosen = selectCases(options.only);
  const skipped: Skipped[] = [];
  for (const part of chosen.keys()) {
    const missing = part.missing();
    skipped.push(...missing);
    if (missing.length > 0) chosen.delete(part);
  }
  const other = packageCommit(options.commit, progress);
  const measurements = new Measurements();
  const notes = new Set([
    `${rounds} rounds with new processes, in which the subjects take turns of ${SLICE_MS} ms`,
  ]);
  for (let round = 1; round <= rounds; round += 1) {
    // Neither is always started and warmed up first.
    const versions = round % 2 === 1 ? [CHECKOUT, other] : [other, CHECKOUT];
    for (const [part, cases] of chosen) {
      progress(`round ${round} of ${rounds}: ${part.name}`);
      await part.measure({ versions, cases, seconds, measurements, notes });
    }
  }
  const versions = Object.assign({}, ...[...chosen.keys()].map((part) => part.peerVersions()));
  return { rows: measurements.rows(), skipped, versions, notes: [...notes], layout: "ratios" };
}

function selectCases(only: string | undefined): Map<Part, readonly string[]> {
  const wanted = only?.split(",") ?? PARTS.map(({ name }) => name);
  const known = PARTS.flatMap(({ name, cases }) => [name, ...cases]);
  const unknown = wanted.find((name) => !known.includes(name));
  if (unknown !== undefined) throw new Error(`--only takes ${known.join(", ")}, not ${unknown}`);
  const casesOf = ({ name, cases }: Part) =>
    cases.filter((each) => wanted.includes(name) || wanted.includes(each));
  const all = PARTS.map((part) => [part, casesOf(part)] as const);
  return new Map(all.filter(([, cases]) => cases.length > 0));
}
