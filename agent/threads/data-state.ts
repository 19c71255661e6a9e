/** What the data paths of this agent are doing, in all of its threads. */

import { setImmediate } from "node:timers/promises";
import type { Counter } from "../../core/inbound/inbound-policy.ts";
import type { BreakerState } from "../../core/router/policy.ts";
import type { RequestsSnapshot } from "../../core/router/requests.ts";
import type { InstanceView, LocalInstance } from "../../core/view.ts";
import type { MeshNode } from "../../node/mesh-node.ts";
import type { AdmissionSnapshot } from "../../policies/admission.ts";
import type { DataThreads } from "./data-threads.ts";
import { mergeAdmission, mergeCounters, mergeRequests, worstBreaker } from "./merged-state.ts";

const SETTLED_MS_MAX = 1_000;

export class DataState {
  readonly #node: () => MeshNode<LocalInstance>;
  readonly #threads: DataThreads | undefined;

  constructor(node: () => MeshNode<LocalInstance>, threads: DataThreads | undefined) {
    this.#node = node;
    this.#threads = threads;
  }

  links(): number {
    const others = this.#threads?.states() ?? [];
    return others.reduce((sum, { links }) => sum + links, this.#node().links.snapshot().length);
  }

  requests(): RequestsSnapshot {
    const own = this.#node().requests.snapshot();
    // One thread, too, may list a service several times: once for each parent with settings.
    const others = this.#threads?.states().map(({ requests }) => requests) ?? [];
    return mergeRequests([own, ...others]);
  }

  counters(): readonly Counter[] {
    const own = this.#node().snapshot().counters;
    if (this.#threads === undefined) return own;
    const others = this.#threads.states().flatMap(({ counters }) => counters);
    return mergeCounters([...own, ...others], this.#threads.ended.counters);
  }

  admission(): readonly AdmissionSnapshot[] {
    const own = this.#node().snapshot().admission;
    if (this.#threads === undefined) return own;
    const others = this.#threads.states().flatMap(({ admission }) => admission);
    return mergeAdmission([...own, ...others], this.#threads.ended.admission);
  }

  breakerOf(instance: InstanceView): BreakerState {
    const own = this.#node().requests.breakerOf(instance);
    const others = this.#threads?.breakersOf(instance) ?? [];
    return others.length === 0 ? own : worstBreaker([own, ...others]);
  }

  /**
   * Resolves once the other threads know what the main thread knows now, and have reported the requests that are
   * over. A thread that does not respond is not waited for.
   */
  async settled(): Promise<void> {
    if (this.#threads === undefined) return;
    const timeout = Promise.withResolvers<void>();
    const timer = setTimeout(timeout.resolve, SETTLED_MS_MAX);
    await Promise.race([this.#threads.ask({ kind: "settle" }), timeout.promise]);
    clearTimeout(timer);
    // Their records are read after the turn in which they arrive.
    await setImmediate();
  }
}
