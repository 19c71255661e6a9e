/** Since when each node has known a member to be alive, and what it offers. Derived from the trace alone. */

import { getOrCreate } from "../../core/collections/maps.ts";
import type { Handlers } from "./checker.ts";

interface Sighting {
  /** The epoch that is believed alive, and since when; undefined while the member is not. */
  alive: { readonly epoch: number; readonly at: number } | undefined;
  /** The epoch of the newest document that was stored, and when the last part came. */
  stored: { readonly epoch: number; readonly at: number } | undefined;
}

/** Larger meshes send no requests while they recover, and have too many pairs. */
const NODES_MAX = 64;

export class Sightings {
  readonly #byNode = new Map<number, Map<number, Sighting>>();

  readonly on: Required<Pick<Handlers, "stop" | "belief" | "stored">> = {
    stop: ({ node }) => {
      this.#byNode.delete(node);
    },
    belief: ({ at, node, subject, belief, epoch }) => {
      const sighting = this.#of(node, subject);
      if (sighting !== undefined) sighting.alive = belief === "alive" ? { epoch, at } : undefined;
    },
    stored: ({ at, node, owner, epoch }) => {
      const sighting = this.#of(node, owner);
      if (sighting !== undefined) sighting.stored = { epoch, at };
    },
  };

  /** Whether the node has had the member's present life and its document since `since`. */
  hasKnown(node: number, member: number, since: number): boolean {
    const { alive, stored } = this.#byNode.get(node)?.get(member) ?? {};
    if (alive === undefined || alive.epoch !== stored?.epoch) return false;
    return alive.at <= since && stored.at <= since;
  }

  #of(node: number, member: number): Sighting | undefined {
    if (node >= NODES_MAX || member >= NODES_MAX) return undefined;
    const known = getOrCreate(this.#byNode, node, () => new Map());
    return getOrCreate(known, member, () => ({ alive: undefined, stored: undefined }));
  }
}
