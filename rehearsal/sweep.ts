/**
 * Every single failure of a mesh, ranked by harm. A large sweep screens them first: in short runs,
 * services from which no call leads to the failure are replaced by their calm latencies. That cannot see
 * overload that moves below the failure, or a slow collapse, so the worst are then run in full.
 */
import type { MeshFile } from "./files/mesh-file.ts";
import { ALL } from "./files/mesh-rules.ts";
import { readStep, type Step } from "./files/phrases.ts";
import type { Scenario } from "./files/scenario-file.ts";
import { Mesh } from "./mesh.ts";
import type { Waits } from "./model/evidence.ts";
import type { RunOrder, RunResult } from "./run.ts";
import type { Runner } from "./runner.ts";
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
  /** Only screened, with one seed. */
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
const FULL_RUNS = 10;
const FULL = { beforeMs: 6_000, afterMs: 0 };
const SCREENED = { beforeMs: 1_000, forMs: 6_000, afterMs: 0 };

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

/** Routes and Gateways lead to services that the calls do not name, so what they cover stays. */
function standInsFor(mesh: Mesh, step: Step, calm: Waits): Waits {
  const hosts = new Set(step.on === "hosts" ? step.hosts : []);
  const routed = JSON.stringify(mesh.policies.filter(({ kind }) => /Route$/.test(String(kind))));
  const known = new Map<string, boolean>();
  const isHit = (name: string): boolean => {
    const { hosts: own = [], steps = [] } = mesh.services.get(name) ?? {};
    const result =
      known.get(name) ??
      ((step.on === "service" && step.service === name) ||
        own.some((host) => hosts.has(host)) ||
        routed.includes(`"name":"${name.split("/").at(-1)}"`) ||
        steps.flat().some(({ to }) => isHit(to)));
    known.set(name, result);
    return result;
  };
  return new Map([...calm].filter(([name, waits]) => waits.length > 0 && !isHit(name)));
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

export async function sweep(options: SweepOptions, runner: Runner): Promise<Sweep> {
  const { file, seeds, forMs, isFull } = options;
  const mesh = new Mesh(file);
  const [seed = 1] = seeds;
  const scenarioOf = (name: string, times: Omit<Scenario, "name" | "steps" | "expectations">) => {
    return { name, steps: name === "" ? [] : [readStep(name, mesh)], expectations: [], ...times };
  };
  const calmOrder = { file, scenario: scenarioOf("", { ...FULL, forMs }), seed, wantsWaits: true };
  const [calm] = (await runner.runAll("without a fault", [calmOrder])) as [RunResult];
  const lateMs = Object.fromEntries(
    Object.entries(calm.scores).flatMap(([client, { p99 }]) =>
      client === ALL || p99 === null ? [] : [[client, LATE_FACTOR * p99]],
    ),
  );
  const fullOrders = (failures: readonly string[]) =>
    failures.flatMap((failure) => {
      const scenario = scenarioOf(failure, { ...FULL, forMs });
      return seeds.map((each): RunOrder => ({ file, scenario, seed: each, lateMs }));
    });
  let failures = singleFailures(mesh);
  let screened: SweepRow[] = [];
  if (!isFull && runner.secondsFor(fullOrders(failures)) > FULL_SECONDS_MAX) {
    const orders = failures.map((failure): RunOrder => {
      const scenario = scenarioOf(failure, SCREENED);
      const standIns = standInsFor(mesh, scenario.steps[0] as Step, calm.waits as Waits);
      return { file, scenario, seed, lateMs, standIns };
    });
    const results = await runner.runAll("screening", orders);
    screened = results.map((run, at) => rowOf(failures[at] as string, [run], true)).sort(byHarm);
    failures = screened.splice(0, FULL_RUNS).map(({ failure }) => failure);
  }
  const results = await runner.runAll("full runs", fullOrders(failures));
  const full = failures.map((failure, at) =>
    rowOf(failure, results.slice(at * seeds.length, (at + 1) * seeds.length), false),
  );
  return {
    lateMs,
    calm: rowOf("no fault", [calm], false),
    failures: [...full.sort(byHarm), ...screened],
    warnings: calm.warnings,
  };
}
