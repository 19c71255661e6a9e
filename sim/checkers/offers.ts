/**
 * Which nodes offer which instances, as acknowledged, and since when. Derived from the trace alone.
 */

import { getOrCreate } from "../../core/collections/maps.ts";
import type { TraceEventOf } from "../trace.ts";

export interface Offer {
  readonly isThere: boolean;
  /** Since when, in microseconds. */
  readonly at: number;
}

export class Offers {
  /** By service, instance and node. */
  readonly #byService = new Map<string, Map<string, Map<number, Offer>>>();
  readonly #started = new Set<number>();

  /**
   * A node that has lost its disk no longer offers its earlier instances. The first registrations
   * precede the first start.
   */
  onStart({ node, disk }: TraceEventOf<"start">): void {
    if (disk !== "kept" && this.#started.has(node)) {
      for (const instances of this.#byService.values()) {
        for (const nodes of instances.values()) nodes.delete(node);
      }
    }
    this.#started.add(node);
  }

  on({
    kind,
    at,
    node,
    instance,
  }: TraceEventOf<"registered"> | TraceEventOf<"deregistered">): void {
    const service = instance.slice(0, instance.lastIndexOf("/"));
    const instances = getOrCreate(this.#byService, service, () => new Map());
    const nodes = getOrCreate(instances, instance, () => new Map());
    nodes.set(node, { isThere: kind === "registered", at });
  }

  of(service: string): ReadonlyMap<string, ReadonlyMap<number, Offer>> {
    return this.#byService.get(service) ?? new Map();
  }
}
