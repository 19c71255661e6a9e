/**
 * One run of a durable actor's method, timer or factory. It is the asynchronous context of all code
 * that starts there, so code that outlives a failed turn is known, and kept from having effects.
 */
import { GrapevineError } from "../../errors.ts";
import type { Timer } from "../../seams.ts";
import type { Millis } from "../../types.ts";
import type { ActivationOwner, Serving } from "../activation.ts";
import type { ActorCall } from "../call.ts";
import { encodeValue } from "../values.ts";

export class Attempt implements Serving {
  hasFailed = false;
  /** What errors call it: the name of a method, or "a timer". */
  readonly label: string;
  readonly attempts: Attempts;
  #remains: unknown;
  #remainsBytes: Uint8Array | undefined;
  #isReported = false;
  /** Run when the turn ends, with whether it has succeeded. */
  #endCallbacks: ((isKept: boolean) => void)[] | undefined;

  constructor(attempts: Attempts, label: string) {
    this.attempts = attempts;
    this.label = label;
  }

  get serving(): ActorCall | undefined {
    return this.attempts.activation.serving;
  }

  onUnhandled(reason: unknown): void {
    this.attempts.activation.onUnhandled(reason);
  }

  refuseCall(): GrapevineError | undefined {
    return this.hasFailed ? this.refuse("called an actor") : undefined;
  }

  /** The state of a failed turn, which nothing else sees. */
  get remains(): unknown {
    if (!this.#isReported) this.attempts.watch(this, 0);
    return this.#remains;
  }

  get remainsBytes(): number {
    return this.#remainsBytes?.length ?? 0;
  }

  /** Reports the first thing that the turn does after it has failed. */
  refuse(what: string): GrapevineError {
    const { type, key } = this.attempts.activation;
    const text = `${type}/${key} ${what} after ${this.label} had failed, which has no effect`;
    const remedy =
      "let all branches end before a method throws, as Promise.allSettled does, and keep no " +
      "reference into ctx.state between turns";
    const error = new GrapevineError("state_invalid", `${text}; ${remedy}`, { executed: "no" });
    if (!this.#isReported) this.attempts.owner.report(error);
    this.#isReported = true;
    return error;
  }

  onEnd(callback: (isKept: boolean) => void): void {
    this.#endCallbacks ??= [];
    this.#endCallbacks.push(callback);
  }

  keep(): void {
    this.#end(true);
  }

  fail(remains: unknown, bytes: Uint8Array | undefined): void {
    this.hasFailed = true;
    this.#remains = remains;
    this.#remainsBytes = bytes;
    this.#end(false);
  }

  /** Reports a change to the remains. Returns whether there is still something to report. */
  checkRemains(): boolean {
    if (this.#isReported) return false;
    const [before, now] = [this.#remainsBytes, bytesOf(this.#remains)];
    const isSame = before && now ? Buffer.compare(before, now) === 0 : before === now;
    if (!isSame) this.refuse("changed its state");
    return isSame;
  }

  #end(isKept: boolean): void {
    const callbacks = this.#endCallbacks ?? [];
    this.#endCallbacks = undefined;
    for (const callback of callbacks) callback(isKept);
  }
}

interface Attempter extends Serving {
  readonly type: string;
  readonly key: string;
  /** The asynchronous context of the running code. */
  currentScope(): Serving | undefined;
}

/** Failed turns whose remains are watched: the first, which earlier turns may share, and the latest. */
const WATCHED_MAX = 4;
const CHECK_MS_FIRST = 250;
const CHECK_MS_LAST = 64_000;
/** Keeps the checks before turns to about a tenth of the time, however large the state is. */
const CHECKED_BYTES_PER_MS = 10_000;

/** The attempts of one activation. A write through a reference is found by comparing bytes. */
export class Attempts {
  readonly activation: Attempter;
  readonly owner: Pick<ActivationOwner, "at" | "now" | "report">;
  /** Undefined between turns. */
  running: Attempt | undefined;
  /** Those that have succeeded, and fail after all if their commit does. */
  #unsaved: Attempt[] = [];
  #watched: Attempt[] = [];
  #checkedAt = 0;
  #timer: Timer | undefined;
  #timerDelayMs = 0;
  #isOver = false;

  constructor(activation: Attempter, owner: Attempts["owner"]) {
    this.activation = activation;
    this.owner = owner;
  }

  begin(label: string): void {
    if (this.#watched.length > 0) {
      const bytes = this.#watched.reduce((sum, { remainsBytes }) => sum + remainsBytes, 0);
      const pauseMs = Math.floor(bytes / CHECKED_BYTES_PER_MS);
      if (this.owner.now() - this.#checkedAt >= pauseMs) this.#check();
    }
    this.running = new Attempt(this, label);
  }

  /** The attempt to which the running code belongs, if that has failed. */
  readonly failed = (): Attempt | undefined => {
    const scope = this.activation.currentScope();
    return scope instanceof Attempt && scope.hasFailed && scope.attempts === this
      ? scope
      : undefined;
  };

  /** The running attempt, unless the running code is left over from an earlier one. */
  get own(): Attempt | undefined {
    const scope = this.activation.currentScope();
    const isEarlier = scope instanceof Attempt && scope.attempts === this && scope !== this.running;
    return isEarlier ? undefined : this.running;
  }

  keep(): void {
    if (this.running === undefined) return;
    this.running.keep();
    this.#unsaved.push(this.running);
    this.running = undefined;
  }

  onSaved(): void {
    this.#unsaved.length = 0;
  }

  /** Nothing more is stored, so all turns since the last commit have failed. */
  abandon(state: unknown): void {
    this.keep();
    const bytes = this.#unsaved.length === 0 ? undefined : bytesOf(state);
    for (const attempt of this.#unsaved.splice(0)) attempt.fail(state, bytes);
  }

  fail(remains: unknown): void {
    const attempt = this.running;
    this.running = undefined;
    attempt?.fail(remains, bytesOf(remains));
    if (attempt !== undefined) this.watch(attempt, CHECK_MS_FIRST);
  }

  watch(attempt: Attempt, delayMs: number): void {
    if (this.#isOver) return;
    if (!this.#watched.includes(attempt) && this.#watched.push(attempt) > WATCHED_MAX) {
      this.#watched.splice(1, 1)[0]?.checkRemains();
    }
    if (this.#timer === undefined || delayMs < this.#timerDelayMs) this.#checkAfter(delayMs);
  }

  /** The activation has ended. */
  end(): void {
    this.#isOver = true;
    this.#timer?.cancel();
    this.#check();
  }

  #checkAfter(delayMs: number): void {
    this.#timer?.cancel();
    this.#timerDelayMs = delayMs;
    this.#timer = this.owner.at((this.owner.now() + delayMs) as Millis, () => {
      this.#timer = undefined;
      this.#check();
      if (this.#watched.length === 0 || delayMs >= CHECK_MS_LAST) return;
      this.#checkAfter(Math.max(CHECK_MS_FIRST, 2 * delayMs));
    });
  }

  #check(): void {
    this.#watched = this.#watched.filter((attempt) => attempt.checkRemains());
    this.#checkedAt = this.owner.now();
  }
}

function bytesOf(state: unknown): Uint8Array | undefined {
  try {
    return new Uint8Array(encodeValue(state, true));
  } catch {
    return undefined;
  }
}
