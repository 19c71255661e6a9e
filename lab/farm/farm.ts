/**
 * Runs many seeds on all CPUs and combines their results: virtual time, faults, marks, the slowest
 * convergence, and for each kind of failure the smallest plan that reproduces it.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { sortedRecord } from "../../core/collections/maps.ts";
import { type Covered, missing } from "../../sim/coverage.ts";
import { drawPlan, type ProfileChoice } from "../../sim/plans/profiles.ts";
import type { FarmResult, FarmTask } from "./worker.ts";

export interface FarmOptions {
  readonly choices: readonly ProfileChoice[];
  readonly workers: number;
  /** No run is started after this much real time. */
  readonly limitMs: number;
  /** The directory for failing plans. */
  readonly directory: string;
  /** If true, the first violation stops its run and all others. */
  readonly untilFailure: boolean;
  /** If true, no further run is started. */
  isStopped(): boolean;
  onResult(result: FarmResult, done: number): void;
}

export interface FarmFailure {
  /** The kind of failure: the names of the invariants. */
  readonly signature: string;
  readonly count: number;
  readonly seed: number;
  readonly profile: string;
  readonly events: number;
  readonly detail: string;
  /** Path of the smallest plan. */
  readonly plan: string;
}

export interface FarmSummary extends Covered {
  readonly seeds: number;
  readonly skipped: number;
  readonly wallMs: number;
  readonly virtualHours: number;
  readonly events: number;
  /** How often each invariant had something to judge. */
  readonly judged: Readonly<Record<string, number>>;
  /** Everything that should occur in a farm of all profiles but did not. */
  readonly missing: readonly string[];
  readonly requests: number;
  readonly slowestConvergence: {
    readonly ms: number;
    readonly profile: string;
    readonly seed: number;
  };
  readonly failures: readonly FarmFailure[];
}

export async function runFarm(options: FarmOptions): Promise<FarmSummary> {
  const tally = new Tally(options.directory);
  const queue = [...options.choices];
  const startedAt = performance.now();
  let hasFailed = false;
  const over = Promise.withResolvers<undefined>();
  const isEnough = () => options.isStopped() || (options.untilFailure && hasFailed);
  const mayBegin = () => !isEnough() && performance.now() - startedAt < options.limitMs;
  const take = () => (mayBegin() ? queue.shift() : undefined);
  const count = Math.max(1, Math.min(options.workers, queue.length));
  await Promise.all(
    Array.from({ length: count }, () =>
      work(take, options.untilFailure, over.promise, (result) => {
        tally.add(result);
        hasFailed ||= result.report === undefined || result.report.violations.length > 0;
        options.onResult(result, tally.seeds);
        if (options.untilFailure && hasFailed) over.resolve(undefined);
      }),
    ),
  );
  return tally.summary(queue.length, Math.round(performance.now() - startedAt));
}

/** Runs the choices that it takes, until `over` resolves. */
async function work(
  take: () => ProfileChoice | undefined,
  untilViolation: boolean,
  over: Promise<undefined>,
  onResult: (result: FarmResult) => void,
): Promise<void> {
  const worker = new Worker(createRequire(import.meta.url).resolve("#farm-worker"));
  try {
    for (let choice = take(); choice !== undefined; choice = take()) {
      const answer = Promise.withResolvers<FarmResult>();
      worker.once("message", answer.resolve);
      worker.once("error", answer.reject);
      worker.postMessage({ choice, untilViolation } satisfies FarmTask);
      const result = await Promise.race([answer.promise, over]);
      if (result === undefined) return;
      onResult(result);
      worker.off("error", answer.reject);
    }
  } finally {
    await worker.terminate();
  }
}

class Tally {
  seeds = 0;
  readonly #directory: string;
  #virtualMs = 0;
  #events = 0;
  #requests = 0;
  readonly #faults = new Map<string, number>();
  readonly #marks = new Map<string, number>();
  readonly #judged = new Map<string, number>();
  readonly #failures = new Map<string, FarmFailure>();
  #slowest = { ms: 0, profile: "", seed: 0 };

  constructor(directory: string) {
    this.#directory = directory;
  }

  add(result: FarmResult): void {
    this.seeds += 1;
    const { report, judged, choice } = result;
    if (report !== undefined) {
      this.#virtualMs += report.virtualMs;
      this.#events += report.events;
      this.#requests += report.metrics["requests"] ?? 0;
      count(this.#faults, report.faults);
      count(this.#marks, report.marks);
      count(this.#judged, judged);
      const ms = report.metrics["convergedMs"] ?? 0;
      const { profile, seed } = choice;
      if (ms > this.#slowest.ms) this.#slowest = { ms, profile, seed };
    }
    this.#keepFailure(result);
  }

  summary(skipped: number, wallMs: number): FarmSummary {
    const faults = sortedRecord(this.#faults);
    const marks = sortedRecord(this.#marks);
    const judged = sortedRecord(this.#judged);
    return {
      seeds: this.seeds,
      skipped,
      wallMs,
      virtualHours: Number((this.#virtualMs / 3_600_000).toFixed(2)),
      events: this.#events,
      faults,
      marks,
      judged,
      missing: missing({ faults, marks, judged }),
      requests: this.#requests,
      slowestConvergence: this.#slowest,
      failures: [...this.#failures.values()],
    };
  }

  #keepFailure({ choice, report, failure }: FarmResult): void {
    const violations = report?.violations ?? [];
    if (failure === undefined && violations.length === 0) return;
    const names = [...new Set(violations.map(({ checker }) => checker))].sort();
    const signature = failure === undefined ? names.join(" ") : "crash";
    const plan = drawPlan(choice);
    const known = this.#failures.get(signature);
    const isSmaller = known === undefined || plan.events.length < known.events;
    if (!isSmaller) {
      this.#failures.set(signature, { ...known, count: known.count + 1 });
      return;
    }
    const name = `${signature.replaceAll(" ", "-").toLowerCase()}.json`;
    const path = join(this.#directory, name);
    mkdirSync(this.#directory, { recursive: true });
    writeFileSync(path, `${JSON.stringify(plan, undefined, 1)}\n`);
    this.#failures.set(signature, {
      signature,
      count: (known?.count ?? 0) + 1,
      seed: choice.seed,
      profile: choice.profile,
      events: plan.events.length,
      detail: failure ?? violations[0]?.detail ?? "",
      plan: path,
    });
  }
}

function count(into: Map<string, number>, counts: Readonly<Record<string, number>>): void {
  for (const [name, each] of Object.entries(counts)) into.set(name, (into.get(name) ?? 0) + each);
}
