/** The options that the command passes to a benchmark, and the result. */
import type { Findings } from "./report.ts";

export interface BenchOptions {
  /** Undefined for the benchmark's default. */
  readonly rounds: number | undefined;
  /** Duration of one measurement. */
  readonly seconds: number | undefined;
  /** Duration of the whole run, for benchmarks that watch something over time. */
  readonly minutes?: number | undefined;
  /** The only part to measure; undefined for all. */
  readonly only: string | undefined;
  /** Size of the subject, for benchmarks that have one. */
  readonly nodes: number | undefined;
  /** The version to compare with. */
  readonly commit?: string | undefined;
  /** Reports progress to the user. */
  progress(text: string): void;
}

export interface Outcome extends Findings {
  /** Versions of the programs involved. */
  readonly versions: Readonly<Record<string, string>>;
}
