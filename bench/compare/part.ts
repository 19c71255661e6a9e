/** A group of cases that `compare` measures with the same processes. */
import type { Measurements, Skipped } from "../harness/report.ts";
import type { Version } from "./versions.ts";

export interface Part {
  readonly name: string;
  readonly cases: readonly string[];
  /** The programs without which it cannot run. */
  missing(): Skipped[];
  peerVersions(): Record<string, string>;
  /** Adds one value for each subject and case. */
  measure(round: Round): Promise<void>;
}

export interface Round {
  readonly versions: readonly Version[];
  readonly cases: readonly string[];
  /** For each subject and case, where the work has no end of its own. */
  readonly seconds: number;
  readonly measurements: Measurements;
  readonly notes: Set<string>;
}
