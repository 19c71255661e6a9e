/**
 * What policies see of a request, TCP connection or actor call that arrives at this agent. They
 * check it after its head was read and before anything is sent to the instance.
 *
 * The order is fixed: from where (regions), who may call (access), how often (rate limits), and whether there is capacity
 * (admission). Services that no policy selects skip all of this at no cost.
 */

import type { GrapevineError } from "../errors.ts";
import type { PolicyDocument } from "../policy.ts";
import type { Addressed } from "../stream/opening-extension.ts";
import type { Pacer } from "../stream/pacer.ts";
import type { Millis, NodeId, ServiceKey } from "../types.ts";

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
export interface InboundRequest {
  readonly service: ServiceKey;
  /** "" for actors. */
  readonly instance: string;
  readonly port: number;
  /** The agent that sent it; this agent's own id for callers on this host. */
  readonly peer: NodeId;
  /** The caller's SPIFFE id, limited to what the certificate of `peer` allows it to claim. */
  readonly caller: string;
  readonly head: ArrivedHead;
  readonly addressed?: readonly Addressed[];
  /** What the caller's agent says about the calling pod; mostly "". */
  readonly pod?: string;
  /** Set if `service` is one that the caller addressed: the attempt as it has arrived. */
  readonly arrived?: InboundRequest;
}

/** An attempt that was admitted. Valid only during the call that it is passed to. */
export interface ServedAttempt {
  readonly service: ServiceKey;
  readonly instance: string;
  readonly kind: ArrivedHead["kind"];
  readonly startedAt: Millis;
  /** The response status; 0 without a response. */
  readonly status: number;
  /** `onStreaming` was called for it. */
  readonly isStreaming?: boolean;
  /** Why the attempt failed or was canceled. */
  readonly error: GrapevineError | undefined;
}

/** What a policy counts. Threads add these up, and telemetry exports them, without knowing the policy. */
export interface Counter {
  /** The name of the metric. */
  readonly name: string;
  readonly help: string;
  readonly labelNames: readonly string[];
  readonly series: readonly { readonly labels: readonly string[]; readonly value: number }[];
}

export interface InboundPolicy {
  /** Enforces those of the documents that are its own from now on. */
  compile?(documents: readonly PolicyDocument[]): void;
  counters?(): readonly Counter[];
  /** Whether the policy also checks an attempt as a call of this service. */
  follows?(addressed: Addressed): boolean;
  /** Whether the policy applies to this service. */
  selects(service: ServiceKey): boolean;
  /** Returns the reason for refusing the attempt, or undefined to admit it. */
  check(request: InboundRequest, now: Millis): GrapevineError | undefined;
  /** Returns why an open TCP connection must be closed after a change of policies, or undefined. */
  reconsider?(request: InboundRequest): GrapevineError | undefined;
  /**
   * Returns the pacer for the service's request and response bodies, if the policy limits bytes.
   */
  pacerOf?(service: ServiceKey): Pacer | undefined;
  /** The response head of an admitted attempt has arrived. */
  onAnswered?(attempt: ServedAttempt, now: Millis): void;
  /** An admitted attempt is idle before its response, with its request still open: it is a stream of messages. */
  onStreaming?(attempt: ServedAttempt, now: Millis): void;
  /** An admitted attempt has ended. Called once. */
  onEnd?(attempt: ServedAttempt, now: Millis): void;
}

const NONE: readonly never[] = [];

/** The policies of this agent, in the order in which they are applied. */
export class InboundPolicies {
  readonly #policies: readonly InboundPolicy[];

  constructor(policies: readonly InboundPolicy[]) {
    this.#policies = policies;
  }

  compile(documents: readonly PolicyDocument[]): void {
    for (const policy of this.#policies) policy.compile?.(documents);
  }

  counters(): readonly Counter[] {
    return this.#policies.flatMap((policy) => policy.counters?.() ?? NONE);
  }

  /** Whether any policy selects the service. If not, the other methods need not be called. */
  selects(service: ServiceKey): boolean {
    for (const policy of this.#policies) if (policy.selects(service)) return true;
    return false;
  }

  check(request: InboundRequest, now: Millis): GrapevineError | undefined {
    for (const policy of this.#policies) {
      for (const addressed of request.addressed ?? NONE) {
        if (!applies(policy, addressed)) continue;
        const refusal = policy.check(asAddressed(request, addressed), now);
        if (refusal !== undefined) return refusal;
      }
      const refusal = policy.selects(request.service) ? policy.check(request, now) : undefined;
      if (refusal !== undefined) return refusal;
    }
    return undefined;
  }

  /** Returns the pacer with the lowest rate. */
  pacerOf({ service, addressed = NONE }: InboundRequest): Pacer | undefined {
    let slowest: Pacer | undefined;
    for (const policy of this.#policies) {
      if (policy.pacerOf === undefined) continue;
      slowest = slower(slowest, policy.pacerOf(service));
      for (const each of addressed) {
        if (applies(policy, each)) slowest = slower(slowest, policy.pacerOf(each.service));
      }
    }
    return slowest;
  }

  reconsider(request: InboundRequest): GrapevineError | undefined {
    for (const policy of this.#policies) {
      const others = (request.addressed ?? NONE).filter((each) => applies(policy, each));
      for (const each of [...others.map((other) => asAddressed(request, other)), request]) {
        const refusal = policy.reconsider?.(each);
        if (refusal !== undefined) return refusal;
      }
    }
    return undefined;
  }

  onAnswered(attempt: ServedAttempt, now: Millis): void {
    for (const policy of this.#policies) policy.onAnswered?.(attempt, now);
  }

  onStreaming(attempt: ServedAttempt, now: Millis): void {
    for (const policy of this.#policies) policy.onStreaming?.(attempt, now);
  }

  onEnd(attempt: ServedAttempt, now: Millis): void {
    for (const policy of this.#policies) policy.onEnd?.(attempt, now);
  }
}

function applies(policy: InboundPolicy, addressed: Addressed): boolean {
  return policy.follows?.(addressed) === true && policy.selects(addressed.service);
}

/** The attempt as the caller made it. */
function asAddressed(request: InboundRequest, { service, path }: Addressed): InboundRequest {
  const { instance, port, peer, caller, head } = request;
  const sent =
    path === "" ? head : { kind: head.kind, method: head.method, path, field: head.field };
  return { service, instance, port, peer, caller, head: sent, arrived: request };
}

function slower(one: Pacer | undefined, other: Pacer | undefined): Pacer | undefined {
  return one === undefined || (other !== undefined && other.rate < one.rate) ? other : one;
}
