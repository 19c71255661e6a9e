/**
 * Where calls arrive at the actors that this agent hosts, from peers and from this host: policies
 * check them here, as the gate lets them check requests.
 */

import { GrapevineError } from "../errors.ts";
import type { InboundPolicies, ServedAttempt } from "../inbound/inbound-policy.ts";
import type { Clock } from "../seams.ts";
import type { Millis, NodeId, ServiceKey } from "../types.ts";
import { type ActorCall, type CallTracker, WAKE_METHOD } from "./call.ts";
import type { RemoteError } from "./remote-error.ts";

export interface ActorGateOptions {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly inboundPolicies: InboundPolicies;
  /** Who calls, as far as the certificate of `peer` lets it speak for the workload. */
  readonly callerOf: (peer: NodeId, workload: string) => string;
}

const OK = 200;
const FAILED = 500;

export class ActorGate {
  readonly #options: ActorGateOptions;

  constructor(options: ActorGateOptions) {
    this.#options = options;
  }

  /** Whether the call may go on; if not, it has been failed. */
  admits(call: ActorCall): boolean {
    const { self, clock, inboundPolicies, callerOf } = this.#options;
    const { service } = call.target;
    // A wake-up only makes an actor read the store, and whoever can write there is trusted.
    if (!inboundPolicies.selects(service) || call.method === WAKE_METHOD) return true;
    const { method, peer = self } = call;
    const now = clock.now();
    const head = { kind: "actor", method, path: "", field: () => undefined } as const;
    const caller = callerOf(peer, call.workload);
    const arrival = { service, instance: "", port: 0, peer, caller, head };
    const refusal = inboundPolicies.check(arrival, now);
    if (refusal !== undefined) {
      call.fail(refusal);
      return false;
    }
    call.isAdmitted = true;
    call.tracker = new AdmittedCall(this.#options, service, now, call.tracker);
    return true;
  }
}

/** Follows a call that policies have admitted. */
class AdmittedCall implements CallTracker, ServedAttempt {
  readonly service: ServiceKey;
  readonly instance = "";
  readonly kind = "actor";
  readonly startedAt: Millis;
  status = 0;
  error: GrapevineError | undefined;
  readonly #options: ActorGateOptions;
  readonly #next: CallTracker | undefined;

  constructor(
    options: ActorGateOptions,
    service: ServiceKey,
    startedAt: Millis,
    next: CallTracker | undefined,
  ) {
    this.#options = options;
    this.service = service;
    this.startedAt = startedAt;
    this.#next = next;
  }

  onSettled(call: ActorCall, error: GrapevineError | RemoteError | undefined): void {
    const { inboundPolicies, clock } = this.#options;
    if (error instanceof GrapevineError) this.error = error;
    else {
      this.status = error === undefined ? OK : FAILED;
      inboundPolicies.onAnswered(this, clock.now());
    }
    inboundPolicies.onEnd(this, clock.now());
    this.#next?.onSettled(call, error);
  }
}
