/** The types on this agent whose hosts disagree about the store, and the hosts that were refused for it. */
import type { GrapevineError } from "../../errors.ts";
import type { Clock } from "../../seams.ts";
import type { ServiceKey } from "../../types.ts";

/** Long enough to bridge the restarts of a program that is refused again and again. */
const REFUSAL_MEMORY_MS = 60_000;
const REFUSALS_MAX = 64;

/** What has shown the difference: the identities that hosts publish, or their marks. */
type Evidence = "identity" | "marks";
type Errors = ReadonlyMap<ServiceKey, GrapevineError>;

interface Mismatch {
  readonly error: GrapevineError;
  /** Unix milliseconds. */
  readonly since: number;
}

interface Refusal {
  readonly service: ServiceKey;
  readonly instance: string;
  /** Unix milliseconds. */
  readonly since: number;
  readonly forgetAt: number;
}

export class Mismatches {
  readonly #clock: Clock;
  readonly #report: (problem: GrapevineError) => void;
  readonly #errors: Record<Evidence, Errors> = { identity: new Map(), marks: new Map() };
  #current = new Map<ServiceKey, Mismatch>();
  #refusals: readonly Refusal[] = [];

  constructor(clock: Clock, report: (problem: GrapevineError) => void) {
    this.#clock = clock;
    this.#report = report;
  }

  /** Replaces what is known from one kind of evidence, and reports what is new. */
  set(evidence: Evidence, errors: Errors): void {
    const former = this.#current;
    this.#errors[evidence] = errors;
    this.#current = new Map();
    for (const [service, error] of new Map([...this.#errors.marks, ...this.#errors.identity])) {
      const since = former.get(service)?.since ?? Math.round(this.#clock.wall());
      this.#current.set(service, { error, since });
      if (!former.has(service)) this.#report(error);
    }
  }

  /** Returns why the type must not serve. */
  of(service: ServiceKey): GrapevineError | undefined {
    return this.#current.size === 0 ? undefined : this.#current.get(service)?.error;
  }

  /** Unix milliseconds; undefined if the type serves. */
  sinceOf(service: ServiceKey): number | undefined {
    return this.#current.get(service)?.since;
  }

  /** Notes that a host may not start, and returns the error. */
  refuse(service: ServiceKey, instance: string, error: GrapevineError): GrapevineError {
    this.onAdmitted(service, instance);
    const since = Math.round(this.#clock.wall());
    const refusal = { service, instance, since, forgetAt: this.#clock.now() + REFUSAL_MEMORY_MS };
    this.#refusals = [...this.#refusals, refusal].slice(-REFUSALS_MAX);
    return error;
  }

  onAdmitted(service: ServiceKey, instance: string): void {
    this.#refusals = this.#refusals.filter(
      (each) => each.service !== service || each.instance !== instance,
    );
  }

  refusals(): readonly Refusal[] {
    return this.#refusals.filter(({ forgetAt }) => forgetAt > this.#clock.now());
  }
}
