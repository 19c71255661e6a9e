/**
 * Remembers refused messages by hash for a while, so that anti-entropy does not fetch a bad
 * document again and again.
 */

import { makeRoom } from "../../core/collections/maps.ts";
import type { Millis, NodeId } from "../../core/types.ts";

interface Refusal {
  readonly owner: NodeId | undefined;
  readonly reason: string;
  readonly until: Millis;
  /** True if the verdict may change with time or with the owner's state. */
  readonly isTemporary: boolean;
}

/** Refused messages by hash. Bounded; the oldest are dropped first. */
export class Quarantine {
  readonly #entries = new Map<string, Refusal>();
  readonly #sizeMax: number;

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  get size(): number {
    return this.#entries.size;
  }

  add(hash: string, refusal: Refusal): void {
    this.#entries.delete(hash);
    makeRoom(this.#entries, this.#sizeMax);
    this.#entries.set(hash, refusal);
  }

  has(hash: string, now: Millis): boolean {
    const entry = this.#entries.get(hash);
    if (entry === undefined) return false;
    if (now < entry.until) return true;
    this.#entries.delete(hash);
    return false;
  }

  /** Drops refusals that were only due to the owner's state at the time. */
  releaseTemporary(owner: NodeId): void {
    for (const [hash, entry] of this.#entries) {
      if (entry.isTemporary && entry.owner === owner) this.#entries.delete(hash);
    }
  }
}
