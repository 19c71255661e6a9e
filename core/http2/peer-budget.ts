/** Bounds what a peer may cost beyond its requests. */
import { type Rate, TokenBucket } from "../rate/token-bucket.ts";
import type { Millis } from "../types.ts";

/** Frames that are cheap to send and costly to handle: pings, settings, continuations. */
const NUISANCES: Rate = { perMs: 2, burst: 2_000 };
/** A reset request may have cost as much as any other, but its client does not wait for a response. */
const RESETS: Rate = { perMs: 0.5, burst: 200 };
/**
 * Requests that a pause has delayed. A client with short timeouts resets all of them, which must not cause the next
 * pause. Most have not even begun, and cost little.
 */
const DELAYED: Rate = { perMs: 1, burst: 1_000 };
/** How many resets a client may send after a pause. */
const RESETS_AFTER_PAUSE = 50;

/** The instance has to read each of them, on a connection that other clients share. */
const TINY_FRAMES: Rate = { perMs: 100, burst: 5_000 };
const TINY_FRAME_BYTES = 32;
const TINY_FRAMES_AFTER_PAUSE = 500;
const EARNED_PINGS_MAX = 16;

export class PeerBudget {
  readonly #nuisances: TokenBucket;
  readonly #resets: TokenBucket;
  readonly #delayed: TokenBucket;
  readonly #tinyFrames: TokenBucket;
  #earnedPings = 0;

  constructor(now: Millis) {
    this.#nuisances = new TokenBucket(NUISANCES, now);
    this.#resets = new TokenBucket(RESETS, now);
    this.#delayed = new TokenBucket(DELAYED, now);
    this.#tinyFrames = new TokenBucket(TINY_FRAMES, now);
  }

  /** To estimate the bandwidth, gRPC libraries answer DATA with a ping, as often as once per round trip. */
  onDataSent(): void {
    if (this.#earnedPings < EARNED_PINGS_MAX) this.#earnedPings += 1;
  }

  /** Returns false if the ping counts as a nuisance. */
  takeEarnedPing(): boolean {
    if (this.#earnedPings === 0) return false;
    this.#earnedPings -= 1;
    return true;
  }

  /** Returns false if the peer has sent too many. */
  takeNuisance(now: Millis): boolean {
    return this.#nuisances.take(1, NUISANCES, now);
  }

  /** Returns for how long a client has to pause after a reset: mostly 0. */
  takeReset(now: Millis): number {
    if (this.#resets.take(1, RESETS, now)) return 0;
    return this.#resets.waitMs(RESETS, RESETS_AFTER_PAUSE);
  }

  /** The same for a DATA frame. */
  takeData(bytes: number, now: Millis): number {
    if (bytes >= TINY_FRAME_BYTES || this.#tinyFrames.take(1, TINY_FRAMES, now)) return 0;
    return this.#tinyFrames.waitMs(TINY_FRAMES, TINY_FRAMES_AFTER_PAUSE);
  }

  /** The same for a request that a pause has delayed, or that has not begun. */
  takeDelayed(now: Millis): number {
    if (this.#delayed.take(1, DELAYED, now)) return 0;
    return this.#delayed.waitMs(DELAYED, RESETS_AFTER_PAUSE);
  }
}
