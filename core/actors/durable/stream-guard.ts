/**
 * Ends an activation that has open streams once another has saved its actor. Without a turn of its
 * own it would never find out, and its subscribers would silently miss what the other publishes.
 */
import type { Timer } from "../../seams.ts";
import type { Millis } from "../../types.ts";
import type { ActivationOwner } from "../activation.ts";
import type { Batches } from "../store/batches.ts";
import type { ActorId, Token } from "../store/contract.ts";

const CHECK_INTERVAL_MS = 2_000;
/** A host that cannot ask the store for this long cannot rule out a gap. */
const DOUBT_MS_MAX = 10_000;

export interface Guarded {
  readonly actor: ActorId;
  hasStreams(): boolean;
  /** The token of the last commit; undefined while another is under way. */
  restingToken(): Token | undefined;
  stop(): void;
}

export class StreamGuard {
  readonly #guarded: Guarded;
  readonly #batches: Batches;
  readonly #clock: Pick<ActivationOwner, "at" | "now">;
  #timer: Timer | undefined;
  #confirmedAt = 0;
  #isAsking = false;

  constructor(guarded: Guarded, batches: Batches, clock: Pick<ActivationOwner, "at" | "now">) {
    this.#guarded = guarded;
    this.#batches = batches;
    this.#clock = clock;
  }

  onOpened(): void {
    if (this.#timer !== undefined) return;
    this.onConfirmed();
    this.#plan();
  }

  /** The store has accepted a commit, or confirmed the token. */
  onConfirmed(): void {
    this.#confirmedAt = this.#clock.now();
  }

  end(): void {
    this.#timer?.cancel();
  }

  #plan(): void {
    this.#timer = this.#clock.at((this.#clock.now() + CHECK_INTERVAL_MS) as Millis, () => {
      this.#timer = undefined;
      if (!this.#guarded.hasStreams()) return;
      this.#plan();
      this.#check();
    });
  }

  #check(): void {
    const guarded = this.#guarded;
    const token = guarded.restingToken();
    if (token === undefined) return;
    const sinceMs = this.#clock.now() - this.#confirmedAt;
    if (this.#isAsking && sinceMs >= DOUBT_MS_MAX) guarded.stop();
    if (this.#isAsking || sinceMs < CHECK_INTERVAL_MS / 2) return;
    this.#isAsking = true;
    this.#batches.request("tokens", guarded.actor, (current) => {
      this.#isAsking = false;
      if (current === token) this.onConfirmed();
      else if (guarded.restingToken() !== token) return;
      else if (typeof current === "number" || sinceMs >= DOUBT_MS_MAX) guarded.stop();
    });
  }
}
