/** The types of the public API. */
import type { AnyActorDefinition, Ref } from "../core/actors/definition.ts";
import type { AnyDurableDefinition } from "../core/actors/durable/api.ts";

export type FaultKind = "crash" | "restart" | "freeze" | "partition" | "store";

export interface CheckOptions {
  /** The types that every node hosts. */
  readonly actors: readonly AnyActorDefinition[];
  /** The number of runs. Default 20. */
  readonly seeds?: number;
  /** The seed of the first run; the others count up from it. Default 1. */
  readonly firstSeed?: number;
  /** From 1 to 16. Default 3. */
  readonly nodes?: number;
  /** Default all that can affect these actors on this many nodes. */
  readonly faults?: readonly FaultKind[];
  /** Repeats the one run that a failure has named, instead of trying seeds. */
  readonly replay?: string;
  /** The virtual time within which the scenario must end. Faults stop at half. Default 600,000. */
  readonly timeLimitMs?: number;
  /** Whether a failure is reduced to the faults that it needs. Default true. */
  readonly shrink?: boolean;
}

/** Runs once for each seed, on a new mesh with an empty store. It fails by throwing. */
export type Scenario = (mesh: TestMesh) => unknown;

export interface TestMesh {
  readonly seed: number;
  /** What the nodes have reported to `onProblem` so far. */
  readonly problems: readonly Error[];
  /** A client of its own, whose calls enter the mesh at any node, and fail as in production. */
  actor<Definition extends AnyActorDefinition>(
    definition: Definition,
    key: string,
  ): Ref<Definition>;
  /** Like `actor`, but each call gets an idempotency key, and is repeated until its method has ended. */
  untilDone<Definition extends AnyDurableDefinition>(
    definition: Definition,
    key: string,
  ): Omit<Ref<Definition>, symbol>;
  /** A copy of the state that the store holds now. No fault affects this. */
  stateOf<Definition extends AnyDurableDefinition>(
    definition: Definition,
    key: string,
  ): Promise<ReturnType<Definition["durability"]["state"]>>;
  /** Does what `grapevine store erase` does. */
  erase(definition: AnyDurableDefinition, key: string): Promise<void>;
  /** Lets virtual time pass. */
  sleep(durationMs: number): Promise<void>;
  /** Sets the date forward for the store, the actors and the scenario. Reminders become due; timers do not. */
  advanceDate(byMs: number): void;
  /** Ends all faults for good, and waits until the nodes agree and all due messages have run. */
  settle(): Promise<void>;
}

export interface RunReport {
  readonly seed: number;
  /** Covers every event of the run, and is the same whenever the seed is run. */
  readonly hash: string;
  readonly virtualMs: number;
  /** Calls that the checkers have judged, including retries and calls between actors. */
  readonly calls: number;
  /** The faults that happened, in words. */
  readonly faults: readonly string[];
}

export interface CheckReport {
  readonly runs: readonly RunReport[];
}
