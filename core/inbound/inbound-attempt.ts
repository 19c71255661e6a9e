/**
 * An attempt at an instance of this host, from its admission to its end. Policies, metrics and traces all read
 * the same row, which the gate uses again for a later attempt.
 */

import type { GrapevineError } from "../errors.ts";
import type { Addressed } from "../stream/opening-extension.ts";
import type { Pacer } from "../stream/pacer.ts";
import type { TraceId } from "../trace.ts";
import type { Millis, NodeId, ServiceKey } from "../types.ts";
import { ARRIVED_CONNECTION } from "./arrived-head.ts";
import type { ArrivedHead, InboundRequest, ServedAttempt } from "./inbound-policy.ts";

/** Receives the progress of an attempt from the end that serves it. */
export interface InboundAttempt {
  /** Set where a policy limits the bytes of the service. */
  readonly pacer?: Pacer | undefined;
  /** The response head has arrived. Returns additional flags for its frame. */
  answered(status: number): number;
  /** `error`: why the attempt failed or was given up. No method may be called afterwards. */
  end(error?: GrapevineError): void;
}

/** The attempts in flight at an instance. */
export interface Load {
  readonly key: string;
  running: number;
}

/** The gate, as its attempts see it. */
export interface InboundAttemptOwner<Instance> {
  onAnswered(attempt: InboundAttemptRow<Instance>): number;
  onEnd(attempt: InboundAttemptRow<Instance>): void;
}

export class InboundAttemptRow<Instance> implements InboundAttempt, InboundRequest, ServedAttempt {
  registered: Instance;
  service = "" as ServiceKey;
  instance = "";
  port = 0;
  peer = "" as NodeId;
  caller = "";
  head: ArrivedHead = ARRIVED_CONNECTION;
  addressed: readonly Addressed[] = [];
  readonly trace: TraceId = [0, 0, 0, 0];
  startedAt = 0 as Millis;
  /** Undefined unless the attempt is in flight. */
  load: Load | undefined;
  /** Policies have admitted it, and are told its outcome. */
  isChecked = false;
  pacer: Pacer | undefined;
  status = 0;
  error: GrapevineError | undefined;
  readonly #owner: InboundAttemptOwner<Instance>;

  constructor(owner: InboundAttemptOwner<Instance>, registered: Instance) {
    this.#owner = owner;
    this.registered = registered;
  }

  get kind(): ArrivedHead["kind"] {
    return this.head.kind;
  }

  answered(status: number): number {
    this.status = status;
    return this.#owner.onAnswered(this);
  }

  end(error?: GrapevineError): void {
    this.error = error;
    this.#owner.onEnd(this);
  }
}
