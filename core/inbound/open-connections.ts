/**
 * The connections, streams and requests that this agent has passed on. None of them outlives the reason
 * for its target: a TCP connection has no next request that could be sent elsewhere, or be refused.
 */

import { readText, SCRATCH } from "../bytes/arena.ts";
import { ObjectPool } from "../collections/object-pool.ts";
import { GrapevineError } from "../errors.ts";
import { section } from "../http/field-lines.ts";
import { asciiTarget } from "../http/syntax.ts";
import type { Clock, Timer } from "../seams.ts";
import { NO_EXTENSION } from "../stream/opening-extension.ts";
import type { Stream, StreamEnd } from "../stream/stream.ts";
import type { Millis } from "../types.ts";
import type { LocalInstance } from "../view.ts";
import { ARRIVED_CONNECTION } from "./arrived-head.ts";
import type { InboundAttempt } from "./inbound-attempt.ts";
import type { ArrivedHead, InboundPolicies } from "./inbound-policy.ts";

/** Why a connection must end. It is closed after the drain timeout, unless the reason passes before. */
export interface Lapse {
  readonly error: GrapevineError;
  /** What would not end by itself is closed at once. Ordinary requests may still finish. */
  readonly isUrgent: boolean;
}

export function lapseOf(message: string, isUrgent = false): Lapse {
  return { error: new GrapevineError("upstream_reset", message), isUrgent };
}

/** The end of a stream that talks to the server. */
export interface UpstreamRequest extends StreamEnd {
  /** Its connection, whose address is "" until it is open. */
  readonly server: { readonly address: string } | undefined;
}

/** Not every change is announced, so all are looked at this often; less often if there are very many. */
const REVIEW_MS = 1_000;
const REVIEWED_PER_MS = 10;

export class OpenConnections {
  /** Returns why a connection has lost its target. Set by the dispatcher, which alone adds any. */
  judge: ((connection: OpenConnection) => Lapse | undefined) | undefined;
  readonly #clock: Clock;
  readonly #drainTimeoutMs: number;
  readonly #open: OpenConnection[] = [];
  readonly #spares = new ObjectPool<OpenConnection>();
  #reviewedAt = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock, drainTimeoutMs: number) {
    this.#clock = clock;
    this.#drainTimeoutMs = drainTimeoutMs;
  }

  /** Tracks an attempt until it ends. The head of a request is in SCRATCH. */
  add(stream: Stream, attempt: InboundAttempt, isTunnel: boolean): OpenConnection {
    const connection = this.#spares.take() ?? new OpenConnection(this);
    connection.open(stream, attempt, isTunnel ? "" : readText(SCRATCH, section.start));
    connection.place = this.#open.push(connection) - 1;
    return connection;
  }

  remove(connection: OpenConnection, isReusable: boolean): void {
    const last = this.#open.pop() as OpenConnection;
    if (last !== connection) {
      this.#open[connection.place] = last;
      last.place = connection.place;
    }
    connection.place = -1;
    if (isReusable) this.#spares.give(connection);
  }

  /** The policies have changed. */
  reconsider(inboundPolicies: InboundPolicies): void {
    for (const connection of this.#open) connection.reconsider(inboundPolicies);
    this.review();
  }

  sweep(now: Millis): void {
    const pauseMs = Math.max(REVIEW_MS, this.#open.length / REVIEWED_PER_MS);
    if (now - this.#reviewedAt >= pauseMs) this.review();
  }

  /** Closes what is due, and sets a deadline for what has just lost its target. */
  review(): void {
    const now = this.#clock.now();
    const bugs: unknown[] = [];
    let next = Number.POSITIVE_INFINITY;
    this.#reviewedAt = now;
    for (const connection of [...this.#open]) {
      try {
        if (connection.place >= 0) next = Math.min(next, this.#reviewOne(connection, now));
      } catch (bug) {
        // Nothing else would close the others.
        bugs.push(bug);
      }
    }
    this.#timer?.cancel();
    if (Number.isFinite(next)) this.#timer = this.#clock.at(next as Millis, () => this.review());
    if (bugs.length > 0) throw bugs[0];
  }

  /** Returns when it is due. */
  #reviewOne(connection: OpenConnection, now: Millis): number {
    const lapse = connection.refusal ?? this.judge?.(connection);
    const closeAt = Math.min(connection.closeAt, now + this.#drainTimeoutMs);
    connection.closeAt = Number.POSITIVE_INFINITY;
    if (lapse === undefined) return connection.closeAt;
    if (now >= closeAt || (lapse.isUrgent && connection.isLasting)) connection.abort(lapse.error);
    else connection.closeAt = closeAt;
    return connection.closeAt;
  }
}

/** Used again for a later attempt. */
export class OpenConnection implements InboundAttempt {
  /** As it was registered when its target was last compared; undefined outside the mesh. */
  instance: LocalInstance | undefined;
  port = 0;
  caller = "";
  extension = NO_EXTENSION;
  /** What the dispatcher has dialled, and for which client if that is a server outside the mesh. */
  target: unknown;
  client: string | undefined;
  asksUpgrade = false;
  served: UpstreamRequest | undefined;
  /** Set while the policies would refuse it. */
  refusal: Lapse | undefined;
  closeAt = Number.POSITIVE_INFINITY;
  /** Its index among the open ones; -1 once it has ended. */
  place = -1;
  readonly #owner: OpenConnections;
  #stream!: Stream;
  #attempt!: InboundAttempt;
  /** "" for a TCP connection. */
  #requestLine = "";

  constructor(owner: OpenConnections) {
    this.#owner = owner;
  }

  open(stream: Stream, attempt: InboundAttempt, requestLine: string): void {
    this.#stream = stream;
    this.#attempt = attempt;
    this.#requestLine = requestLine;
    this.closeAt = Number.POSITIVE_INFINITY;
  }

  get kind(): "http" | "tcp" {
    return this.#requestLine === "" ? "tcp" : "http";
  }

  /** A TCP connection, a WebSocket or an idle stream. */
  get isLasting(): boolean {
    return this.kind === "tcp" || this.asksUpgrade || this.#stream.isIdle;
  }

  reconsider(inboundPolicies: InboundPolicies): void {
    if (this.instance === undefined) return;
    const { port, caller } = this;
    const { service, id: instance } = this.instance;
    const { addressed, pod } = this.extension;
    const { peer } = this.#stream.carrier;
    const arrival = { service, instance, port, peer, caller, head: this.#head(), addressed, pod };
    const error = inboundPolicies.reconsider(arrival);
    this.refusal = error && { error, isUrgent: true };
  }

  #head(): ArrivedHead {
    if (this.kind === "tcp") return ARRIVED_CONNECTION;
    const [method = "", target = ""] = this.#requestLine.split(" ");
    return { kind: "http", method, path: asciiTarget(target), field: () => undefined };
  }

  /** Ends it on both sides. Unlike a refusal on arrival, this cannot promise that nothing ran. */
  abort({ short, message }: GrapevineError): void {
    const error = new GrapevineError(short, message, { executed: "unknown" });
    const stream = this.#stream;
    const { served } = this;
    stream.reset(error);
    served?.onLost(stream, error);
  }

  answered(status: number): number {
    return this.#attempt.answered(status);
  }

  end(error?: GrapevineError): void {
    const attempt = this.#attempt;
    // A spare must not keep a link in memory.
    this.#stream = this.#attempt = this.served = this.refusal = undefined as never;
    // An error may have interrupted code that still refers to it.
    this.#owner.remove(this, error === undefined);
    attempt.end(error);
  }
}
