/** Counts how often a subject recently contradicted an accuser. */

import { makeRoom } from "../../core/collections/maps.ts";
import type { Millis, NodeId } from "../../core/types.ts";

const HALF_LIFE_MS = 300_000;
/** Two contradictions within the half-life. */
const DISCREDITED_FROM = 1.5;
const PAIRS_MAX = 4_096;

export class Contradictions {
  readonly #scores = new Map<string, { readonly score: number; readonly at: Millis }>();

  add(accuser: NodeId, subject: NodeId, now: Millis): void {
    const key = keyOf(accuser, subject);
    const score = this.#scoreOf(key, now) + 1;
    this.#scores.delete(key);
    makeRoom(this.#scores, PAIRS_MAX);
    this.#scores.set(key, { score, at: now });
  }

  isDiscredited(accuser: NodeId, subject: NodeId, now: Millis): boolean {
    return this.#scores.size > 0 && this.#scoreOf(keyOf(accuser, subject), now) >= DISCREDITED_FROM;
  }

  #scoreOf(key: string, now: Millis): number {
    const known = this.#scores.get(key);
    return known === undefined ? 0 : known.score * 0.5 ** ((now - known.at) / HALF_LIFE_MS);
  }
}

function keyOf(accuser: NodeId, subject: NodeId): string {
  return `${accuser} ${subject}`;
}
