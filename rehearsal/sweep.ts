/**
 * Every single failure of a mesh, ranked by harm. A large sweep screens them first. A short run cannot see a
 * slow collapse, so the worst are then run for the whole time.
 */
import type { MeshFile } from "./files/mesh-file.ts";
import { ALL } from "./files/mesh-rules.ts";
import { readStep, type Step } from "./files/phrases.ts";
import { Mesh } from "./mesh.ts";
import type { Waits } from "./model/evidence.ts";
import type { RunOrder, RunResult } from "./run.ts";
import type { Runner } from "./runner.ts";
import { extrapolated, shortened, standInsFor, withoutStrained } from "./screening.ts";
import { causesOf, type Range, rangeOf } from "./summary.ts";

export interface SweepOptions {
  readonly file: MeshFile;
  readonly seeds: readonly number[];
  readonly forMs: number;
  /** Runs every failure in full, however long that takes. */
  readonly isFull: boolean;
}

export interface SweepRow {
  readonly failure: string;
  /** The share of clients' requests that failed or were late. */
  readonly harmed: Range | null;
  readonly errors: Range | null;
  readonly p99: Range | null;
  readonly cause: string | null;
  /** Estimated from one short run. */
  readonly isScreened: boolean;
  /** Guesses that the runs depended on. They were not flipped. */
  readonly guesses: readonly string[];
}

export interface Sweep {
  /** By client: twice its p99 without a fault. */
  readonly lateMs: Readonly<Record<string, number>>;
  readonly calm: SweepRow;
  /** The most harmful first. */
  readonly failures: readonly SweepRow[];
  readonly warnings: readonly string[];
}

const LATE_FACTOR = 2;
const FULL_SECONDS_MAX = 30;
const WORST = 10;
const BEFORE_MS = 6_000;
/** Enough for a client's p99. */
const CALM = { requests: 1_000, msMin: 6_000, msMax: 30_000, beforeMs: 1_000 };

function singleFailures(mesh: Mesh): string[] {
  const zones = [...mesh.zones].filter(() => mesh.zones.size > 1);
  const services = [...mesh.services.values()].filter(({ hosts }) => hosts.length > 0);
  const phrases = [
    ...zones.flatMap(([zone]) => [`power ${zone}`, `cut ${zone}`]),
    ...mesh.hosts.map((host) => `power ${host}`),
    ...services.flatMap(({ name, hosts }) => [`slow ${name} 10x`, `hang ${name}@${hosts[0]}`]),
  ];
  return [...new Set(phrases)];
}

function rowOf(failure: string, runs: readonly RunResult[], isScreened: boolean): SweepRow {
  const range = (measure: "harmed" | "errors" | "p99") =>
    rangeOf(runs.map(({ scores }) => scores[ALL]?.[measure] ?? null));
  return {
    failure,
    harmed: range("harmed"),
    errors: range("errors"),
    p99: range("p99"),
    cause: causesOf(runs)[0]?.cause ?? null,
    isScreened,
    guesses: [...new Set(runs.flatMap(({ touched }) => touched))],
  };
}

function byHarm(one: SweepRow, other: SweepRow): number {
  const difference = (measure: "harmed" | "errors" | "p99") =>
    (other[measure]?.mean ?? 0) - (one[measure]?.mean ?? 0);
  return difference("harmed") || difference("errors") || difference("p99");
}

function calmOrder({ file, seeds: [seed = 1] }: SweepOptions, mesh: Mesh): RunOrder {
  const perSecond = Math.min(...mesh.clients.map((client) => client.perSecond));
  const enoughMs = Math.max(CALM.msMin, Math.ceil(CALM.requests / perSecond) * 1_000);
  const times = { beforeMs: CALM.beforeMs, forMs: Math.min(CALM.msMax, enoughMs), afterMs: 0 };
  const scenario = { name: "no fault", steps: [], expectations: [], ...times };
  return { file, scenario, seed, wantsWaits: true };
}

function lateMsOf({ scores }: RunResult): Record<string, number> {
  return Object.fromEntries(
    Object.entries(scores).flatMap(([client, { p99 }]) =>
      client === ALL || p99 === null ? [] : [[client, LATE_FACTOR * p99]],
    ),
  );
}

function neverLateWarning(client: string): string {
  return `${client} had no successful request without a fault, so its requests never count as late`;
}

function rank(orders: readonly RunOrder[], runs: readonly RunResult[], isScreened = false) {
  const byFailure = Map.groupBy(runs, (_, at) => (orders[at] as RunOrder).scenario.name);
  return [...byFailure].map(([failure, own]) => rowOf(failure, own, isScreened)).sort(byHarm);
}

/** A run that has strained a stand-in may have missed an overload, so it is repeated without any. */
async function runChecked(orders: readonly RunOrder[], runner: Runner): Promise<RunResult[]> {
  const runs = await runner.runAll("the worst", orders);
  const doubtful = orders.filter((_, at) => runs[at]?.strained.length !== 0);
  const whole = doubtful.map((order) => ({ ...order, standIns: undefined }));
  const again = await runner.runAll("the worst, with all services", whole);
  return orders.map((order, at) => again[doubtful.indexOf(order)] ?? (runs[at] as RunResult));
}

/** `orders`: every failure with every seed. */
async function screen(orders: readonly RunOrder[], mesh: Mesh, calm: Waits, runner: Runner) {
  const [{ seed, scenario }] = orders as [RunOrder];
  const short = orders
    .filter((order) => order.seed === seed)
    .map((order) => {
      const standIns = standInsFor(mesh, order.scenario.steps[0] as Step, calm);
      return { ...shortened(order, mesh), standIns };
    });
  const runs = await runner.runAll("screening", short);
  const estimates = runs.map((run) => extrapolated(run, scenario.forMs));
  const screened = rank(short, estimates, true);
  const long = screened.slice(0, WORST).flatMap(({ failure }) => {
    const isOwn = (order: RunOrder) => order.scenario.name === failure;
    const at = short.findIndex(isOwn);
    const standIns = withoutStrained(mesh, short[at]?.standIns ?? calm, runs[at]?.strained ?? []);
    return orders.filter(isOwn).map((order) => ({ ...order, standIns }));
  });
  return [...rank(long, await runChecked(long, runner)), ...screened.slice(WORST)];
}

export async function sweep(options: SweepOptions, runner: Runner): Promise<Sweep> {
  const { file, seeds, forMs, isFull } = options;
  const mesh = new Mesh(file);
  const [calm] = (await runner.runAll("no fault", [calmOrder(options, mesh)])) as [RunResult];
  const lateMs = lateMsOf(calm);
  const orders = singleFailures(mesh).flatMap((name) => {
    const times = { beforeMs: BEFORE_MS, forMs, afterMs: 0 };
    const scenario = { name, steps: [readStep(name, mesh)], expectations: [], ...times };
    return seeds.map((seed): RunOrder => ({ file, scenario, seed, lateMs }));
  });
  const failures =
    isFull || runner.secondsFor(orders) <= FULL_SECONDS_MAX
      ? rank(orders, await runner.runAll("full runs", orders))
      : await screen(orders, mesh, calm.waits as Waits, runner);
  const unknown = mesh.clients
    .map(({ name }) => name)
    .filter((name) => !Object.hasOwn(lateMs, name));
  const warnings = [...calm.warnings, ...new Set(unknown.map(neverLateWarning))];
  return { lateMs, calm: rowOf("no fault", [calm], false), failures, warnings };
}
