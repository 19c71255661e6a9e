/** Lets calls that arrive as bytes share the target of their actor, and with it the lookups of earlier calls. */
import type { ServiceKey } from "../types.ts";
import { CallTarget } from "./call.ts";

const TARGETS_MAX = 10_000;

export class CallTargets {
  readonly #services = new Map<ServiceKey, Map<string, CallTarget>>();
  #size = 0;

  of(service: ServiceKey, key: string): CallTarget {
    return this.#services.get(service)?.get(key) ?? this.#add(new CallTarget(service, key));
  }

  #add(target: CallTarget): CallTarget {
    if (this.#size >= TARGETS_MAX) {
      this.#services.clear();
      this.#size = 0;
    }
    const keys = this.#services.get(target.service) ?? new Map<string, CallTarget>();
    this.#services.set(target.service, keys.set(target.key, target));
    this.#size += 1;
    return target;
  }
}
