/**
 * One run of a durable actor's method, timer or factory. It is the asynchronous context of all code
 * that starts there, so code that outlives a failed turn is known, and kept from having effects.
 */
import { GrapevineError } from "../../errors.ts";
import type { Timer } from "../../seams.ts";
import type { Millis } from "../../types.ts";
import type { ActivationOwner, Serving, TurnScope } from "../activation.ts";
import type { ActorCall } from "../call.ts";
import { decodeCopy, encodeValue, isSameEncoding } from "../values.ts";
import { type Interfered, Interference } from "./interference.ts";
import { isCheckDue } from "./limits.ts";

/** What a rollback leaves to the failed turn. */
export interface Remains {
  /** The part of the state to which it may hold references. */
  readonly held: unknown;
  /** Makes a whole state of that, when the turn asks for one. */
  readonly complete?: () => unknown;
}

/** What attempts need of the state. */
export interface SharedState {
  readonly value: unknown;
  /** Whether turns reach parts of it without `ctx.state`. */
  readonly isKeptByFactory: boolean;
  /** Whether the last rollback has spared objects that an earlier method may have kept. */
  readonly hasSparedObjects: boolean;
  /** Goes back to earlier contents, without replacing objects. */
  restore(contents: unknown): void;
}

export class Attempt implements Serving {
  hasFailed = false;
  /** Why the turn must fail, whatever its method does. */
  taint: GrapevineError | undefined;
  /** What errors call it: the name of a method, or "a timer". */
  readonly label: string;
  readonly attempts: Attempts;
  #remains: unknown;
  #complete: (() => unknown) | undefined;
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

  onResumed(): void {
    this.attempts.onResumed(this);
  }

  onAwait(promise: object | undefined): void {
    this.attempts.onAwait(this, promise);
  }

  onSettled(promise: object): void {
    this.attempts.onSettled(this, promise);
  }

  onSuspended(): void {
    this.attempts.onSuspended(this);
  }

  onReturned(): void {
    if (!this.hasFailed) this.attempts.onSuspended(this);
  }

  /** The state of a failed turn, which nothing else sees. */
  get remains(): unknown {
    if (this.#complete !== undefined) {
      this.checkRemains();
      this.#remains = this.#complete();
      this.#remainsBytes = bytesOf(this.#remains);
      this.#complete = undefined;
    }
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

  fail({ held, complete }: Remains, bytes: Uint8Array | undefined): void {
    this.hasFailed = true;
    this.#remains = held;
    this.#complete = complete;
    this.#remainsBytes = bytes;
    this.#end(false);
  }

  /** Reports a change to the remains. Returns whether there is still something to report. */
  checkRemains(): boolean {
    if (this.#isReported) return false;
    const isSame = isSameEncoding(this.#remainsBytes, bytesOf(this.#remains));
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
  readonly scope: TurnScope | undefined;
  stop(): void;
}

/** Failed turns whose remains are watched: the first, which earlier turns may share, and the latest. */
const WATCHED_MAX = 4;
const CHECK_MS_FIRST = 250;
const CHECK_MS_LAST = 64_000;

/** The attempts of one activation. A write through a reference is found by comparing bytes. */
export class Attempts implements Interfered {
  readonly activation: Attempter;
  readonly owner: Pick<ActivationOwner, "at" | "now" | "report">;
  /** Undefined between turns. */
  running: Attempt | undefined;
  /** Undefined until the state is loaded. */
  state: SharedState | undefined;
  epoch = 0;
  #interference: Interference | undefined;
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
      if (isCheckDue(bytes, this.owner.now() - this.#checkedAt)) this.#check();
    }
    if (this.isKeptByFactory) this.#watchInterference()?.prepareGuard();
    this.running = new Attempt(this, label);
    this.epoch += 1;
  }

  /** The attempt to which the running code belongs, if that has failed. */
  readonly failed = (): Attempt | undefined => {
    const scope = this.activation.scope?.current();
    if (!(scope instanceof Attempt && scope.hasFailed && scope.attempts === this)) {
      this.#interference?.writes?.onOtherActive();
      return undefined;
    }
    if (this.running !== undefined) this.#watchInterference()?.suspect();
    return scope;
  };

  /** The running attempt, unless the running code is left over from an earlier one. */
  get own(): Attempt | undefined {
    const scope = this.activation.scope?.current();
    const isEarlier = scope instanceof Attempt && scope.attempts === this && scope !== this.running;
    return isEarlier ? undefined : this.running;
  }

  keep(): void {
    if (this.running === undefined) return;
    this.running.keep();
    this.#unsaved.push(this.running);
    this.#endTurn();
  }

  onSaved(): void {
    this.#unsaved.length = 0;
  }

  /** Nothing more is stored, so all turns since the last commit have failed. */
  abandon(state: unknown): void {
    this.keep();
    const bytes = this.#unsaved.length === 0 ? undefined : bytesOf(state);
    for (const attempt of this.#unsaved.splice(0)) attempt.fail({ held: state }, bytes);
  }

  fail(remains: Remains): void {
    const attempt = this.running;
    if (attempt === undefined) return;
    this.#endTurn();
    attempt.fail(remains, bytesOf(remains.held));
    this.watch(attempt, CHECK_MS_FIRST);
    const isExposed = this.isKeptByFactory || this.state?.hasSparedObjects === true;
    if (isExposed) this.#watchInterference()?.guardKeptObjects();
  }

  get isKeptByFactory(): boolean {
    return this.state?.isKeptByFactory === true;
  }

  stateBytes(): Uint8Array | undefined {
    return bytesOf(this.state?.value);
  }

  onResumed(attempt: Attempt): void {
    if (attempt === this.running) this.#interference?.onRunningActive();
    else if (attempt.hasFailed) this.#interference?.onFailedResumed();
    else this.#interference?.writes?.onLeftoverResumed();
  }

  onAwait(attempt: Attempt, promise: object | undefined): void {
    if (attempt === this.running) this.#interference?.onRunningActive(promise);
    this.#onActive(attempt);
  }

  onSettled(attempt: Attempt, promise: object): void {
    if (attempt === this.running) this.#interference?.onRunningActive();
    else if (attempt.hasFailed) this.#interference?.onSettledByFailed(promise);
    this.#onActive(attempt);
  }

  onSuspended(attempt: Attempt): void {
    if (attempt.hasFailed) {
      this.#interference?.onFailedSuspended();
      this.#undoWriteOf(attempt);
    } else this.#interference?.writes?.onOtherSuspended();
  }

  /** The state with what successful turns are known to have changed since the last turn. */
  get trustedBytes(): Uint8Array | undefined {
    return this.#interference?.trustedBytes;
  }

  #onActive(attempt: Attempt): void {
    if (attempt.hasFailed) this.#undoWriteOf(attempt);
    else this.#interference?.writes?.onOtherActive();
  }

  #undoWriteOf(failed: Attempt): void {
    const before = this.#interference?.writes?.onFailedActive();
    if (before === undefined) return;
    if (this.running === undefined) this.state?.restore(decodeCopy(before));
    else this.#taint(`${failed.label} had failed, and has changed the state meanwhile`);
    // The same stretch of code may write again.
    this.#interference?.writes?.onFailedResumed();
    failed.refuse("changed its state");
  }

  onDependence(): void {
    const remedy = "bind the tasks of a queue with AsyncResource.bind";
    this.#taint(`it has waited for work that counts as that of a failed turn; ${remedy}`);
  }

  #taint(why: string): void {
    const { running } = this;
    if (running === undefined) return;
    const what = `${running.label} of ${this.activation.type}/${this.activation.key} is not saved`;
    const options = { executed: "unknown", saved: "no" } as const;
    running.taint ??= new GrapevineError("state_invalid", `${what}: ${why}`, options);
    // The factory makes new queues and references, which the failed turn does not hold.
    this.activation.stop();
  }

  #endTurn(): void {
    this.running = undefined;
    this.epoch += 1;
    this.#interference?.onTurnEnd();
  }

  #watchInterference(): Interference | undefined {
    const { scope } = this.activation;
    if (scope === undefined || this.#isOver) return undefined;
    this.#interference ??= new Interference(this, scope, this.owner);
    return this.#interference;
  }

  watch(attempt: Attempt, delayMs: number): void {
    if (this.#isOver) return;
    if (!this.#watched.includes(attempt) && this.#watched.push(attempt) > WATCHED_MAX) {
      const [evicted] = this.#watched.splice(1, 1);
      if (isCheckDue(evicted?.remainsBytes ?? 0, 0)) evicted?.checkRemains();
    }
    if (this.#timer === undefined || delayMs < this.#timerDelayMs) this.#checkAfter(delayMs);
  }

  /** The activation has ended. */
  end(): void {
    this.#isOver = true;
    this.#interference?.end();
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
