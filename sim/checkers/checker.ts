/**
 * A checker judges one invariant from the trace alone, so that a hand-written trace can violate it.
 * It keeps whatever state it needs and reports the moment at which the invariant is violated.
 */
import type { TraceEventOf, TraceKind } from "../trace.ts";

/** What checkers may know about a run besides its trace. */
export interface CheckContext {
  readonly nodes: number;
  /**
   * The time within which a silent member must be dead for all, and the effects of an earlier fault
   * must be over.
   */
  readonly detectMs: number;
  /** The earliest time at which a suspicion may lead to a verdict. */
  readonly suspicionMinMs: number;
  /** The same without a second accuser. */
  readonly loneSuspicionMs: number;
  /** Interval between two probes of one subject by a healthy prober. */
  readonly probeIntervalMs: number;
  /** Limits on the number of a node's neighbours. */
  readonly observers: number;
  readonly fullMeshMax: number;
  readonly connectionsMax: number;
  /** The rate limit of the service "limited" per second; 0 if there is none. */
  readonly limitPerSecond: number;
  /** What each of its instances works on at a time. */
  readonly concurrentMax: number;
}

/** `nodes` are those concerned, for the report of a failure. */
export interface Reporter {
  (detail: string, nodes?: readonly number[]): void;
  /** Counts a case in which the invariant had to hold, for checkers that count their own cases. */
  judged(): void;
}

export type Handlers = {
  readonly [Kind in TraceKind]?: (event: TraceEventOf<Kind>, report: Reporter) => void;
};

export interface Checker {
  /** As in docs/internals/simulator.md, such as "S-M1". */
  readonly name: string;
  readonly statement: string;
  /**
   * Set if the reports of agents on a real host are enough to judge the invariant (`sim run
   * --real`).
   */
  readonly isFitForReal?: true;
  /**
   * Set if the checker counts its own cases, because most events that it receives are irrelevant to
   * it. For other checkers, each event counts as a case.
   */
  readonly countsCases?: true;
  readonly on: Handlers;
  /** Called at the end of the run. */
  atEnd?(now: number, report: Reporter): void;
}

export type CreateChecker = (context: CheckContext) => Checker;

export interface Violation {
  readonly checker: string;
  readonly statement: string;
  readonly atMs: number;
  readonly detail: string;
  readonly nodes: readonly number[];
}
