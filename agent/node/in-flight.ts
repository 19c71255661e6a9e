/** Counts the requests in progress at each instance, in all threads of an agent together. */
import type { Gate, LocalInstance } from "../../core/ends/gate.ts";
import type { SharedNumbers, ThreadCount } from "../../core/rate/shared-numbers.ts";
import type { ServiceKey } from "../../core/types.ts";

export class InFlight<Instance extends LocalInstance> {
  readonly #gate: Gate<Instance>;
  readonly #shared: SharedNumbers | undefined;
  readonly #counts = new WeakMap<Instance, ThreadCount>();

  constructor(gate: Gate<Instance>, shared: SharedNumbers | undefined) {
    this.#gate = gate;
    this.#shared = shared;
    if (shared === undefined) return;
    const tell = ({ registered }: { readonly registered: Instance }) =>
      this.#countOf(registered, shared).set(gate.inFlightOf(registered));
    gate.watch({ onEnter: tell, onEnd: tell });
  }

  at(service: ServiceKey, id: string): number {
    if (this.#shared === undefined) return this.#gate.inFlightAt(service, id);
    return this.#shared.count(nameOf(service, id)).sum();
  }

  #countOf(instance: Instance, shared: SharedNumbers): ThreadCount {
    const known = this.#counts.get(instance);
    if (known !== undefined) return known;
    const count = shared.count(nameOf(instance.service, instance.id));
    this.#counts.set(instance, count);
    return count;
  }
}

function nameOf(service: ServiceKey, id: string): string {
  return `${service}/${id}`;
}
