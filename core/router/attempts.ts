/**
 * The attempts of one request: what was tried, and what to try next. Each choice uses the newest
 * view, and is added to the request's decision record.
 */

import { GrapevineError, type RequestErrorCode } from "../errors.ts";
import { isSafe } from "../http/idempotence.ts";
import type { RequestHead } from "../http/message.ts";
import {
  ATTEMPTS_MAX,
  CANDIDATES_RECORDED_MAX,
  PROBE_WAIT_MS_MAX,
  RECORDED_TEXT_CHARS_MAX,
} from "../limits.ts";
import type { Privacy } from "../privacy.ts";
import type { AttemptRecord, CandidateRecord, DecisionRecord, Draft } from "../record.ts";
import type { Clock, Random } from "../seams.ts";
import type { Millis } from "../types.ts";
import type { MeshView } from "../view.ts";
import { AppliedPrivacy } from "./applied-privacy.ts";
import type { CandidateChoice, CandidateQuestion, CandidateSearch, Tried } from "./candidates.ts";
import { draftAttempt, draftRecord } from "./draft-record.ts";
import { type MeshDestination, type OutboundRequest, workloadOf } from "./front.ts";
import type { Retries, RetryQuestion, RoutingPolicies } from "./policy.ts";
import { misdirected, noCandidate, unknownService } from "./refusals.ts";
import type { RetryRule } from "./routing.ts";
import type { ServiceState, Services, Target } from "./services.ts";

/** The inputs to a choice. */
export interface ChoiceOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** The newest view of the mesh. */
  readonly view: () => MeshView;
  readonly policies: RoutingPolicies;
  readonly privacy?: Privacy | undefined;
  /** Returns the SPIFFE id of a workload on this host; for "", that of the host itself. */
  readonly callerOf?: (workload: string) => string;
}

/** A next attempt, at once or after a pause, or why there is none. */
export type NextAttempt =
  | { readonly kind: "now"; readonly choice: CandidateChoice }
  | { readonly kind: "later"; readonly delayMs: number }
  | { readonly kind: "none"; readonly why: string };

const BACKOFF_MS_MAX = 60_000;

const PROBE_PAUSE_MS_MIN = 2;
/** Errors that rule out the instance's agent, and therefore all instances on it. */
const PEER_ERRORS: ReadonlySet<string> = new Set<RequestErrorCode>([
  "unreachable",
  "link_reset",
  "draining",
]);

const NONE: readonly never[] = [];

/** Overwritten for each search. */
const question: Draft<CandidateQuestion> = {
  key: undefined,
  named: undefined,
  port: 0,
  attempt: 0,
  tried: NONE,
  retryable: false,
  privacy: undefined,
  dataRules: undefined,
};

export class Attempts {
  record!: Draft<DecisionRecord>;
  rows: readonly Draft<AttemptRecord>[] = NONE;
  readonly privacy: AppliedPrivacy;
  readonly #options: ChoiceOptions;
  readonly #services: Services;
  readonly #search: CandidateSearch;
  #key: string | undefined;
  #isKeyDerived = false;
  #tried: readonly Tried[] = NONE;
  #state: ServiceState | undefined;
  /** Attempts that were answered with 5xx. */
  #answers = 0;
  /**
   * The request could have been retried safely, but the mesh had no instance or no budget for it.
   */
  #isGivenUp = false;

  constructor(options: ChoiceOptions, services: Services, search: CandidateSearch) {
    this.#options = options;
    this.#services = services;
    this.#search = search;
    this.privacy = new AppliedPrivacy(options.privacy);
  }

  /** Drafts the record of a request. */
  open(id: string, request: OutboundRequest): void {
    const { clock, callerOf } = this.#options;
    this.#key = request.key;
    this.#isKeyDerived = false;
    this.privacy.open(request);
    this.record = draftRecord(id, request, clock.wall());
    this.record.caller = callerOf?.(workloadOf(request.user) ?? "") ?? null;
  }

  /** Forgets the request; its record now belongs to those who read it. */
  clear(): void {
    this.record = this.#key = this.#state = undefined as never;
    this.rows = this.#tried = NONE;
    this.#answers = 0;
    this.#isGivenUp = false;
  }

  /** Returns the row of a new attempt. */
  add(choice: CandidateChoice | undefined, startMs: number): Draft<AttemptRecord> {
    this.rows = draftAttempt(this.rows, choice, startMs);
    this.record.attempts = this.rows;
    if (choice !== undefined) this.privacy.addInstance(choice.target.instance);
    return this.rows[this.rows.length - 1] as Draft<AttemptRecord>;
  }

  /** Sets the key determined by the service's settings. A key from the caller takes precedence. */
  balanceBy(key: string | undefined): void {
    if (key === undefined || this.#key !== undefined) return;
    this.#key = key;
    this.#isKeyDerived = true;
    this.record.key = key.slice(0, RECORDED_TEXT_CHARS_MAX);
  }

  /** The last change to the record. */
  redact(): void {
    const isKeySecret = this.#isKeyDerived && this.#state?.settings.isKeySecret !== false;
    this.privacy.redact(this.record, isKeySecret);
  }

  /** Each new request adds to the service's retry budget. */
  deposit(now: Millis): void {
    this.#state?.policies.retries.deposit(now);
  }

  /**
   * Whether callers further up should not retry, because this request was already retried or could
   * not be.
   */
  get isGivenUp(): boolean {
    return this.#isGivenUp || this.rows.length > 1;
  }

  /** Retries left in the service's budget. */
  tokens(now: Millis): number {
    return this.#state?.policies.retries.tokens(now) ?? 0;
  }

  /** Returns the candidate for the next attempt, which is valid until the next search, or why there is none. */
  search(to: MeshDestination, head: RequestHead, now: Millis): CandidateChoice | GrapevineError {
    const view = this.#options.view();
    const state = this.#services.find(to.service, view, to.parent);
    this.#state = state;
    this.record.viewVersion = view.version;
    if (state === undefined) return unknownService(to.service, view);
    this.record.settings = state.settings.source;
    question.key = this.#key;
    question.named = to.instance;
    question.port = to.port;
    question.attempt = this.rows.length + 1;
    question.tried = this.#tried;
    question.retryable = isSafe(head) && this.#answers === 0;
    const { privacy } = this.#options;
    question.privacy = privacy?.hasRegions === true ? privacy : undefined;
    question.dataRules = this.privacy.rules;
    const error = misdirected(state, question, head.kind);
    if (error !== undefined) return error;
    this.record.ringVersion = state.ring.version;
    const search = this.#search;
    const choice = search.run(state, view, question, now);
    this.record.preference = search.preference;
    this.#noteCandidates(search.notes);
    return choice ?? noCandidate(state.view, question, search.tally);
  }

  /**
   * After a search that found only open breakers: the pause before the next search, if a probe is
   * about to show whether the service has recovered. Pauses grow with the probe's age, so a
   * waiting request searches a few times at most.
   */
  awaitProbe(now: Millis): number | undefined {
    let since = Number.NEGATIVE_INFINITY;
    for (const { breaker } of this.#state?.targets ?? NONE) {
      since = Math.max(since, breaker.probingSince);
    }
    const ageMs = now - since;
    if (ageMs >= PROBE_WAIT_MS_MAX) return undefined;
    this.record.candidates = NONE;
    return Math.min(Math.max(PROBE_PAUSE_MS_MIN, ageMs / 2), PROBE_WAIT_MS_MAX - ageMs);
  }

  #noteCandidates(notes: readonly CandidateRecord[]): void {
    const { candidates } = this.record;
    if (candidates.length === 0) this.record.candidates = notes;
    else this.record.candidates = [...candidates, ...notes].slice(0, CANDIDATES_RECORDED_MAX);
  }

  /** Records that an attempt at the target failed or, without an error, was answered with 5xx. */
  note({ id, instance }: Target, error: GrapevineError | undefined): void {
    const peerFailed = error !== undefined && PEER_ERRORS.has(error.short);
    this.#tried = [...this.#tried, { instance: id, agent: instance.agent, peerFailed }];
    if (error === undefined) this.#answers += 1;
  }

  /** Decides what follows a failed attempt. */
  next(
    to: MeshDestination,
    head: RequestHead,
    target: Target,
    known: Omit<RetryQuestion, "attempts" | "answers">,
    now: Millis,
    rule?: RetryRule,
  ): NextAttempt {
    this.note(target, known.error);
    if (rule !== undefined) return this.#nextByRule(to, head, known, rule, now);
    const failure = { ...known, attempts: this.rows.length, answers: this.#answers };
    const { retries } = (this.#state as ServiceState).policies;
    const obstacle = retries.obstacle(failure);
    if (obstacle !== undefined) return { kind: "none", why: obstacle };
    const noted = this.record.candidates;
    const found = this.search(to, head, now);
    if (found instanceof GrapevineError) {
      this.#isGivenUp = true;
      return { kind: "none", why: found.message };
    }
    const next = decide(retries, { ...found }, failure, now);
    if (next.kind === "none") this.#isGivenUp = true;
    if (next.kind !== "now") this.record.candidates = noted;
    return next;
  }

  /**
   * Returns another instance for a request that has waited too long for a response from the target.
   */
  hedge(
    to: MeshDestination,
    head: RequestHead,
    { id, instance }: Target,
    now: Millis,
  ): CandidateChoice | undefined {
    if (this.rows.length >= ATTEMPTS_MAX) return undefined;
    const noted = this.record.candidates;
    const tried = this.#tried;
    this.#tried = [...tried, { instance: id, agent: instance.agent, peerFailed: false }];
    const found = this.search(to, head, now);
    const isFound = !(found instanceof GrapevineError) && found.acceptable;
    if (isFound && this.#state?.policies.retries.takeHedge(now)) {
      return { ...found, reason: "hedge" };
    }
    this.#tried = tried;
    this.record.candidates = noted;
    return undefined;
  }

  /** How long a request waits for a response before it is hedged. */
  get hedgeAfterMs(): number {
    const state = this.#state;
    return state?.settings.hedges ? state.policies.hedgeAfterMs : Number.POSITIVE_INFINITY;
  }

  /** A route's retry rule replaces the defaults of the mesh. */
  #nextByRule(
    to: MeshDestination,
    head: RequestHead,
    known: Omit<RetryQuestion, "attempts" | "answers">,
    rule: RetryRule,
    now: Millis,
  ): NextAttempt {
    const { error, bodyKept, headForwarded } = known;
    const { retriesMax, backoffMs } = rule;
    const retries = this.rows.length - 1;
    if (headForwarded) return { kind: "none", why: "the response has already started" };
    const obstacle = error && obstacleUnderRule(error, known.idempotent, rule);
    if (obstacle !== undefined) return { kind: "none", why: obstacle };
    if (!bodyKept) return { kind: "none", why: "the request body is too large to be resent" };
    if (retries >= retriesMax) {
      return { kind: "none", why: `its route allows ${retriesMax} retries` };
    }
    const noted = this.record.candidates;
    const found = this.search(to, head, now);
    this.record.candidates = noted;
    if (found instanceof GrapevineError) return { kind: "none", why: found.message };
    return { kind: "later", delayMs: Math.min(backoffMs * 2 ** retries, BACKOFF_MS_MAX) };
  }

  /** "unknown" as soon as any attempt may have run. */
  executed(last: GrapevineError | undefined): "no" | "unknown" {
    const isUnknown = this.#answers > 0 || this.rows.some((row) => row.executed === "unknown");
    return isUnknown || last?.executed === "unknown" ? "unknown" : "no";
  }
}

/**
 * Returns why a rule does not cover a request that failed with this error; undefined if it does. The
 * author of a rule knows after which status codes it is safe to run any request again.
 */
function obstacleUnderRule(
  { short, executed, retryable, status }: GrapevineError,
  idempotent: boolean,
  { statuses }: RetryRule,
): string | undefined {
  // A refusal is final. Timeouts are not retryable by default either, but a rule may cover them.
  if (executed === "no") return retryable ? undefined : `${short} cannot be fixed by a retry`;
  if (idempotent || statuses.includes(status)) return undefined;
  return `it may have run, and its route does not list the status ${status}`;
}

function decide(
  retries: Retries,
  choice: CandidateChoice,
  question: RetryQuestion,
  now: Millis,
): NextAttempt {
  if (question.error === undefined && !choice.acceptable) {
    return { kind: "none", why: "no other instance has room for it" };
  }
  const decision = retries.take(question, choice.again, now);
  if (!decision.retry) return { kind: "none", why: decision.why };
  const { delayMs } = decision;
  return delayMs === 0 ? { kind: "now", choice } : { kind: "later", delayMs };
}
