/**
 * What a run shows about the file: which guesses can have mattered, so that no other has to be tried,
 * and how long callers waited for each service.
 */
import { readTimeout, readWorkers } from "../files/mesh-schema.ts";
import type { Call, Guess, Mesh, Service } from "../mesh.ts";
import type { Flight } from "./flight.ts";

/** By service, samples of how long its callers waited, in microseconds; negative for a failure. */
export type Waits = ReadonlyMap<string, readonly number[]>;

const WAITS_MAX = 2_000;

interface CallFacts {
  readonly waits: number[];
  longestUs: number;
  hasFailed: boolean;
}

export class Evidence {
  readonly waits = new Map<string, number[]>();
  readonly #mesh: Mesh;
  readonly #calls = new Map<Call, CallFacts>();
  readonly #peaks = new Map<Service, number>();

  constructor(mesh: Mesh) {
    this.#mesh = mesh;
  }

  onLoad(service: Service, load: number): void {
    if (load > (this.#peaks.get(service) ?? 0)) this.#peaks.set(service, load);
  }

  onEnd({ call, key, startedUs }: Flight, nowUs: number, hasFailed: boolean): void {
    const facts = this.#calls.get(call) ?? this.#begin(call);
    const us = Math.max(1, nowUs - startedUs);
    facts.longestUs = Math.max(facts.longestUs, us);
    facts.hasFailed ||= hasFailed;
    const { waits } = facts;
    waits[waits.length < WAITS_MAX ? waits.length : (key >>> 0) % WAITS_MAX] = hasFailed ? -us : us;
  }

  /** The names of the guesses whose other value might have changed the run. */
  touched(): string[] {
    const calls = new Map([...this.#calls].map(([{ name }, facts]) => [name, facts]));
    const isTouched = ({ name, used, tried }: Guess): boolean => {
      const [, owner = "", field] = /^(.*)\.(\w+)$/.exec(name) ?? [];
      const least = (read: typeof readTimeout) => Math.min(read(used) ?? 0, read(tried) ?? 0);
      if (field === "optional") return calls.get(owner)?.hasFailed === true;
      if (field === "timeout")
        return (calls.get(owner)?.longestUs ?? 0) >= least(readTimeout) * 1_000;
      if (field !== "workers") return true;
      return (this.#peaks.get(this.#mesh.services.get(owner) as Service) ?? 0) > least(readWorkers);
    };
    return this.#mesh.guesses.filter(isTouched).map(({ name }) => name);
  }

  #begin(call: Call): CallFacts {
    const waits = call.gateway ? [] : (this.waits.get(call.to) ?? []);
    if (!call.gateway) this.waits.set(call.to, waits);
    const facts = { waits, longestUs: 0, hasFailed: false };
    this.#calls.set(call, facts);
    return facts;
  }
}
