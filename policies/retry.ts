/**
 * Decides whether and when a failed attempt is retried. It must be certain that the attempt did not
 * run, or safe to run the request twice, and its body must have been kept. Nothing is retried after
 * the response head was forwarded. The number of attempts, the deadline and the retry budget set
 * further limits.
 *
 * A 5xx response may be the fault of a single instance, so a safe request gets one more attempt, at
 * a sibling with room for it. More attempts would multiply the load of a service that fails as a
 * whole.
 *
 * The budget limits the load that retries add to a struggling service: in any window, they are at
 * most a share of the requests, plus a floor that allows quiet callers to retry, too. The sums err
 * on the safe side by one bucket: retries are counted over at least the window, requests over at
 * most the window. Refusals by an agent that is draining, or is not the owner, are redirections
 * that cost the service nothing. Their retries are not charged to the budget, so that a leaving
 * agent loses no request. The threads of an agent earn their shares separately, but have a common floor.
 *
 * Another instance is tried immediately. A retry at the same instance, or after an overload, waits
 * for an exponential delay, half of it random, so that callers do not retry in lockstep.
 */
import type { RequestErrorCode } from "../core/errors.ts";
import { ATTEMPTS_MAX } from "../core/limits.ts";
import type { Retries, RetryDecision, RetryQuestion } from "../core/router/policy.ts";
import type { Random } from "../core/seams.ts";
import type { Millis } from "../core/types.ts";
import type { SharedWindow } from "./shared-window.ts";
import { Window } from "./window.ts";

export type RetryConfig = Readonly<typeof RETRY_DEFAULTS>;

export const RETRY_DEFAULTS = {
  /** Attempts per request, including the first. */
  attemptsMax: ATTEMPTS_MAX,
  /** Retries allowed per request in the window. */
  budgetShare: 0.2,
  /** Retries per second that are always allowed. */
  budgetFloorPerSecond: 10,
  windowSeconds: 10,
  backoffBaseMs: 25,
  backoffMaxMs: 250,
};

const REDIRECTIONS: ReadonlySet<string> = new Set<RequestErrorCode>(["draining", "not_owner"]);

export class ServiceRetries implements Retries {
  readonly #config: RetryConfig;
  readonly #random: Random;
  #share: number;
  #floorPerSecond: number;
  /** First: requests. Second: retries. */
  readonly #window: Window;
  /** With several threads: the retries that their requests have not earned. They are not in `#window`. */
  readonly #fromFloor: SharedWindow | undefined;

  constructor(config: RetryConfig, random: Random, fromFloor?: SharedWindow) {
    this.#fromFloor = fromFloor;
    this.#config = config;
    this.#random = random;
    this.#share = config.budgetShare;
    this.#floorPerSecond = config.budgetFloorPerSecond;
    this.#window = new Window(config.windowSeconds + 1, 1_000);
  }

  configure(share: number, perSecondMin: number): void {
    this.#share = share;
    this.#floorPerSecond = perSecondMin;
  }

  deposit(now: Millis): void {
    this.#window.addFirst(now);
  }

  obstacle(question: RetryQuestion): string | undefined {
    const { error } = question;
    if (question.headForwarded) return "the response head has already been forwarded";
    if (error === undefined) {
      if (!question.safe)
        return "it was answered, and only safe requests are retried after a response";
      if (question.answers > 1) return "two instances gave the same answer";
    } else {
      if (!error.retryable) return `${error.short} cannot be fixed by a retry`;
      if (error.executed !== "no" && !question.idempotent) {
        return "it may have run, and is not safe to run twice";
      }
    }
    if (!question.bodyKept) return "its body is too large to be resent";
    if (question.attempts >= this.#config.attemptsMax) {
      return `${question.attempts} attempts were made`;
    }
    return undefined;
  }

  take(question: RetryQuestion, sameInstance: boolean, now: Millis): RetryDecision {
    const { error, attempts, deadlineLeftMs } = question;
    const delayMs = sameInstance || error?.overloaded ? this.#backoffMs(attempts) : 0;
    if (deadlineLeftMs !== undefined && deadlineLeftMs <= delayMs) {
      return { retry: false, why: "the deadline passes before the retry" };
    }
    if (error === undefined || !REDIRECTIONS.has(error.short)) {
      if (!this.#spend(now)) return { retry: false, why: "the retry budget is spent" };
    }
    return { retry: true, delayMs };
  }

  takeHedge(now: Millis): boolean {
    return this.#spend(now);
  }

  tokens(now: Millis): number {
    const floor = this.#floorPerSecond * this.#config.windowSeconds;
    return Math.max(0, Math.floor(this.#balance(floor - (this.#fromFloor?.sum(now) ?? 0), now)));
  }

  #spend(now: Millis): boolean {
    const fromFloor = this.#fromFloor;
    fromFloor?.refresh(now);
    if (this.tokens(now) < 1) return false;
    if (fromFloor !== undefined && this.#balance(0, now) < 1) fromFloor.add(now);
    else this.#window.addSecond(now);
    return true;
  }

  /** What this thread has earned and not spent, on top of `floor`. */
  #balance(floor: number, now: Millis): number {
    const { windowSeconds } = this.#config;
    const earned = this.#share * this.#window.first(windowSeconds, now);
    const spent = this.#window.second(windowSeconds + 1, now);
    return earned + floor - spent;
  }

  #backoffMs(attempts: number): number {
    const { backoffBaseMs, backoffMaxMs } = this.#config;
    const fullMs = Math.min(backoffBaseMs * 2 ** (attempts - 1), backoffMaxMs);
    return (fullMs / 2) * (1 + this.#random.float());
  }
}
