/** Services that a run leaves out: a call to one bypasses the mesh, and takes one of its recorded times. */
import { drawBelow } from "../../sim/engine/draws.ts";
import type { Waits } from "./evidence.ts";
import type { Flight } from "./flight.ts";

/** The index of a flight's draw. */
const DRAW = 4;
const REPEATED_SHARE_MAX = 0.05;

interface StandIn {
  readonly waits: readonly number[];
  calls: number;
  /** Those that retries and hedges further up have caused. */
  repeated: number;
}

export class StandIns {
  readonly #byService: ReadonlyMap<string, StandIn>;

  constructor(recorded: Waits = new Map()) {
    this.#byService = new Map(
      [...recorded].map(([service, waits]) => [service, { waits, calls: 0, repeated: 0 }]),
    );
  }

  /** Those that have had more load than their recorded times reflect. */
  get strained(): string[] {
    return [...this.#byService]
      .filter(([, { calls, repeated }]) => repeated > calls * REPEATED_SHARE_MAX)
      .map(([service]) => service);
  }

  /** In microseconds, and negative for a failure. Undefined if the service takes part in the run. */
  waitOf(flight: Flight): number | undefined {
    const { call, key } = flight;
    const standIn = call.gateway ? undefined : this.#byService.get(call.to);
    if (standIn === undefined) return undefined;
    standIn.calls += 1;
    if (flight.isRepeated) standIn.repeated += 1;
    return standIn.waits[drawBelow(key, DRAW, standIn.waits.length)];
  }
}
