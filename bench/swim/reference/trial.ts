/**
 * One trial of the starvation experiment, the same for every subject: a settled cluster in which
 * some members are starved for a while and a few healthy ones lose power meanwhile. The results are
 * counts in the terms of the Lifeguard paper: a false positive (FP) occurs when a member declares
 * another one dead that is neither starved nor failed; FP- counts only those at members that are
 * not starved.
 */
import { Draws } from "../../../sim/engine/draws.ts";
import type { Starvation } from "../../../sim/engine/starvation.ts";
import type { NetworkShape, PathShape } from "../../../sim/network/paths.ts";

export interface TrialShape {
  readonly seed: number;
  readonly nodes: number;
  /** Number of starved members. */
  readonly anomalies: number;
  readonly starvation: Starvation;
  readonly starveMs: number;
  /** Time afterwards for pending suspicions to end. */
  readonly tailMs: number;
  /** Healthy members that lose power, spread over the period of starvation. */
  readonly crashes: number;
}

/** Times are relative to the start of the starvation. */
export interface Schedule {
  readonly starved: readonly number[];
  readonly crashes: readonly { readonly node: number; readonly atMs: number }[];
}

export interface TrialResult {
  /** Healthy members declared dead, by any member. */
  readonly falsePositives: number;
  /** … by healthy members. */
  readonly falsePositivesAtHealthy: number;
  /** Starved members declared dead, by any member; the paper does not count these. */
  readonly starvedDeclared: number;
  /**
   * For each crash: the time until the first healthy member believed it dead, and until all did.
   */
  readonly firstMs: readonly number[];
  readonly fullMs: readonly number[];
  /** Crashes that at least one healthy member had not noticed by the end. */
  readonly undetected: number;
  readonly messages: number;
  readonly bytes: number;
}

/** One data centre. */
const PATH: PathShape = { baseUs: 250, jitterUs: 100, loss: 0, bytesPerSecond: 0 };
export const TRIAL_NETWORK: NetworkShape = {
  sameZone: PATH,
  otherZone: PATH,
  giveUpMs: 900_000,
  gossipLoss: 0,
  gossipDuplicates: 0,
  gossipLateMs: 0,
};

/**
 * The first three members are everybody's seeds and are never affected, so that no subject depends
 * on them.
 */
const SPARED = 3;

export function drawSchedule({ seed, nodes, anomalies, starveMs, crashes }: TrialShape): Schedule {
  const draws = new Draws(seed, 0x5a11, nodes);
  const victims = draws.distinct(anomalies + crashes, nodes - SPARED).map((node) => node + SPARED);
  const crashed: number[] = [];
  while (crashed.length < crashes) {
    crashed.push(...victims.splice(draws.between(0, victims.length - 1), 1));
  }
  // The first crash happens while the starved members are being detected, the others after that.
  const pauseMs = starveMs / crashes;
  return {
    starved: victims,
    crashes: crashed.map((node, at) => ({ node, atMs: Math.round(pauseMs * (at + 0.25)) })),
  };
}

interface Crash {
  readonly atMs: number;
  readonly waiting: Set<number>;
  firstMs: number | undefined;
  fullMs: number | undefined;
}

/** Tracks what members believe. */
export class Tally {
  readonly #starved: ReadonlySet<number>;
  readonly #healthy: Set<number>;
  readonly #crashes = new Map<number, Crash>();
  #falsePositives = 0;
  #atHealthy = 0;
  #starvedDeclared = 0;

  constructor({ nodes }: TrialShape, { starved }: Schedule) {
    this.#starved = new Set(starved);
    const all = Array.from({ length: nodes }, (_, node) => node);
    this.#healthy = new Set(all.filter((node) => !this.#starved.has(node)));
  }

  onCrash(node: number, atMs: number): void {
    this.#healthy.delete(node);
    for (const { waiting } of this.#crashes.values()) waiting.delete(node);
    const waiting = new Set(this.#healthy);
    this.#crashes.set(node, { atMs, waiting, firstMs: undefined, fullMs: undefined });
  }

  onDead(viewer: number, subject: number, atMs: number): void {
    const crash = this.#crashes.get(subject);
    if (crash !== undefined) this.#onDetected(crash, viewer, atMs);
    else if (this.#starved.has(subject)) this.#starvedDeclared += 1;
    else {
      this.#falsePositives += 1;
      if (this.#healthy.has(viewer)) this.#atHealthy += 1;
    }
  }

  result(messages: number, bytes: number): TrialResult {
    const crashes = [...this.#crashes.values()];
    const known = (values: readonly (number | undefined)[]) =>
      values.filter((value) => value !== undefined);
    return {
      falsePositives: this.#falsePositives,
      falsePositivesAtHealthy: this.#atHealthy,
      starvedDeclared: this.#starvedDeclared,
      firstMs: known(crashes.map(({ firstMs }) => firstMs)),
      fullMs: known(crashes.map(({ fullMs }) => fullMs)),
      undetected: crashes.filter(({ fullMs }) => fullMs === undefined).length,
      messages,
      bytes,
    };
  }

  #onDetected(crash: Crash, viewer: number, atMs: number): void {
    if (!crash.waiting.delete(viewer)) return;
    crash.firstMs ??= atMs - crash.atMs;
    if (crash.waiting.size === 0) crash.fullMs = atMs - crash.atMs;
  }
}
