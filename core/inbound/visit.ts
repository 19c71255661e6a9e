/**
 * An attempt at an instance of this host, from its admission to its end. Policies, metrics and traces all read
 * the same row, which the gate uses again for a later attempt.
 */

import type { GrapevineError } from "../errors.ts";
import type { Addressed } from "../stream/opening-extension.ts";
import type { Pacer } from "../stream/pacer.ts";
import type { TraceId } from "../trace.ts";
import type { Millis, NodeId, ServiceKey } from "../types.ts";
import type { Arrival, ArrivedHead, ServedAttempt } from "./arrival.ts";
import { ARRIVED_CONNECTION } from "./arrived-head.ts";

/** Receives the progress of an attempt from the end that serves it. */
export interface Visit {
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

/** The gate, as its visits see it. */
export interface VisitHome<Instance> {
  onAnswered(visit: VisitRow<Instance>): number;
  onEnd(visit: VisitRow<Instance>): void;
}

export class VisitRow<Instance> implements Visit, Arrival, ServedAttempt {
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
  isJudged = false;
  pacer: Pacer | undefined;
  status = 0;
  error: GrapevineError | undefined;
  readonly #home: VisitHome<Instance>;

  constructor(home: VisitHome<Instance>, registered: Instance) {
    this.#home = home;
    this.registered = registered;
  }

  get kind(): ArrivedHead["kind"] {
    return this.head.kind;
  }

  answered(status: number): number {
    this.status = status;
    return this.#home.onAnswered(this);
  }

  end(error?: GrapevineError): void {
    this.error = error;
    this.#home.onEnd(this);
  }
}
