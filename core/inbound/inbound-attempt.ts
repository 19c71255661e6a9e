/**
 * An attempt at an instance of this host, from its admission to its end. Policies, metrics and traces all read
 * the same row, which the gate uses again for a later attempt.
 */

import type { GrapevineError } from "../errors.ts";
import type { Addressed } from "../stream/opening-extension.ts";
import type { Pacer } from "../stream/pacer.ts";
import type { IdleWatcher, Stream } from "../stream/stream.ts";
import type { TraceId } from "../trace.ts";
import type { Millis, NodeId, ServiceKey } from "../types.ts";
import { ARRIVED_CONNECTION } from "./arrived-head.ts";
import type { ArrivedHead, InboundRequest, ServedAttempt } from "./inbound-policy.ts";

/** Receives the progress of an attempt from the end that serves it. */
export interface InboundAttempt {
  /** Set where a policy limits the bytes of the service. */
  readonly pacer?: Pacer | undefined;
  /** Names the stream that carries the attempt, which its caller may declare idle. */
  follow?(stream: Stream): void;
  /** The response head has arrived. Returns additional flags for its frame. */
  answered(status: number): number;
  /** `error`: why the attempt failed or was given up. No method may be called afterwards. */
  end(error?: GrapevineError): void;
}

/** The attempts in flight at an instance. */
export interface Load {
  readonly key: string;
  running: number;
  /** Those of them that are idle streams. */
  idle: number;
}

/** The gate, as its attempts see it. */
export interface InboundAttemptOwner<Instance> {
  onAnswered(attempt: InboundAttemptRow<Instance>): number;
  onIdle(attempt: InboundAttemptRow<Instance>, isSending: boolean): void;
  onEnd(attempt: InboundAttemptRow<Instance>): void;
}

export class InboundAttemptRow<Instance>
  implements IdleWatcher, InboundAttempt, InboundRequest, ServedAttempt
{
  registered: Instance;
  service = "" as ServiceKey;
  instance = "";
  port = 0;
  peer = "" as NodeId;
  caller = "";
  head: ArrivedHead = ARRIVED_CONNECTION;
  addressed: readonly Addressed[] = [];
  pod = "";
  readonly trace: TraceId = [0, 0, 0, 0];
  startedAt = 0 as Millis;
  /** Undefined unless the attempt is in flight. */
  load: Load | undefined;
  /** Policies have admitted it, and are told its outcome. */
  isChecked = false;
  pacer: Pacer | undefined;
  status = 0;
  error: GrapevineError | undefined;
  isIdle = false;
  isStreaming = false;
  #stream: Stream | undefined;
  readonly #owner: InboundAttemptOwner<Instance>;

  constructor(owner: InboundAttemptOwner<Instance>, registered: Instance) {
    this.#owner = owner;
    this.registered = registered;
  }

  get kind(): ArrivedHead["kind"] {
    return this.head.kind;
  }

  follow(stream: Stream): void {
    this.#stream = stream;
    stream.idleWatcher = this;
  }

  onIdle(stream: Stream): void {
    this.#owner.onIdle(this, !stream.hasGotEnd);
  }

  answered(status: number): number {
    this.status = status;
    return this.#owner.onAnswered(this);
  }

  end(error?: GrapevineError): void {
    // The stream may outlast the attempt, whose row then belongs to another one.
    if (this.#stream !== undefined) this.#stream.idleWatcher = undefined;
    this.#stream = undefined;
    this.error = error;
    this.#owner.onEnd(this);
  }
}
