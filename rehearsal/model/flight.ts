/** A call in progress. Flights form a tree, so that a failure can be traced to where it began. */
import type { Lane } from "../../sim/engine/lane.ts";
import type { Call } from "../mesh.ts";

/** Gets the cause of a failure, such as "reviews: no_instance"; undefined for a success. */
export type Done = (cause: string | undefined) => void;

export class Flight {
  readonly call: Call;
  /** Decides all draws for the call. */
  readonly key: number;
  readonly parent: Flight | undefined;
  readonly startedUs: number;
  /** Attempts that have reached an instance. A retry needs new draws, or it would be as slow. */
  tries = 0;
  /** The service that had its latest attempt; a route may have chosen it. */
  servedBy: string | undefined = undefined;
  servedOn: Lane | undefined = undefined;
  /** What that service passes on to its own calls. */
  traceparent: string | undefined = undefined;
  /** Why an instance has answered with an error. */
  cause: string | undefined = undefined;
  isQueued = false;
  isOver = false;
  /** The calls of the step that the instance is at. */
  children: readonly Flight[] = [];

  constructor(call: Call, key: number, parent: Flight | undefined, startedUs: number) {
    this.startedUs = startedUs;
    this.call = call;
    this.key = key;
    this.parent = parent;
  }

  /** Whether a request that led to this call has been served more than once. */
  get isRepeated(): boolean {
    return this.parent !== undefined && (this.parent.tries > 1 || this.parent.isRepeated);
  }

  /** The cause of a timeout: where the call is held up. */
  get delay(): string {
    if (this.servedOn?.isOver || this.servedOn?.isPaused) return `${this.servedBy}: no answer`;
    const child = this.children.find(({ isOver }) => !isOver);
    if (child !== undefined) return child.delay;
    if (this.servedBy === undefined) return `${this.call.to}: no answer`;
    return `${this.servedBy}: ${this.isQueued ? "waiting for a worker" : "too slow"}`;
  }
}
