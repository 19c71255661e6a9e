/**
 * Finds members that send bad signatures. No honest agent does, because it verifies whatever it forwards.
 * Failures are counted in the verifier, so that every kind of record is covered.
 */

import { evictOldest } from "../../core/collections/maps.ts";
import { TokenBucket } from "../../core/rate/token-bucket.ts";
import type { Millis, NodeId } from "../../core/types.ts";

/** Bad signatures that are tolerated from one member. */
const FORGERIES = { perMs: 1 / 1_000, burst: 20 };
const MUTE_MS = 10_000;
/** How long a member is named after its last bad signature. */
const NAMED_MS = 5 * 60_000;
const FORGERS_MAX = 256;

interface Forger {
  readonly name: string;
  readonly bucket: TokenBucket;
  count: number;
  lastAt: Millis;
  /** Undefined if it was never muted. */
  mutedUntil: number | undefined;
}

export class Forgers {
  readonly #forgers = new Map<NodeId, Forger>();
  /** Returns how many signatures have been bad on this node so far. */
  readonly failures: () => number;

  constructor(failures: () => number) {
    this.failures = failures;
  }

  /** For how much longer the peer's packets are not to be read; 0 if they are. */
  mutedForMs(peer: NodeId, now: Millis): number {
    return Math.max(0, (this.#forgers.get(peer)?.mutedUntil ?? now) - now);
  }

  /** Returns true if the peer is muted from now on. */
  blame(peer: NodeId, name: string, count: number, now: Millis): boolean {
    const known = this.#forgers.get(peer);
    const forger: Forger =
      known !== undefined && now - known.lastAt < NAMED_MS
        ? known
        : {
            name,
            bucket: new TokenBucket(FORGERIES, now),
            count: 0,
            lastAt: now,
            mutedUntil: undefined,
          };
    this.#forgers.delete(peer);
    this.#forgers.set(peer, forger);
    evictOldest(this.#forgers, FORGERS_MAX);
    forger.count += count;
    forger.lastAt = now;
    if (forger.bucket.take(count, FORGERIES, now)) return false;
    forger.mutedUntil = now + MUTE_MS;
    return true;
  }

  /** The members that were muted recently, with the number of their bad signatures. */
  named(now: Millis): { readonly agent: string; readonly count: number }[] {
    return [...this.#forgers]
      .filter(([, { mutedUntil, lastAt }]) => mutedUntil !== undefined && now - lastAt < NAMED_MS)
      .map(([, { name, count }]) => ({ agent: name, count }));
  }
}
