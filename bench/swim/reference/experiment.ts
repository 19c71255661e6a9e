/**
 * The CPU-starvation experiment of the Lifeguard paper (arXiv:1707.00788, figure 1): 100 members,
 * some of them on machines whose only CPU is used up by other processes. The protocols follow their
 * sources. The paper does not say how much CPU time was left; that is calibrated once, so that
 * plain SWIM makes as many errors as in the paper's figure, and is then the same for all subjects.
 */

import type { Starvation } from "../../../sim/engine/starvation.ts";
import type { KeyRing } from "../../../sim/keys.ts";
import { LIFEGUARD, SWIM } from "./config.ts";
import { runGrapevine } from "./run-grapevine.ts";
import { runSwim } from "./run-swim.ts";
import type { TrialResult, TrialShape } from "./trial.ts";

export const SUBJECTS = ["grapevine", "lifeguard", "swim"] as const;
export type Subject = (typeof SUBJECTS)[number];

const NODES = 100;
export const ANOMALIES = [1, 4, 8, 16, 32] as const;
export const STARVE_MS = 300_000;
/** Longer than the longest suspicion of any subject. */
const TAIL_MS = 80_000;
const CRASHES = 4;

/**
 * About eight milliseconds of CPU time per second, and half a millisecond per event. That is 0.8%,
 * which one process gets among 128 others, in slices as long as those of schedulers at the time.
 * About seventeen events per slice are fewer than arrive while rumours spread, so queues grow to
 * many seconds. Expired timers run before packets are read.
 */
const CALIBRATED: Starvation = {
  blockMs: 1_000,
  runMs: 8,
  costUs: 475,
  resume: "timers",
};

/** Estimated from figure 1, which starts at 4. */
export const PAPER: Readonly<
  Record<number, { readonly swim: number; readonly lifeguard: number }>
> = {
  4: { swim: 370, lifeguard: 0 },
  8: { swim: 950, lifeguard: 0 },
  16: { swim: 1_780, lifeguard: 100 },
  32: { swim: 3_310, lifeguard: 1_270 },
};

export interface SubjectResult extends TrialResult {
  /** Violations of the simulator's invariants; only the production code is checked. */
  readonly violations: readonly string[];
}

export function shapeOf(seed: number, anomalies: number, starveMs: number): TrialShape {
  return {
    seed,
    anomalies,
    starveMs,
    nodes: NODES,
    tailMs: TAIL_MS,
    crashes: CRASHES,
    starvation: CALIBRATED,
  };
}

export function runSubject(subject: Subject, shape: TrialShape, ring: KeyRing): SubjectResult {
  if (subject === "grapevine") return runGrapevine(shape, ring);
  return { ...runSwim(subject === "swim" ? SWIM : LIFEGUARD, shape), violations: [] };
}

export interface Summary {
  /** Means of the trials. */
  readonly falsePositives: number;
  readonly falsePositivesAtHealthy: number;
  readonly starvedDeclared: number;
  readonly messages: number;
  readonly megabytes: number;
  /** Over all crashes. */
  readonly firstMsP50: number;
  readonly firstMsP99: number;
  readonly fullMsP50: number;
  readonly fullMsP99: number;
  readonly undetected: number;
  readonly violations: number;
}

export function summarize(results: readonly SubjectResult[]): Summary {
  const mean = (of: (result: SubjectResult) => number) => sum(results, of) / results.length;
  const first = results.flatMap(({ firstMs }) => firstMs);
  const full = results.flatMap(({ fullMs }) => fullMs);
  return {
    falsePositives: mean((result) => result.falsePositives),
    falsePositivesAtHealthy: mean((result) => result.falsePositivesAtHealthy),
    starvedDeclared: mean((result) => result.starvedDeclared),
    messages: mean((result) => result.messages),
    megabytes: mean((result) => result.bytes) / 1e6,
    firstMsP50: quantile(first, 0.5),
    firstMsP99: quantile(first, 0.99),
    fullMsP50: quantile(full, 0.5),
    fullMsP99: quantile(full, 0.99),
    undetected: sum(results, (result) => result.undetected),
    violations: sum(results, (result) => result.violations.length),
  };
}

function sum(results: readonly SubjectResult[], of: (result: SubjectResult) => number): number {
  return results.reduce((total, result) => total + of(result), 0);
}

/** The smallest value that at least this share does not exceed; -1 if there are no values. */
function quantile(values: readonly number[], share: number): number {
  const sorted = values.toSorted((one, other) => one - other);
  return sorted[Math.max(0, Math.ceil(sorted.length * share) - 1)] ?? -1;
}
