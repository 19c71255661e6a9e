/**
 * How long traced requests spent at the host of their instance: the rest of their callers' waiting time was
 * the network. The trace is read from the head that the data path has just judged. Rows consist of
 * numbers, so that finished requests leave no work for the garbage collector.
 */

import type { ArrivedHead } from "../../core/arrival.ts";
import { readText, SCRATCH, writeHex32 } from "../../core/bytes/arena.ts";
import type { LocalInstance, Visit } from "../../core/ends/gate.ts";
import type { GrapevineError } from "../../core/errors.ts";
import { head } from "../../core/http/head.ts";
import type { Clock } from "../../core/seams.ts";
import type { Pacer } from "../../core/stream/pacer.ts";
import { readHex32 } from "../../core/trace.ts";
import type { NodeId } from "../../core/types.ts";

const KEPT_MAX = 8_000;
const TRACE_AT = 3;
/** A trace id is four numbers of eight digits. */
export const TRACE_WORDS = 4;
const NO_TRACE: readonly number[] = [0, 0, 0, 0];
const DIGITS = 8;
const RUNNING = -1;

export interface Served {
  /** Who asked. */
  readonly peer: NodeId;
  readonly instance: string;
  readonly startedMs: number;
  readonly ms: number;
}

/** A request that is over. */
export interface Over extends Omit<Served, "instance"> {
  readonly instance: LocalInstance;
  /** Which traced request it was; -1 without a trace. */
  readonly number: number;
}

type OnOver = (over: Over) => void;

export class ServedRequests {
  readonly #clock: Pick<Clock, "now">;
  readonly #onOver: OnOver;
  readonly #traces = new Int32Array(KEPT_MAX * TRACE_WORDS);
  readonly #startedMs = new Float64Array(KEPT_MAX);
  readonly #ms = new Float64Array(KEPT_MAX).fill(RUNNING);
  readonly #peers: NodeId[] = [];
  readonly #instances: string[] = [];
  /** Traced requests so far; each has the row of its number, until another one takes it. */
  #count = 0;

  constructor(clock: Pick<Clock, "now">, onOver: OnOver) {
    this.#clock = clock;
    this.#onOver = onOver;
  }

  /** A request enters, or a connection. Of a request, the head that was judged last tells the trace. */
  enter(peer: NodeId, instance: LocalInstance, admitted: Visit, kind: ArrivedHead["kind"]): Visit {
    const visit = new ServedVisit(this, peer, instance, admitted, this.#clock.now());
    if (kind !== "http" || head.traceparent === 0) return visit;
    const at = head.traceparent + TRACE_AT;
    const first = (this.#count % KEPT_MAX) * TRACE_WORDS;
    for (let word = 0; word < TRACE_WORDS; word += 1) {
      this.#traces[first + word] = readHex32(at + word * DIGITS);
    }
    visit.number = this.#addRow(visit);
    return visit;
  }

  onEnd(visit: ServedVisit): void {
    const { startedMs, number } = visit;
    const ms = this.#clock.now() - startedMs;
    visit.ms = ms;
    if (number >= 0 && this.#count - number <= KEPT_MAX) this.#ms[number % KEPT_MAX] = ms;
    this.#onOver(visit);
  }

  /** The trace of a request that has just ended; all 0 without one. */
  traceOf({ number }: Over): readonly number[] {
    if (number < 0 || this.#count - number > KEPT_MAX) return NO_TRACE;
    const first = (number % KEPT_MAX) * TRACE_WORDS;
    return NO_TRACE.map((_, word) => this.#traces[first + word] as number);
  }

  /** Adds a request that another thread has served, with the result of its `traceOf`. */
  add(trace: readonly number[], over: Over): void {
    this.#onOver(over);
    if (trace.every((word) => word === 0)) return;
    const first = (this.#count % KEPT_MAX) * TRACE_WORDS;
    for (let word = 0; word < TRACE_WORDS; word += 1)
      this.#traces[first + word] = trace[word] as number;
    this.#addRow(over);
  }

  /** Returns the number of the traced request. */
  #addRow({ peer, instance, startedMs, ms }: Omit<Over, "number">): number {
    const number = this.#count;
    const row = number % KEPT_MAX;
    this.#startedMs[row] = startedMs;
    this.#ms[row] = ms;
    this.#peers[row] = peer;
    this.#instances[row] = instance.id;
    this.#count += 1;
    return number;
  }

  /** Of this trace, those that are over. */
  of(trace: string): Served[] {
    const found: Served[] = [];
    for (let row = 0; row < Math.min(this.#count, KEPT_MAX); row += 1) {
      const ms = this.#ms[row] as number;
      if (ms < 0 || this.#traceAt(row) !== trace) continue;
      const startedMs = this.#startedMs[row] as number;
      const instance = this.#instances[row] as string;
      found.push({ peer: this.#peers[row] as NodeId, instance, startedMs, ms });
    }
    return found;
  }

  #traceAt(row: number): string {
    let to = SCRATCH;
    for (let word = 0; word < TRACE_WORDS; word += 1) {
      to = writeHex32(this.#traces[row * TRACE_WORDS + word] as number, to);
    }
    return readText(SCRATCH, to);
  }
}

class ServedVisit implements Visit, Over {
  readonly startedMs: number;
  readonly peer: NodeId;
  readonly instance: LocalInstance;
  readonly pacer: Pacer | undefined;
  /** -1 unless it has a row. */
  number = -1;
  ms = RUNNING;
  readonly #home: ServedRequests;
  readonly #visit: Visit;

  constructor(
    home: ServedRequests,
    peer: NodeId,
    instance: LocalInstance,
    visit: Visit,
    startedMs: number,
  ) {
    this.#home = home;
    this.peer = peer;
    this.instance = instance;
    this.#visit = visit;
    this.pacer = visit.pacer;
    this.startedMs = startedMs;
  }

  answered(status: number): number {
    return this.#visit.answered(status);
  }

  end(error?: GrapevineError): void {
    this.#home.onEnd(this);
    this.#visit.end(error);
  }
}
