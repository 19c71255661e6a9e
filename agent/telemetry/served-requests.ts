/**
 * How long traced requests spent at the host of their instance: the rest of their callers' waiting time was
 * the network. Rows consist of numbers, so that finished requests leave no work for the garbage collector.
 */

import { readText, SCRATCH, writeHex32 } from "../../core/bytes/arena.ts";
import type { InboundAttemptRow } from "../../core/inbound/inbound-attempt.ts";
import type { NodeId } from "../../core/types.ts";
import type { LocalInstance } from "../../core/view.ts";
import type { Kept, Visit } from "../../observe/profile/join.ts";

const KEPT_MAX = 8_000;
/** A trace id is four numbers of eight digits. */
export const TRACE_WORDS = 4;

export interface Served {
  /** Who asked. */
  readonly peer: NodeId;
  readonly instance: string;
  readonly startedMs: number;
  readonly ms: number;
}

/** A request or connection that an instance is done with. */
export type EndedVisit = Readonly<
  Pick<InboundAttemptRow<LocalInstance>, "peer" | "registered" | "startedAt" | "trace" | "status">
>;

export class ServedRequests {
  readonly #onServed: (instance: LocalInstance, ms: number) => void;
  readonly #traces = new Int32Array(KEPT_MAX * TRACE_WORDS);
  readonly #startedMs = new Float64Array(KEPT_MAX);
  readonly #ms = new Float64Array(KEPT_MAX);
  readonly #peers: NodeId[] = [];
  readonly #statuses = new Uint16Array(KEPT_MAX);
  readonly #instances: LocalInstance[] = [];
  /** Traced requests so far; each has the row of its number, until another one takes it. */
  #count = 0;

  /** `onServed` is called for all requests, traced or not. */
  constructor(onServed: (instance: LocalInstance, ms: number) => void) {
    this.#onServed = onServed;
  }

  add({ peer, registered, startedAt, trace, status }: EndedVisit, ms: number): void {
    this.#onServed(registered, ms);
    if ((trace[0] | trace[1] | trace[2] | trace[3]) === 0) return;
    const row = this.#count % KEPT_MAX;
    for (let word = 0; word < TRACE_WORDS; word += 1) {
      this.#traces[row * TRACE_WORDS + word] = trace[word] as number;
    }
    this.#startedMs[row] = startedAt;
    this.#ms[row] = ms;
    this.#peers[row] = peer;
    this.#statuses[row] = status;
    this.#instances[row] = registered;
    this.#count += 1;
  }

  of(trace: string): Served[] {
    const found: Served[] = [];
    for (let row = 0; row < Math.min(this.#count, KEPT_MAX); row += 1) {
      if (this.#traceAt(row) !== trace) continue;
      const ms = this.#ms[row] as number;
      const startedMs = this.#startedMs[row] as number;
      const { id: instance } = this.#instances[row] as LocalInstance;
      found.push({ peer: this.#peers[row] as NodeId, instance, startedMs, ms });
    }
    return found;
  }

  /** All that are kept. `offsetMs` turns this host's monotonic time into Unix time. */
  visits(offsetMs: number): Kept<Visit> {
    const items = this.#instances.map(({ service, id }, row) => ({
      service,
      instance: id,
      trace: this.#traceAt(row),
      atMs: (this.#startedMs[row] as number) + offsetMs,
      ms: this.#ms[row] as number,
      status: this.#statuses[row] as number,
    }));
    return { items, isFull: this.#count > KEPT_MAX };
  }

  #traceAt(row: number): string {
    let to = SCRATCH;
    for (let word = 0; word < TRACE_WORDS; word += 1) {
      to = writeHex32(this.#traces[row * TRACE_WORDS + word] as number, to);
    }
    return readText(SCRATCH, to);
  }
}
