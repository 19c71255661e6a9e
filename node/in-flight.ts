/** Counts the requests in progress at each instance, in all threads of an agent together. */

import type { Gate } from "../core/inbound/gate.ts";
import type { InboundAttemptRow } from "../core/inbound/inbound-attempt.ts";
import type { SharedNumbers, ThreadCount } from "../core/rate/shared-numbers.ts";
import type { ServiceKey } from "../core/types.ts";
import type { LocalInstance } from "../core/view.ts";

export class InFlight<Instance extends LocalInstance> {
  readonly #gate: Gate<Instance>;
  readonly #shared: SharedNumbers | undefined;
  readonly #counts = new WeakMap<Instance, ThreadCount>();
  /** Of the attempts that routes and selectors of a service have led here. */
  readonly #through = new Map<ServiceKey, ThreadCount>();

  /** `isLimited`: whether a policy may ask about the service. Peers name the others at will. */
  constructor(
    gate: Gate<Instance>,
    shared: SharedNumbers | undefined,
    isLimited: (service: ServiceKey) => boolean,
  ) {
    this.#gate = gate;
    this.#shared = shared;
    if (shared === undefined) return;
    const tell = ({ registered, addressed, isIdle }: Readonly<InboundAttemptRow<Instance>>) => {
      if (isIdle) {
        const { service, id } = registered;
        shared.count(idleNameOf(service, id)).set(gate.idleAt(service, id));
      }
      this.#countOf(registered, shared).set(gate.inFlightOf(registered));
      for (const { service } of addressed) {
        if (!this.#through.has(service) && isLimited(service)) {
          this.#through.set(service, shared.count(nameOf(service, "")));
        }
        this.#through.get(service)?.set(gate.inFlightThrough(service));
      }
    };
    gate.watch({ onEnter: tell, onIdle: tell, onEnd: tell });
  }

  at(service: ServiceKey, id: string): number {
    if (this.#shared === undefined) return this.#gate.inFlightAt(service, id);
    return this.#shared.count(nameOf(service, id)).sum();
  }

  /** Like `at`, without idle streams. */
  activeAt(service: ServiceKey, id: string): number {
    const all = this.at(service, id);
    const idle = this.#shared?.count(idleNameOf(service, id)).sum();
    return all - (idle ?? this.#gate.idleAt(service, id));
  }

  /** The attempts that routes and selectors of the service have led to instances of others. */
  through(service: ServiceKey): number {
    if (this.#shared === undefined) return this.#gate.inFlightThrough(service);
    return this.#shared.count(nameOf(service, "")).sum();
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

function idleNameOf(service: ServiceKey, id: string): string {
  return `${service}/${id}/idle`;
}
