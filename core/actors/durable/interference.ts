/**
 * Notices when code of a failed turn has a hand in another turn, which must then fail as well.
 *
 * A queue may start the work of the running turn from the task of a failed one. That work counts as the
 * failed turn's and is dropped, so its own turn must not succeed. And a failed turn may write to objects
 * that the factory or a method has kept. Both show only in the order of promise continuations, whose observation
 * slows the whole process, so it is on only while one of them is possible.
 */
import type { Timer } from "../../seams.ts";
import type { Millis } from "../../types.ts";
import type { ActivationOwner, TurnScope } from "../activation.ts";
import { type Guarded, WriteGuard } from "./write-guard.ts";

/** How long after a failure the objects that other turns may have kept are guarded. */
const GUARD_MS = 30_000;

export interface Interfered extends Guarded {
  /** The running turn has waited for work that counts as that of a failed one. */
  onDependence(): void;
}

export class Interference {
  readonly #subject: Interfered;
  readonly #scope: TurnScope;
  readonly #clock: Pick<ActivationOwner, "at" | "now">;
  #stopObserving: (() => void) | undefined;
  #guard: Timer | undefined;
  #isPreparing = false;
  /** A failed turn has used its context while the running one ran. */
  #isSuspect = false;
  /** Stands for the running code of a failed turn, whose microtasks are being bracketed. */
  #bracket: object | undefined;
  /** The running microtask was queued by a failed turn. */
  #isCausedByFailed = false;
  readonly #settledByFailed = new WeakSet<object>();
  readonly #writes: WriteGuard;

  constructor(subject: Interfered, scope: TurnScope, clock: Pick<ActivationOwner, "at" | "now">) {
    this.#subject = subject;
    this.#scope = scope;
    this.#clock = clock;
    this.#writes = new WriteGuard(subject, scope, clock);
  }

  /** Undefined unless kept objects are being guarded. */
  get writes(): WriteGuard | undefined {
    return this.#guard === undefined ? undefined : this.#writes;
  }

  get trustedBytes(): Uint8Array | undefined {
    return this.#writes.trustedBytes;
  }

  /** V8 reports the continuation of an `await` only if that has begun under observation. */
  prepareGuard(): void {
    this.#isPreparing = true;
    this.#update();
  }

  guardKeptObjects(): void {
    this.#guard?.cancel();
    this.#guard = this.#clock.at((this.#clock.now() + GUARD_MS) as Millis, () => {
      this.#guard = undefined;
      this.#update();
    });
    this.#update();
    this.#writes.onTurnEnd();
  }

  /** A failed turn uses its context while another turn runs. */
  suspect(): void {
    this.#isSuspect = true;
    this.#openBracket();
    this.#update();
  }

  onTurnEnd(): void {
    this.#isSuspect = false;
    this.#isPreparing = false;
    this.#update();
    this.writes?.onTurnEnd();
  }

  end(): void {
    this.#guard?.cancel();
    this.#guard = undefined;
    this.onTurnEnd();
  }

  /** The running turn does something with promises, such as waiting for `awaited`. */
  onRunningActive(awaited?: object): void {
    if (!this.#isSuspect) return;
    const isResultOfFailed = awaited !== undefined && this.#settledByFailed.has(awaited);
    if (this.#isCausedByFailed || isResultOfFailed) this.#subject.onDependence();
  }

  onSettledByFailed(promise: object): void {
    if (this.#isSuspect) this.#settledByFailed.add(promise);
  }

  onFailedResumed(): void {
    if (this.#isSuspect) this.#openBracket();
    this.writes?.onFailedResumed();
  }

  onFailedSuspended(): void {
    this.#closeBracket();
  }

  /** Microtasks run in order, so those between two markers were queued by the code between them. */
  #openBracket(): void {
    if (this.#bracket !== undefined) return;
    const bracket = {};
    // V8 reports no end of a plain callback, or of an `await` that began before the observation.
    const close = () => {
      if (this.#bracket === bracket) this.#closeBracket();
    };
    this.#scope.onceLeft(close);
    this.#bracket = bracket;
    this.#scope.queueMicrotask(() => {
      this.#isCausedByFailed = true;
      close();
    });
  }

  #closeBracket(): void {
    if (this.#bracket === undefined) return;
    this.#bracket = undefined;
    this.#scope.queueMicrotask(() => {
      this.#isCausedByFailed = false;
    });
  }

  #update(): void {
    const isNeeded = this.#isSuspect || this.#isPreparing || this.#guard !== undefined;
    if (isNeeded) this.#stopObserving ??= this.#scope.observe();
    else {
      this.#stopObserving?.();
      this.#stopObserving = undefined;
    }
  }
}
