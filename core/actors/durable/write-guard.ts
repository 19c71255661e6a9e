/**
 * Tells whose writes through kept references are, by comparing the state before and after a stretch
 * of code. It learns of stretches from the observation of promises, which shows no bare callbacks.
 */
import type { ActivationOwner, TurnScope } from "../activation.ts";
import { isSameEncoding } from "../values.ts";
import { isCheckDue } from "./limits.ts";

export interface Guarded {
  /** Changes whenever a turn begins or ends. */
  readonly epoch: number;
  /** Such an actor is guarded whatever that costs, because its methods surely share objects. */
  readonly isKeptByFactory: boolean;
  /** Undefined if the state cannot be encoded. */
  stateBytes(): Uint8Array | undefined;
}

interface Checkpoint {
  readonly epoch: number;
  readonly bytes: Uint8Array;
  comparisons: number;
}

/** Bounds the cost of a failed turn that makes many promises at once. */
const COMPARISONS_MAX = 16;

export class WriteGuard {
  readonly #subject: Guarded;
  readonly #scope: TurnScope;
  readonly #clock: Pick<ActivationOwner, "now">;
  /** Only failed turns have run since it was taken. */
  #checkpoint: Checkpoint | undefined;
  #trusted: Checkpoint | undefined;
  /** The running code is left over from a successful turn, and began with the trusted state. */
  #isTrusting = false;
  #encodedAt = 0;
  #encodedBytes = 0;

  constructor(subject: Guarded, scope: TurnScope, clock: Pick<ActivationOwner, "now">) {
    this.#subject = subject;
    this.#scope = scope;
    this.#clock = clock;
  }

  /** The state with what successful turns are known to have changed since the last turn. */
  get trustedBytes(): Uint8Array | undefined {
    return this.#trusted?.epoch === this.#subject.epoch ? this.#trusted.bytes : undefined;
  }

  onTurnEnd(): void {
    this.#takeCheckpoint();
    this.#trusted = this.#subject.isKeptByFactory ? this.#checkpoint : undefined;
    this.#isTrusting = false;
  }

  /** A continuation of a turn that has succeeded begins. */
  onLeftoverResumed(): void {
    const trusted = this.trustedBytes;
    this.#isTrusting = trusted !== undefined && isSameEncoding(trusted, this.#encode());
  }

  /** Code that does not belong to a failed turn uses a promise or its context. */
  onOtherActive(): void {
    this.#checkpoint = undefined;
  }

  onOtherSuspended(): void {
    this.#takeCheckpoint();
    if (this.#isTrusting) this.#trusted = this.#checkpoint;
    this.#isTrusting = false;
  }

  onFailedResumed(): void {
    this.#takeCheckpoint();
  }

  /**
   * Returns the former state, if the failed turn has changed it. An `await` that began before the
   * observation resumes unseen, so its code is judged between the promises that it settles or makes.
   */
  onFailedActive(): Uint8Array | undefined {
    const checkpoint = this.#checkpoint;
    if (checkpoint?.epoch !== this.#subject.epoch) {
      this.#takeCheckpoint();
      return undefined;
    }
    checkpoint.comparisons += 1;
    if (checkpoint.comparisons > COMPARISONS_MAX && !this.#isAffordable()) return undefined;
    if (isSameEncoding(checkpoint.bytes, this.#encode())) return undefined;
    this.#checkpoint = undefined;
    return checkpoint.bytes;
  }

  #takeCheckpoint(): void {
    const bytes = this.#isAffordable() ? this.#encode() : undefined;
    const checkpoint = bytes && { epoch: this.#subject.epoch, bytes, comparisons: 0 };
    this.#checkpoint = checkpoint;
    if (checkpoint === undefined) return;
    // What follows may be a bare callback of any turn.
    this.#scope.afterMicrotasks(() => {
      if (this.#checkpoint === checkpoint) this.#checkpoint = undefined;
    });
  }

  #isAffordable(): boolean {
    if (this.#subject.isKeptByFactory) return true;
    return isCheckDue(this.#encodedBytes, this.#clock.now() - this.#encodedAt);
  }

  #encode(): Uint8Array | undefined {
    const bytes = this.#subject.stateBytes();
    this.#encodedAt = this.#clock.now();
    this.#encodedBytes = bytes?.length ?? 0;
    return bytes;
  }
}
