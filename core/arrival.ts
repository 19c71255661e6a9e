/**
 * What policies see of a request, TCP connection or actor call that arrives at this agent. They
 * judge it after its head was read and before anything is sent to the instance.
 *
 * The order is fixed: who may call (access), how often (rate limits), and whether there is capacity
 * (admission). Services that no policy selects skip all of this at no cost.
 */
import type { GrapevineError } from "./errors.ts";
import type { Pacer } from "./stream/pacer.ts";
import type { Millis, NodeId, ServiceKey } from "./types.ts";

/** The head of a message, read only where a policy asks for it. */
export interface ArrivedHead {
  readonly kind: "http" | "tcp" | "actor";
  /** The method of an HTTP request or actor call; "" for a TCP connection. */
  readonly method: string;
  /** The path with its query; "" for anything but HTTP. */
  readonly path: string;
  /** The value of a header field, by its name in lower case. */
  readonly field: (name: string) => string | undefined;
}

/** Valid only during the call that it is passed to: the head lies in memory that is reused. */
export interface Arrival {
  readonly service: ServiceKey;
  /** "" for actors. */
  readonly instance: string;
  readonly port: number;
  /** The agent that sent it; this agent's own id for callers on this host. */
  readonly peer: NodeId;
  /** The caller's SPIFFE id, limited to what the certificate of `peer` allows it to claim. */
  readonly caller: string;
  readonly head: ArrivedHead;
}

/** An attempt that was admitted. Valid only during the call that it is passed to. */
export interface ServedAttempt {
  readonly service: ServiceKey;
  readonly instance: string;
  readonly kind: ArrivedHead["kind"];
  readonly startedAt: Millis;
  /** The response status; 0 without a response. */
  readonly status: number;
  /** Why the attempt failed or was canceled. */
  readonly error: GrapevineError | undefined;
}

export interface ArrivalPolicy {
  /** Whether the policy applies to this service. */
  selects(service: ServiceKey): boolean;
  /** Returns the reason for refusing the attempt, or undefined to admit it. */
  judge(arrival: Arrival, now: Millis): GrapevineError | undefined;
  /** Returns why an open TCP connection must be closed after a change of policies, or undefined. */
  reconsider?(arrival: Arrival): GrapevineError | undefined;
  /**
   * Returns the pacer for the service's request and response bodies, if the policy limits bytes.
   */
  pacerOf?(service: ServiceKey): Pacer | undefined;
  /** The response head of an admitted attempt has arrived. */
  onAnswered?(attempt: ServedAttempt, now: Millis): void;
  /** An admitted attempt has ended. Called once. */
  onEnd?(attempt: ServedAttempt, now: Millis): void;
}

/** The policies of this agent, in the order in which they are applied. */
export class Arrivals {
  readonly #policies: readonly ArrivalPolicy[];

  constructor(policies: readonly ArrivalPolicy[]) {
    this.#policies = policies;
  }

  /** Whether any policy selects the service. If not, the other methods need not be called. */
  selects(service: ServiceKey): boolean {
    for (const policy of this.#policies) if (policy.selects(service)) return true;
    return false;
  }

  judge(arrival: Arrival, now: Millis): GrapevineError | undefined {
    for (const policy of this.#policies) {
      const refusal = policy.selects(arrival.service) ? policy.judge(arrival, now) : undefined;
      if (refusal !== undefined) return refusal;
    }
    return undefined;
  }

  pacerOf(service: ServiceKey): Pacer | undefined {
    for (const policy of this.#policies) {
      const pacer = policy.pacerOf?.(service);
      if (pacer !== undefined) return pacer;
    }
    return undefined;
  }

  reconsider(arrival: Arrival): GrapevineError | undefined {
    for (const policy of this.#policies) {
      const refusal = policy.reconsider?.(arrival);
      if (refusal !== undefined) return refusal;
    }
    return undefined;
  }

  onAnswered(attempt: ServedAttempt, now: Millis): void {
    for (const policy of this.#policies) policy.onAnswered?.(attempt, now);
  }

  onEnd(attempt: ServedAttempt, now: Millis): void {
    for (const policy of this.#policies) policy.onEnd?.(attempt, now);
  }
}
