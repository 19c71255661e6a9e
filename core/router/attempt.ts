/**
 * One attempt to send a request to an instance: its row in the decision record, and its effect on
 * the instance's breaker and latency estimate. However it ends, the breaker's ticket is returned
 * once and the instance's in-flight count drops by one. Attempts outside the mesh have no target,
 * and only a row.
 */
import { GrapevineError } from "../errors.ts";
import type { RawHeaders, ResponseHead } from "../http/message.ts";
import { grpcStatusIn } from "../http2/grpc.ts";
import type { AttemptRecord, Draft } from "../record.ts";
import type { Timer } from "../seams.ts";
import type { Stream } from "../stream/stream.ts";
import type { Millis } from "../types.ts";
import type { InjectedFault } from "./injected-faults.ts";
import type { BreakerTicket, Evidence, RoutingPolicies } from "./policy.ts";
import type { Target } from "./services.ts";

/** If a client gives up sooner, that says nothing about the instance. */
const TELLING_WAIT_MS = 100;

export class Attempt {
  row!: Draft<AttemptRecord>;
  target: Target | undefined;
  /** The fault injected into this attempt. */
  fault: InjectedFault | undefined;
  /** Undefined while the attempt waits for a link. */
  stream: Stream | undefined;
  /** Fires at the attempt timeout set by a route. */
  deadline: Timer | undefined;
  startedAt = 0 as Millis;
  readonly #policies: RoutingPolicies;
  /** The target, unless the outcome must not count for or against it. */
  #judged: Target | undefined;
  #ticket: BreakerTicket = 0;
  /** Whether the outcome was reported to the breaker. */
  #isClassified = false;
  #isOver = false;
  #isHeard = false;

  constructor(policies: RoutingPolicies) {
    this.#policies = policies;
  }

  /** The object must be new or cleared. */
  start(target: Target | undefined, row: Draft<AttemptRecord>, now: Millis): void {
    this.target = this.#judged = target;
    this.row = row;
    this.startedAt = now;
    this.#isClassified = this.#isOver = this.#isHeard = false;
    this.#ticket = target?.breaker.start(now) ?? 0;
    row.breaker = target?.breaker.state(now) ?? "";
    target?.latency.start(now);
  }

  /** A drill for some callers must not eject an instance for all others. */
  inject(fault: InjectedFault): void {
    this.fault = fault;
    this.row.fault = fault.note;
    if (fault.isSelective !== true) return;
    this.#abandon();
    this.#judged = undefined;
  }

  /** Lets go of everything that belongs to its request. */
  clear(): void {
    this.row = this.target = this.fault = this.stream = this.deadline = undefined as never;
    this.#judged = undefined;
  }

  /**
   * The response head has arrived. It decides how the instance is judged, unless the trailers do.
   */
  answered(head: ResponseHead, offsetMs: number, now: Millis): void {
    this.row.headMs = offsetMs;
    this.row.status = head.status;
    if (head.headers.length > 0) this.row.grpcStatus = grpcStatusIn(head.headers);
    this.#hear(now);
    if (this.#judged === undefined) return;
    const { breaker, latency } = this.#judged;
    const evidence = this.#policies.classifyHead(head);
    if (evidence === undefined || evidence === "pending") {
      latency.answered(now - this.startedAt, now);
    }
    if (evidence === "pending") breaker.hear(this.#ticket, now);
    else this.#report(evidence, now);
  }

  /** Moves the attempt to the idle streams. Returns false if it has to stay active. */
  declareIdle(): boolean {
    if (this.#isOver || this.stream?.declareIdle() !== true) return false;
    if (this.target !== undefined) this.target.latency.idle += 1;
    return true;
  }

  ended(trailers: RawHeaders, offsetMs: number, now: Millis): void {
    if (!this.#over(offsetMs, "answered", now)) return;
    if (trailers.length > 0) this.row.grpcStatus = grpcStatusIn(trailers);
    if (!this.#isClassified) this.#report(this.#policies.classifyTrailers(trailers), now);
  }

  failed(error: GrapevineError, offsetMs: number, now: Millis): void {
    if (!this.#over(offsetMs, "failed", now)) return;
    this.row.error = error.short;
    this.row.errorMessage = error.message;
    this.row.executed = error.executed;
    const silentMs = this.row.headMs === null ? now - this.startedAt : 0;
    const evidence = this.#policies.classifyError(error, silentMs);
    if (evidence === undefined) {
      this.#abandon();
      return;
    }
    this.#judged?.breaker.fail(this.#ticket, evidence, now);
    // A long poll that is cut off says as much against hedging as one that is answered.
    if (error.short === "idle_timeout" && silentMs > 0)
      this.#judged?.latency.answered(silentMs, now);
    else if (evidence !== "refusal") this.#judged?.latency.failed(now - this.startedAt, now);
  }

  /** Canceled by the client. If it waited for long without a response, that counts as latency. */
  canceled(offsetMs: number, now: Millis): void {
    if (!this.#over(offsetMs, "canceled", now)) return;
    const { latency } = this.#judged ?? {};
    const elapsedMs = now - this.startedAt;
    if (latency !== undefined && this.row.headMs === null && elapsedMs >= TELLING_WAIT_MS) {
      if (elapsedMs > latency.latencyMs(now)) latency.answered(elapsedMs, now);
    }
    this.#abandon();
  }

  /**
   * Another attempt was answered first. This counts as a timeout if the attempt had enough time.
   */
  lost(hedgeAfterMs: number, offsetMs: number, now: Millis): void {
    const elapsedMs = now - this.startedAt;
    if (elapsedMs < hedgeAfterMs || this.row.rank >= 0) {
      this.canceled(offsetMs, now);
      return;
    }
    if (!this.#over(offsetMs, "canceled", now)) return;
    this.#judged?.breaker.fail(this.#ticket, "timeout", now);
    this.#judged?.latency.failed(elapsedMs, now);
  }

  #report(evidence: Evidence | undefined, now: Millis): void {
    if (this.#judged === undefined) return;
    const { breaker, latency } = this.#judged;
    this.#isClassified = true;
    if (evidence === undefined) {
      breaker.succeed(this.#ticket, now);
      return;
    }
    latency.failed(now - this.startedAt, now);
    if (evidence === "failure" && this.row.rank >= 0) {
      // Requests with the same key always reach the same instance. A poisonous one must not eject
      // it.
      breaker.hear(this.#ticket, now);
      breaker.abandon(this.#ticket);
    } else breaker.fail(this.#ticket, evidence, now);
  }

  /** Replaces the agent's id in the message with its name. */
  named(error: GrapevineError): GrapevineError {
    const { agent = "", agentName = "" } = this.target?.instance ?? {};
    const isKnown = agentName !== "" && agentName !== agent;
    if (!isKnown || !error.message.includes(agent)) return error;
    const { short, message, executed, retryable } = error;
    const named = message.replaceAll(agent, agentName);
    return new GrapevineError(short, named, { cause: error, executed, retryable });
  }

  #hear(now: Millis): void {
    if (!this.#isHeard) this.target?.latency.heard(now);
    this.#isHeard = true;
  }

  #over(offsetMs: number, outcome: AttemptRecord["outcome"], now: Millis): boolean {
    if (this.#isOver) return false;
    this.#isOver = true;
    this.#hear(now);
    this.row.endMs = offsetMs;
    this.row.outcome = outcome;
    this.target?.latency.end();
    if (this.stream?.isIdle === true && this.target !== undefined) this.target.latency.idle -= 1;
    return true;
  }

  #abandon(): void {
    if (!this.#isClassified) this.#judged?.breaker.abandon(this.#ticket);
  }
}
