/**
 * One request on its way through the mesh: it looks for a candidate, lets one attempt run at a time,
 * and makes another where that is allowed. Each attempt is a stream, to an instance of another agent or
 * of this one. Every request ends once: its caller is notified, unless it has given up, and one decision
 * record is published.
 */

import { buffer, SCRATCH } from "../bytes/arena.ts";
import {
  GrapevineError,
  idleTimeout,
  isRequestErrorCode,
  type RequestErrorCode,
} from "../errors.ts";
import type { BodyReader } from "../http/body.ts";
import { head, REFUSED } from "../http/head.ts";
import { isIdempotent, isSafe } from "../http/idempotence.ts";
import { type RawHeaders, type ResponseHead, SWITCHING_PROTOCOLS } from "../http/message.ts";
import { parseResponse } from "../http/parse.ts";
import { headField } from "../http/rewrite-head.ts";
import { NO_FIELDS } from "../http/syntax.ts";
import { joinTrace } from "../http/trace-fields.ts";
import {
  grpcStatusFields,
  grpcStatusOf,
  grpcStatusOfCancel,
  grpcStatusOfHttp,
} from "../http2/grpc.ts";
import {
  DRAIN_TIMEOUT_MS,
  LASTING_CALL_MS,
  RESPONSE_HEAD_IDLE_MS,
  RESPONSE_HEAD_SLACK_MS,
} from "../limits.ts";
import type { CarrierWaiter } from "../link/peer-record.ts";
import { isActorService } from "../names.ts";
import type { DecisionRecord, Draft } from "../record.ts";
import type { Timer } from "../seams.ts";
import type { Carrier } from "../stream/carrier.ts";
import {
  DATA,
  FLAG_END,
  FLAG_GIVEN_UP,
  FLAG_TRAILERS,
  INFORM,
  KIND_MASK,
  REPLY,
} from "../stream/frames.ts";
import { blankOpening, type Opening, openingName } from "../stream/opening.ts";
import { withPod } from "../stream/opening-extension.ts";
import type { Stream, StreamEnd } from "../stream/stream.ts";
import { decodeError } from "../stream/wire-error.ts";
import { halfOfId } from "../trace.ts";
import type { Millis, NodeId } from "../types.ts";
import { registeredPort } from "../view.ts";
import { isOverlong, OVERLONG } from "./added-fields.ts";
import { AppliedRoutes, writeAnswer } from "./applied-routes.ts";
import { Attempt } from "./attempt.ts";
import { Attempts, type NextAttempt } from "./attempts.ts";
import type { Caller } from "./caller.ts";
import type { CandidateChoice, CandidateSearch } from "./candidates.ts";
import type { ExternalHost } from "./external-hosts.ts";
import {
  blankFront,
  copyFront,
  type GatewayEntry,
  type OutboundRequest,
  workloadOf,
} from "./front.ts";
import { DelayedEnd } from "./injected-faults.ts";
import { Mirror } from "./mirror.ts";
import { Outgoing } from "./outgoing.ts";
import { parsedHead, parseReply } from "./reply-head.ts";
import type { Requests } from "./requests.ts";
import type { DirectAnswer } from "./routing.ts";

/** Reads an answer that is not passed on, so that its connection can be used again. */
const UNREAD: StreamEnd = {
  onFrame: (stream, _word, at, end) => stream.take(end - at, true),
  onRoom: () => {},
  onLost: () => {},
};

const NONE: readonly never[] = [];
const CONTINUE = 100;
/** Silence after which a response counts as an idle stream, and a gRPC call that has none yet. */
const IDLE_RESPONSE_MS = 100;
const IDLE_CALL_MS = 1_000;
const SERVER_ERROR = 500;
const TUNNEL_HEAD: ResponseHead = { status: 200, reason: "", headers: NO_FIELDS, body: "chunked" };

/** Of answers that a route gives instead of an instance. */
const CODES: Readonly<Record<number, RequestErrorCode>> = {
  400: "bad_request",
  404: "no_route",
  421: "misdirected",
};

const NOBODY: Caller = { onInform() {}, onReply() {}, onBody() {}, onFail() {}, onRoom() {} };
const opening = blankOpening();

export class Request implements StreamEnd, CarrierWaiter {
  id = "";
  /** Its place among the active requests; -1 if it is idle or over. */
  place = -1;
  readonly #owner: Requests;
  readonly #front = blankFront();
  readonly #attempts: Attempts;
  readonly #routes: AppliedRoutes;
  readonly #outgoing = new Outgoing();
  readonly #firstAttempt: Attempt;
  #caller = NOBODY;
  #startedAt = 0 as Millis;
  /** Where the request leaves the mesh, if it does and the server is declared. */
  #external: ExternalHost | undefined;
  #mirrors: readonly Mirror[] = NONE;
  #matchingFaults: readonly string[] | undefined;
  #deadlineAt: Millis | undefined;
  #deadlineTimer: Timer | undefined;
  #lastHeardAt = 0 as Millis;
  #attempt: Attempt | undefined;
  /** An earlier attempt that is silent, and may still be the first to answer. */
  #otherAttempt: Attempt | undefined;
  /** The node whose link is waited for. */
  #awaited: NodeId | undefined;
  /** The next attempt, after its delay. */
  #timer: Timer | undefined;
  #isTunnel = false;
  /** A gRPC call that watches for changes gets no response head until the first one. Its client can cancel it. */
  #isPatient = false;
  #isPermitForwarded = false;
  #isHeadForwarded = false;
  #isDone = false;
  /** It has ended in the usual way, after which no stream, timer or mirror needs it. */
  #isReusable = false;
  /** Further on in the chain of calls. */
  #isGivenUp = false;
  /** Of an instance that has answered, and may still read the rest of the request. */
  #rest: Stream | undefined;
  /** Of the attempt whose answer is not passed on. */
  #replaced: Stream | undefined;

  constructor(owner: Requests, search: CandidateSearch) {
    const { options } = owner;
    this.#owner = owner;
    this.#routes = new AppliedRoutes(options);
    this.#attempts = new Attempts(options, options.services, search);
    this.#firstAttempt = new Attempt(options.policies);
  }

  /** The object must be new or released. `body` reads what the caller sends after its head. */
  open(id: string, front: OutboundRequest, body: BodyReader, caller: Caller): void {
    const now = this.#now();
    const { deadlineLeftMs } = front;
    this.id = id;
    copyFront(front, this.#front);
    this.#caller = caller;
    this.#startedAt = this.#lastHeardAt = now;
    this.#deadlineAt =
      deadlineLeftMs === undefined ? undefined : ((now + deadlineLeftMs) as Millis);
    this.#isTunnel = front.head.kind === "tcp";
    this.#isPermitForwarded = this.#isHeadForwarded = this.#isDone = this.#isGivenUp = false;
    this.#outgoing.open(body);
    this.#routes.open(front.destination);
    this.#attempts.open(id, front);
  }

  /** The caller will not refer to this object again, so it may serve another request. */
  release(): void {
    if (!this.#isReusable) return;
    this.#isReusable = false;
    this.#caller = NOBODY;
    this.#external = this.#deadlineTimer = this.#front.key = this.#front.connection = undefined;
    this.#front.head.path = "";
    this.#firstAttempt.clear();
    this.#attempts.clear();
    this.#owner.onReleased(this);
  }

  /** The caller has to wait; `onRoom` follows. */
  get isBlocked(): boolean {
    return this.#outgoing.isBlocked;
  }

  /**
   * Starts the first attempt. Of an HTTP request the neutral head is in SCRATCH, and what follows it
   * between `at` and `end`. Gives where it stopped, or REFUSED. The caller may hear of a failure before
   * this returns.
   */
  begin(at: number, end: number): number {
    let next = at;
    const isCopy = this.#front.isMirror === true;
    this.#isPatient = !this.#isTunnel && head.isGrpc && !isCopy;
    // Before a route edits the headers, and while they are still in SCRATCH.
    this.#matchingFaults = this.#isTunnel ? NONE : this.#owner.options.faultsMatching?.(headField);
    const answer = isCopy ? undefined : this.#applyRoutes();
    const { destination } = this.#routes;
    this.#attempts.balanceBy(this.#routes.readKey(this.#front));
    this.#external = this.#routes.externalHost;
    const { privacy } = this.#attempts;
    if (destination !== this.#front.destination) privacy.addDestination(destination);
    if (destination.kind === "outside" || this.#external !== undefined)
      privacy.leaveMesh(this.#front);
    if (!this.#isTunnel) {
      if (this.#external !== undefined) this.#routes.leaveMesh(this.#external, this.#front);
      else if (destination.kind === "mesh" && !isCopy) this.#addTrace();
      const { bodyKind } = this.#outgoing;
      next = this.#outgoing.begin(at, end);
      if (next !== REFUSED && this.#routes.mirrors.length > 0) this.#mirror(bodyKind, at, next);
    }
    const { self } = this.#owner.options;
    const error =
      next === REFUSED ? undefined : (this.#owner.onBegun(this) ?? privacy.refusal(self));
    if (next === REFUSED) this.cancel(new GrapevineError("bad_request", head.message));
    else if (error !== undefined) this.#fail(error);
    else if (answer !== undefined) this.#answer(answer);
    else {
      if (this.#deadlineAt !== undefined) this.#awaitDeadline(this.#deadlineAt);
      if (destination.kind === "outside") this.#startOutside(destination.host);
      else if (this.#isForActors()) this.#launch(undefined, self, this.#startedAt);
      else this.#startInMesh();
    }
    return next;
  }

  /** The owner of the actor's key is found later, by the call. */
  #isForActors(): boolean {
    const to = this.#routes.destination;
    const { actors } = this.#owner.options;
    return to.kind === "mesh" && isActorService(to.service) && !to.instance && actors !== undefined;
  }

  #awaitDeadline(when: Millis): void {
    this.#deadlineTimer = this.#owner.options.clock.at(when, () => this.#onDeadline());
  }

  #mirror(bodyKind: number, at: number, end: number): void {
    const { parent, gateway } = this.#routes;
    const { privacy } = this.#attempts;
    const { services } = this.#owner.options.view();
    this.#front.dataRules = privacy.rules;
    this.#mirrors = this.#routes.mirrors
      .filter(({ service }) => !privacy.withholdsCopy(services.get(service)))
      .map(
        (to) => new Mirror(this.#owner, this.#front, { ...to, parent, gateway }, bodyKind, at, end),
      );
  }

  /** Gives the answer if the routes of the service have one themselves. */
  #applyRoutes(): DirectAnswer | undefined {
    const { connection } = this.#front;
    const { pins } = this.#owner;
    const logsIn = head.hasConnectionLogin;
    const answer = this.#routes.apply(this.#front, this.#record());
    const pin = connection && (logsIn ? pins.open(connection, this.id) : pins.find(connection));
    if (pin !== undefined) this.#routes.followLogin(pin, logsIn, this.#record());
    const { requestMs } = this.#routes.limits;
    if (requestMs > 0 && !this.#isUnlimited()) {
      this.#deadlineAt ??= (this.#startedAt + requestMs) as Millis;
    }
    return answer;
  }

  /** The route lifts the mesh's limit on silence, without a timeout of its own. */
  #isUnlimited(): boolean {
    return this.#routes.limits.requestMs === Number.POSITIVE_INFINITY;
  }

  #answer(answer: DirectAnswer): void {
    const { status, message } = answer;
    if (message !== "") {
      this.#fail(new GrapevineError(CODES[status] ?? "invalid_route", message));
      return;
    }
    if (!writeAnswer(answer)) {
      this.#fail(new GrapevineError("invalid_route", `its response is invalid: ${head.message}`));
      return;
    }
    this.#isHeadForwarded = true;
    this.#record().headMs = 0;
    this.#record().status = status;
    this.#finish("answered", undefined);
    this.#caller.onReply(REPLY | FLAG_END, SCRATCH, SCRATCH);
  }

  /** The response is complete, but the instance may still read the request; `onRoom` follows if it stops. */
  get isReadOn(): boolean {
    return this.#rest?.isClosed === false;
  }

  /** Passes on what the caller has sent between `at` and `end`; gives where it stopped, or REFUSED. */
  sendBody(at: number, end: number): number {
    this.#lastHeardAt = this.#now();
    if (this.#isDone && this.#rest === undefined) return end;
    const next = this.#outgoing.sendBody(at, end);
    if (next !== REFUSED) for (const mirror of this.#mirrors) mirror.sendBody(at, next);
    return next;
  }

  /** Ends a body that its sender frames otherwise; its trailer fields lie between `at` and `end`. */
  endBody(at: number, end: number): void {
    if (this.#isDone && this.#rest === undefined) return;
    this.#outgoing.endBody(at, end);
    for (const mirror of this.#mirrors) mirror.endBody(at, end);
  }

  /**
   * Ends an open TCP connection once its routes have led elsewhere for the drain timeout. `entry`: the
   * present one of its Gateway.
   */
  checkRoute(entry?: GatewayEntry): void {
    if (this.#isDone || !this.#isHeadForwarded || this.#front.head.kind !== "tcp") return;
    const { drainTimeoutMs = DRAIN_TIMEOUT_MS } = this.#owner.options;
    const strandedMs = this.#routes.strandedMs(this.#front, entry);
    if (strandedMs === undefined || strandedMs < drainTimeoutMs) return;
    const message = `no route leads to ${this.#nameOfTarget()} any more`;
    const error = new GrapevineError("no_route", message, { executed: "unknown" });
    const stream = this.#stream();
    const now = this.#now();
    this.#attempt?.canceled(now - this.#startedAt, now);
    this.#fail(error);
    stream?.reset(error);
  }

  /** Ends the caller's direction of a tunnel. */
  endTunnel(): void {
    const stream = this.#stream();
    if (stream === undefined) return;
    stream.sendEnd();
    if (stream.hasGotEnd) this.#finish("answered", undefined);
  }

  /** The caller has passed on so many bytes of the answer; `isThrough`: the kernel has all of them. */
  take(bytes: number, isThrough: boolean): void {
    this.#stream()?.take(bytes, isThrough);
  }

  /** Gives the request up; nothing is heard of it any more. */
  cancel(reason: GrapevineError): void {
    if (this.#rest !== undefined) {
      this.#rest.reset(reason);
      this.#rest = undefined;
      this.#endMirrors();
    }
    if (this.#isDone) return;
    const now = this.#now();
    const stream = this.#stream();
    this.#attempt?.canceled(now - this.#startedAt, now);
    if (stream?.hasGotEnd === true) this.#finish("answered", undefined);
    else this.#finish("canceled", reason);
    stream?.reset(reason);
  }

  get listener(): string {
    return this.#front.listener;
  }

  get removesHeaders(): boolean {
    return this.#attempts.privacy.removesHeaders;
  }

  get ageMs(): number {
    return this.#now() - this.#startedAt;
  }

  get isDone(): boolean {
    return this.#isDone;
  }

  /** Declares the request an idle stream if it is one, and its peer accepts that. */
  becomesIdle(now: Millis): boolean {
    if (!this.#looksIdle(now) || this.#attempt?.declareIdle() !== true) return false;
    this.#caller.onIdle?.();
    return true;
  }

  #looksIdle(now: Millis): boolean {
    const silentMs = now - this.#lastHeardAt;
    if (!this.#isHeadForwarded) {
      if (!this.#isPatient || silentMs < IDLE_CALL_MS) return false;
      const isLasting = (this.#deadlineAt ?? Infinity) - this.#startedAt > LASTING_CALL_MS;
      return isLasting && this.#otherAttempt === undefined && !this.isBlocked;
    }
    // A client that does not read makes a response silent, too, but that one holds memory.
    return this.#isTunnel || (silentMs >= IDLE_RESPONSE_MS && this.#stream()?.isHolding === false);
  }

  /** Before the response head: hedges a request that waits, and ends an attempt that is silent. */
  check(now: Millis): void {
    const silentMs = now - this.#lastHeardAt;
    const attempt = this.#attempt;
    if (attempt === undefined || this.#isHeadForwarded) return;
    if (now - attempt.startedAt >= this.#attempts.hedgeAfterMs) this.#hedge(attempt, now);
    if (silentMs < RESPONSE_HEAD_IDLE_MS + RESPONSE_HEAD_SLACK_MS || this.#isUnlimited()) return;
    if (this.#isPatient || this.#deadlineAt !== undefined || attempt.deadline !== undefined) return;
    const seconds = Math.round(silentMs / 1000);
    const what = `${this.#nameOfTarget()} sent no response head in ${seconds} s of silence`;
    const error = idleTimeout(what);
    this.#dropRival(error);
    this.#breakOff(error);
  }

  onCarrier(carrier: Carrier): void {
    this.#awaited = undefined;
    const waiting = this.#attempt?.stream === undefined ? this.#attempt : this.#otherAttempt;
    if (waiting !== undefined) this.#open(waiting, carrier);
  }

  onNoCarrier(error: GrapevineError): void {
    this.#awaited = undefined;
    const rival = this.#otherAttempt;
    if (rival !== undefined && this.#stream() !== undefined) this.#swap(rival);
    this.#onFailed(error);
  }

  onFrame(stream: Stream, word: number, at: number, end: number): void {
    if (stream === this.#rest) this.#dropRest();
    if (!this.#isCurrent(stream)) return;
    const now = this.#now();
    this.#lastHeardAt = now;
    switch (word & KIND_MASK) {
      case REPLY:
        this.#onReply(stream, word, at, end, now);
        return;
      case INFORM:
        this.#onInform(at, end);
        return;
      case DATA:
        this.#onBody(stream, word, at, end, now);
        return;
      default: {
        const error = decodeError(buffer.subarray(at, end));
        this.#onFailed(error ?? new GrapevineError("internal", "a malformed error"));
      }
    }
  }

  onRoom(): void {
    this.#lastHeardAt = this.#now();
    this.#caller.onRoom();
  }

  onLost(stream: Stream, error: GrapevineError): void {
    if (stream === this.#rest) this.#dropRest();
    if (this.#isCurrent(stream)) this.#onFailed(error);
  }

  /** Of two attempts, the one that speaks is the current one. The other may still wait for its link. */
  #isCurrent(stream: Stream): boolean {
    if (stream === this.#stream()) return true;
    const rival = this.#otherAttempt;
    if (stream !== rival?.stream) return false;
    this.#swap(rival);
    return true;
  }

  #swap(rival: Attempt): void {
    const other = this.#attempt;
    this.#resume(rival);
    this.#otherAttempt = other;
  }

  /** Starts a second attempt while the first is silent, if that is safe and within the budget. */
  #hedge(attempt: Attempt, now: Millis): void {
    const { destination, limits } = this.#routes;
    const { head: request } = this.#front;
    const { target, stream } = attempt;
    if (this.#otherAttempt !== undefined || stream === undefined || target === undefined) return;
    // After a stall the deadline is over as well, and its timer comes later.
    if ((this.#deadlineLeft(now) ?? 1) <= 0) return;
    if (destination.kind !== "mesh" || destination.instance !== undefined) return;
    if (!isSafe(request) || !this.#outgoing.isComplete || limits.retry !== undefined) return;
    const choice = this.#attempts.hedge(destination, request, target, now);
    if (choice === undefined) return;
    this.#otherAttempt = attempt;
    this.#launchNext(choice, now);
  }

  #resume(rival: Attempt): void {
    this.#attempt = rival;
    this.#otherAttempt = undefined;
  }

  /** Gives an attempt up before it was answered; with an error, because of itself. */
  #withdraw(attempt: Attempt, error?: GrapevineError): void {
    const now = this.#now();
    attempt.deadline?.cancel();
    if (attempt.stream === undefined) this.#stopWaiting();
    const offsetMs = now - this.#startedAt;
    if (error !== undefined) attempt.failed(error, offsetMs, now);
    else if (!this.#isHeadForwarded) attempt.canceled(offsetMs, now);
    else attempt.lost(this.#attempts.hedgeAfterMs, offsetMs, now);
    const beaten = "another attempt was answered first";
    attempt.stream?.reset(error ?? new GrapevineError("canceled", beaten));
  }

  #dropRival(error?: GrapevineError): void {
    const rival = this.#otherAttempt;
    this.#otherAttempt = undefined;
    if (rival !== undefined) this.#withdraw(rival, error);
  }

  #addTrace(): void {
    this.#record().traceparent = joinTrace(this.id, this.#owner.options);
  }

  #startOutside(host: string): void {
    const { egress, self } = this.#owner.options;
    if (egress() === "deny") {
      const where = `${host}:${this.#front.destination.port} is outside the mesh, and this agent`;
      this.#fail(
        new GrapevineError(
          "egress_denied",
          `${where} runs with --egress deny; an XBackend can declare it`,
        ),
      );
      return;
    }
    this.#launch(undefined, self, this.#startedAt);
  }

  #startInMesh(): void {
    const now = this.#startedAt;
    const found = this.#search(now);
    this.#attempts.deposit(now);
    this.#launchFirst(found, now);
  }

  #launchFirst(found: CandidateChoice | GrapevineError, now: Millis): void {
    if (!(found instanceof GrapevineError)) {
      this.#launchNext(found, now);
      return;
    }
    const pauseMs = found.short === "circuit_open" ? this.#attempts.awaitProbe(now) : undefined;
    if (pauseMs === undefined) this.#fail(found);
    else
      this.#timer = this.#owner.options.clock.at((now + pauseMs) as Millis, () =>
        this.#searchAgain(),
      );
  }

  #searchAgain(): void {
    this.#timer = undefined;
    const now = this.#now();
    if ((this.#deadlineLeft(now) ?? 1) <= 0) this.#onDeadline();
    else this.#launchFirst(this.#search(now), now);
  }

  #search(now: Millis): CandidateChoice | GrapevineError {
    const { destination } = this.#routes;
    if (destination.kind !== "mesh") {
      return new GrapevineError("internal", "a destination outside the mesh has no candidates");
    }
    const found = this.#attempts.search(destination, this.#front.head, now);
    return found instanceof GrapevineError ? this.#routes.explain(found) : found;
  }

  /** Makes an attempt; without a choice it goes outside, or to an actor. */
  #launch(choice: CandidateChoice | undefined, agent: NodeId, now: Millis): void {
    const row = this.#attempts.add(choice, now - this.#startedAt);
    // Starting a hedge says nothing about the first attempt.
    if (this.#otherAttempt === undefined) this.#lastHeardAt = now;
    const attempt =
      row.number === 1 ? this.#firstAttempt : new Attempt(this.#owner.options.policies);
    attempt.start(choice?.target, row, now);
    this.#attempt = attempt;
    const { attemptMs } = this.#routes.limits;
    if (attemptMs > 0) this.#limitTime(attempt, attemptMs, now);
    const parent = this.#front.isMirror === true ? undefined : this.#routes.parent;
    const fault =
      choice && this.#owner.options.faultAt?.(choice.target.instance, parent, this.#matchingFaults);
    if (fault !== undefined) attempt.inject(fault);
    const actors =
      choice === undefined && this.#isForActors() ? this.#owner.options.actors : undefined;
    if (actors !== undefined) row.reason = "actor";
    const pod = this.#front.user?.pod;
    const refusal =
      pod === undefined
        ? undefined
        : this.#owner.options.pods?.refusal(
            pod,
            choice?.target.instance,
            this.#routes.destination.port,
          );
    const carrier =
      refusal ?? actors ?? fault?.carrier ?? this.#owner.options.carrierTo(agent, this);
    if (carrier === undefined) this.#awaited = agent;
    else if (carrier instanceof GrapevineError) this.#onFailed(carrier);
    else this.#open(attempt, carrier);
  }

  #limitTime(attempt: Attempt, attemptMs: number, now: Millis): void {
    attempt.deadline = this.#owner.options.clock.at((now + attemptMs) as Millis, () => {
      if (this.#otherAttempt === attempt) this.#swap(attempt);
      const what = `${this.#nameOfTarget()} did not answer completely within ${attemptMs} ms`;
      this.#breakOff(new GrapevineError("deadline_exceeded", what));
    });
  }

  #open(attempt: Attempt, carrier: Carrier): void {
    const stream = carrier.open(this);
    const delayMs = attempt.fault?.delayMs ?? 0;
    if (delayMs > 0) stream.end = new DelayedEnd(stream, this.#owner.options.clock, delayMs);
    attempt.stream = stream;
    if (this.#outgoing.openStream(stream, this.#opening(attempt, carrier))) this.#caller.onRoom();
  }

  #opening({ target }: Attempt, carrier: Carrier): Opening {
    const { remote, user } = this.#front;
    const { destination } = this.#routes;
    const hasDeadline = this.#deadlineAt !== undefined;
    const place =
      destination.kind === "mesh" ? (target?.name ?? `${destination.service}/`) : destination.host;
    const isLeaving = destination.kind === "outside" || this.#external !== undefined;
    opening.idHigh = halfOfId(this.id, 0);
    opening.idLow = halfOfId(this.id, 8);
    // Any deadline lifts the other agent's limit on silence, which patient requests do not have.
    const endlessMs =
      this.#isUnlimited() && !this.#isPatient ? Number.POSITIVE_INFINITY : undefined;
    opening.deadlineLeftMs = hasDeadline
      ? this.#deadlineLeft(this.#now())
      : this.#routes.limits.attemptMs || endlessMs;
    opening.port = registeredPort(target?.instance, destination.port);
    opening.extension = this.#routes.extensionFor(carrier, target?.instance, this.#front);
    if (user?.pod !== undefined && carrier.acceptsExtension) {
      const { head, isHttp2 } = this.#front;
      const protocol = head.kind === "tcp" ? "tcp" : isHttp2 === true ? "http2" : "http";
      const pod = this.#owner.options.pods?.describe(user.pod, target?.instance, protocol) ?? "";
      opening.extension = withPod(opening.extension, pod);
    }
    opening.name = openingName(place, workloadOf(user), isLeaving ? remote : undefined);
    return opening;
  }

  #onInform(at: number, end: number): void {
    if (this.#isHeadForwarded || parseResponse(at, end, SCRATCH) < 0) return;
    const isPermit = head.status === CONTINUE;
    if (head.status >= 200 || head.status === SWITCHING_PROTOCOLS) return;
    // Another attempt may say it again.
    if (!isPermit || !this.#isPermitForwarded) this.#caller.onInform();
    this.#isPermitForwarded ||= isPermit;
  }

  #onReply(stream: Stream, word: number, at: number, end: number, now: Millis): void {
    const attempt = this.#attempt;
    if (attempt === undefined || this.#isHeadForwarded) return;
    const asksUpgrade = this.#front.head.upgrade !== undefined;
    const next = this.#isTunnel ? at : parseReply(word, at, end, asksUpgrade);
    if (next < 0) {
      const what = `${this.#nameOfTarget()} sent an invalid response: ${head.message}`;
      this.#breakOff(new GrapevineError("upstream_invalid", what));
      return;
    }
    const offsetMs = now - this.#startedAt;
    const answer = this.#isTunnel ? TUNNEL_HEAD : parsedHead();
    attempt.answered(answer, offsetMs, now);
    this.#isGivenUp = (word & FLAG_GIVEN_UP) !== 0 && this.#routes.limits.retry === undefined;
    if (this.#isGivenUp) this.#record().notRetried = "a call of the instance was given up already";
    else if (this.#routes.isFailure(answer.status) && this.#replace(attempt, stream, now)) {
      stream.take(end - next, true);
      return;
    }
    this.#dropReplaced();
    this.#isHeadForwarded = true;
    this.#dropRival();
    if (this.#isTunnel || answer.status === SWITCHING_PROTOCOLS) {
      // Timeouts are for a response, and what follows has no end of its own.
      attempt.deadline?.cancel();
      this.#deadlineTimer?.cancel();
    }
    if (!this.#isTunnel) this.#routes.editResponse(attempt.target?.instance);
    if (!this.#isTunnel && isOverlong()) {
      this.#breakOff(new GrapevineError("invalid_route", OVERLONG));
      return;
    }
    this.#record().headMs = offsetMs;
    this.#record().status = answer.status;
    if (answer.status >= SERVER_ERROR) this.#tellChain(now);
    this.#record().responseBytes = end - next;
    if (answer.status === SWITCHING_PROTOCOLS) this.#isTunnel = true;
    // A client that asked for another protocol sends nothing before it has this answer.
    else if (asksUpgrade) stream.sendEnd();
    this.#outgoing.release();
    if ((word & FLAG_END) !== 0) this.#onEnd(stream, NO_FIELDS, now);
    this.#caller.onReply(word, next, end);
  }

  #onBody(stream: Stream, word: number, at: number, end: number, now: Millis): void {
    if (!this.#isHeadForwarded) {
      const what = `${this.#nameOfTarget()} sent a body before its head`;
      this.#breakOff(new GrapevineError("upstream_invalid", what));
      return;
    }
    const hasTrailers = (word & FLAG_TRAILERS) !== 0;
    if (!hasTrailers) this.#record().responseBytes += end - at;
    if ((word & FLAG_END) !== 0)
      this.#onEnd(stream, hasTrailers ? grpcStatusFields(at, end) : NO_FIELDS, now);
    this.#caller.onBody(word, at, end);
  }

  #onEnd(stream: Stream, trailers: RawHeaders, now: Millis): void {
    this.#attempt?.ended(trailers, now - this.#startedAt, now);
    // The directions of a tunnel end one by one.
    if (this.#isTunnel && !stream.hasSentEnd) return;
    // A client that is directly connected would go on, too: the answer may acknowledge what follows it.
    if (!stream.hasSentEnd) this.#rest = stream;
    const isPlain = !this.#isTunnel && this.#mirrors.length === 0 && stream.end === this;
    this.#isReusable = isPlain && stream.hasSentEnd && this.#attempts.rows.length === 1;
    this.#finish("answered", undefined, now);
    if (this.#rest !== undefined) this.#outgoing.goOn(stream);
  }

  /** The instance does not read the rest of the request. */
  #dropRest(): void {
    this.#rest = undefined;
    this.#outgoing.closeStream();
    this.#endMirrors();
    this.#caller.onRoom();
  }

  #endMirrors(): void {
    for (const mirror of this.#mirrors) mirror.end();
  }

  /** Ends the attempt from this side. */
  #breakOff(error: GrapevineError): void {
    this.#stream()?.reset(error);
    this.#onFailed(error);
  }

  #onFailed(reason: GrapevineError): void {
    const attempt = this.#attempt;
    if (attempt === undefined) return;
    const now = this.#now();
    if (attempt.stream === undefined) this.#stopWaiting();
    const error = attempt.named(reason);
    if (this.#isTunnel && error.short === "upstream_reset" && this.#stream()?.hasSentEnd === true) {
      // Servers reset connections whose client closes without reading to the end; nothing failed.
      attempt.row.errorMessage = error.message;
      attempt.ended(NO_FIELDS, now - this.#startedAt, now);
      this.#finish("answered", undefined);
      this.#caller.onFail(error);
      return;
    }
    attempt.failed(error, now - this.#startedAt, now);
    this.#leave();
    if (this.#otherAttempt !== undefined) {
      if (attempt.target !== undefined) this.#attempts.note(attempt.target, error);
      this.#resume(this.#otherAttempt);
      return;
    }
    const next = this.#next(attempt, error, now);
    if (next === undefined) this.#fail(error);
    else if (next.kind === "none") this.#giveUp(error, next.why);
    else if (next.kind === "now") this.#launchNext(next.choice, now);
    else this.#retryLater(next.delayMs, error, now);
  }

  #retryLater(delayMs: number, error: GrapevineError, now: Millis): void {
    const when = (now + delayMs) as Millis;
    this.#timer = this.#owner.options.clock.at(when, () => this.#retry(error));
  }

  #launchNext(choice: CandidateChoice, now: Millis): void {
    this.#launch(choice, choice.target.instance.agent, now);
  }

  #retry(error: GrapevineError): void {
    this.#timer = undefined;
    const now = this.#now();
    if ((this.#deadlineLeft(now) ?? 1) <= 0) {
      // After a stall both the pause and the deadline are over, and the pause comes first.
      this.#onDeadline();
      return;
    }
    const found = this.#search(now);
    if (found instanceof GrapevineError) this.#giveUp(error, found.message);
    else this.#launchNext(found, now);
  }

  /** What follows an attempt that failed or was answered with 5xx; undefined outside the mesh. */
  #next(attempt: Attempt, error: GrapevineError | undefined, now: Millis): NextAttempt | undefined {
    const { head: request } = this.#front;
    this.#routes.releaseSession();
    const { destination, limits } = this.#routes;
    if (attempt.target === undefined || destination.kind !== "mesh") return undefined;
    const known = {
      error,
      idempotent: isIdempotent(request),
      safe: isSafe(request),
      bodyKept: this.#outgoing.isKept,
      headForwarded: this.#isHeadForwarded,
      deadlineLeftMs: this.#deadlineLeft(now),
    };
    return this.#attempts.next(destination, request, attempt.target, known, now, limits.retry);
  }

  /** Asks another instance after an answer of 5xx; false if the answer is to be passed on. */
  #replace(attempt: Attempt, stream: Stream, now: Millis): boolean {
    const rival = this.#otherAttempt;
    if (rival !== undefined) {
      if (attempt.target !== undefined) this.#attempts.note(attempt.target, undefined);
      this.#discard(attempt, stream, now);
      this.#resume(rival);
      return true;
    }
    const next = this.#next(attempt, undefined, now);
    if (next === undefined || next.kind === "none") {
      this.#record().notRetried = next?.why ?? null;
      return false;
    }
    this.#discard(attempt, stream, now);
    if (next.kind === "now") this.#launchNext(next.choice, now);
    else
      this.#retryLater(next.delayMs, new GrapevineError("no_instance", "its answer was 5xx"), now);
    return true;
  }

  #discard(attempt: Attempt, stream: Stream, now: Millis): void {
    attempt.ended(NO_FIELDS, now - this.#startedAt, now);
    this.#leave();
    this.#dropReplaced();
    stream.end = UNREAD;
    this.#replaced = stream;
  }

  #dropReplaced(): void {
    this.#replaced?.reset(new GrapevineError("canceled", "another instance was asked instead"));
    this.#replaced = undefined;
  }

  #onDeadline(): void {
    if (this.#isDone) return;
    const now = this.#now();
    const attempt = this.#attempt;
    const stream = this.#stream();
    const waitedMs = Math.round(now - this.#startedAt);
    const executed = attempt === undefined ? this.#attempts.executed(undefined) : "unknown";
    const message = `no complete answer from ${this.#record().service} within ${waitedMs} ms`;
    const error = new GrapevineError("deadline_exceeded", message, { executed });
    attempt?.failed(error, now - this.#startedAt, now);
    this.#fail(error);
    stream?.reset(error);
  }

  #deadlineLeft(now: Millis): number | undefined {
    return this.#deadlineAt === undefined ? undefined : this.#deadlineAt - now;
  }

  #giveUp(error: GrapevineError, why: string): void {
    this.#record().notRetried = why;
    const attempts = this.#attempts.rows.length;
    const executed = this.#attempts.executed(error);
    if (attempts === 1 && executed === error.executed) {
      this.#fail(error);
      return;
    }
    const note = attempts > 1 ? ` (attempt ${attempts}; not retried: ${why})` : "";
    const { retryable } = error;
    const options = { cause: error, executed, retryable };
    this.#fail(new GrapevineError(error.short, `${error.message}${note}`, options));
  }

  #fail(error: GrapevineError): void {
    if (this.#isDone) return;
    if (!this.#isHeadForwarded)
      this.#record().responseBytes = this.#caller.failureBytes?.(error) ?? 0;
    this.#finish("failed", error);
    this.#tellChain(this.#now());
    this.#caller.onFail(error);
  }

  /** The caller gets a failure, and is about to fail for it, too. */
  #tellChain(now: Millis): void {
    const { traceparent } = this.#record();
    const isGivenUp = this.#isGivenUp || this.#attempts.isGivenUp;
    if (isGivenUp && traceparent !== null) this.#owner.options.chains?.giveUp(traceparent, now);
  }

  #finish(
    outcome: DecisionRecord["outcome"],
    error: GrapevineError | undefined,
    now = this.#now(),
  ): void {
    const record = this.#record();
    this.#isDone = true;
    if (this.#rest === undefined) this.#endMirrors();
    this.#timer?.cancel();
    this.#deadlineTimer?.cancel();
    this.#stopWaiting();
    if (this.#isPatient) record.grpcStatus = this.#grpcStatus(error, now);
    this.#leave();
    this.#dropRival();
    this.#dropReplaced();
    record.outcome = outcome;
    record.durationMs = now - this.#startedAt;
    record.requestBytes = this.#outgoing.bytes;
    record.retryTokens = this.#attempts.tokens(now);
    if (error !== undefined) {
      record.error = isRequestErrorCode(error.short) ? error.short : "internal";
      record.errorMessage = error.message;
      record.executed = error.executed;
      if (!this.#isHeadForwarded && outcome === "failed") record.status = error.status;
    }
    this.#outgoing.release();
    this.#attempts.redact();
    this.#owner.onFinished(this, record);
  }

  /** The status with which a gRPC call ends for its caller. */
  #grpcStatus(error: GrapevineError | undefined, now: Millis): number | null {
    if (error === undefined) {
      return this.#attempt?.row.grpcStatus ?? grpcStatusOfHttp(this.#record().status);
    }
    if (error.short !== "canceled") return grpcStatusOf(error);
    return grpcStatusOfCancel(now - this.#startedAt, this.#front.deadlineLeftMs);
  }

  /** For an attempt that does not need its link any more. */
  #stopWaiting(): void {
    if (this.#awaited !== undefined) this.#owner.options.stopWaiting(this.#awaited, this);
    this.#awaited = undefined;
  }

  /** The attempt is over, or another one takes its place. */
  #leave(): void {
    if (this.#stream()?.isIdle === true && !this.#isDone) this.#owner.onActive(this);
    this.#attempt?.deadline?.cancel();
    this.#attempt = undefined;
    this.#outgoing.closeStream();
  }

  #record(): Draft<DecisionRecord> {
    return this.#attempts.record;
  }

  #stream(): Stream | undefined {
    return this.#attempt?.stream;
  }

  #nameOfTarget(): string {
    const { target } = this.#attempt ?? {};
    if (target === undefined) return this.#record().service;
    return `instance ${target.id} of ${target.instance.service} on ${target.instance.agentName}`;
  }

  #now(): Millis {
    return this.#owner.options.clock.now();
  }
}
