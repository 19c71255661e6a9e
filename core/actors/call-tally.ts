/**
 * Counts the calls that start on this node, by type and method. Reading the clock would slow a local
 * call noticeably, so a busy method has only some of its successes timed, each on behalf of those before it.
 */
import { GrapevineError } from "../errors.ts";
import { HTTP_CALL_LISTENER } from "../record.ts";
import type { Clock } from "../seams.ts";
import type { ServiceKey } from "../types.ts";
import { type ActorCall, WAKE_METHOD } from "./call.ts";
import { isRejection, type RemoteError } from "./remote-error.ts";

/** Stands for a method that may not exist, and for those beyond METHODS_MAX. */
const UNKNOWN_METHOD = "unknown";
const METHODS_MAX = 100;
/** Calls of further types are not counted until the counts have been taken. */
const TYPES_MAX = 2_000;
/** While more than this many calls of a method end in a millisecond, one in this many is timed. */
const STRIDE = 16;

export interface MethodMeter {
  /** `outcome`: "ok", "rejected", or the code of the error. */
  count(outcome: string, calls: number): void;
  time(durationMs: number, calls: number): void;
}

export type MeterOf = (service: ServiceKey, method: string) => MethodMeter;

export interface UnrecordedCalls {
  readonly service: ServiceKey;
  /** "" if it is not known. */
  readonly method: string;
  readonly calls: number;
}

interface Row {
  readonly service: ServiceKey;
  readonly method: string;
  readonly meter: MethodMeter | undefined;
  /** Successes that the meter has not counted yet, and those without a decision record. */
  uncounted: number;
  unrecorded: number;
  untimed: number;
  stride: number;
  /** When the current run of STRIDE calls began, and how many of them have ended. */
  runAt: number;
  runCalls: number;
}

export class CallTally {
  meterOf: MeterOf | undefined;
  readonly #clock: Clock;
  #rows = new Map<ServiceKey, Map<string, Row>>();
  /** Consecutive calls are mostly of one method, which saves the lookup. */
  #last: Row | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(call: ActorCall, error: GrapevineError | RemoteError | undefined, isRecorded: boolean): void {
    const { service } = call.target;
    if (error !== undefined) {
      this.#addFailure(call, error);
      return;
    }
    let row = this.#last;
    if (row?.method !== call.method || row.service !== service) {
      row = this.#last = this.#rowOf(service, call.method);
      if (row === undefined) return;
    }
    if (!isRecorded && call.listener !== HTTP_CALL_LISTENER) row.unrecorded += 1;
    if (call.isPull) return;
    row.uncounted += 1;
    row.untimed += 1;
    if (row.untimed >= row.stride) this.#time(row, call);
  }

  /** Brings the meters' counts up to date. */
  flush(): void {
    for (const row of this.#all()) {
      if (row.uncounted > 0) row.meter?.count("ok", row.uncounted);
      row.uncounted = 0;
    }
  }

  /** The successful calls without a decision record since the last time, so that error rates have the right base. */
  take(): readonly UnrecordedCalls[] {
    this.flush();
    const rows = this.#all().filter(({ unrecorded }) => unrecorded > 0);
    this.#rows = new Map();
    this.#last = undefined;
    return rows.map(({ service, method, unrecorded }) => ({
      service,
      method: method === WAKE_METHOD || method === UNKNOWN_METHOD ? "" : method,
      calls: unrecorded,
    }));
  }

  #addFailure(call: ActorCall, error: GrapevineError | RemoteError): void {
    const isOwn = error instanceof GrapevineError;
    const { service } = call.target;
    // Callers can make up names; only one that has run is sure to exist.
    const exists = error.executed === "unknown" || this.#rows.get(service)?.has(call.method);
    if (call.method === WAKE_METHOD) return;
    const meter = this.#rowOf(service, exists ? call.method : UNKNOWN_METHOD)?.meter;
    meter?.count(isOwn ? error.short : isRejection(error) ? "rejected" : "handler_error", 1);
    if (!call.isPull) meter?.time(this.#clock.now() - call.startedAt, 1);
  }

  #time(row: Row, call: ActorCall): void {
    const calls = row.untimed;
    row.untimed = 0;
    if (row.meter === undefined) return;
    const now = this.#clock.now();
    row.meter.time(now - call.startedAt, calls);
    row.runCalls += calls;
    if (row.runCalls < STRIDE) return;
    row.stride = now - row.runAt < 1 ? STRIDE : 1;
    row.runAt = now;
    row.runCalls = 0;
  }

  #rowOf(service: ServiceKey, method: string): Row | undefined {
    let methods = this.#rows.get(service);
    if (methods === undefined) {
      if (this.#rows.size >= TYPES_MAX) return undefined;
      methods = new Map();
      this.#rows.set(service, methods);
    }
    const known = methods.get(method);
    if (known !== undefined) return known;
    if (methods.size >= METHODS_MAX && method !== UNKNOWN_METHOD) {
      return this.#rowOf(service, UNKNOWN_METHOD);
    }
    const meter = method === WAKE_METHOD ? undefined : this.meterOf?.(service, method);
    const counts = { uncounted: 0, unrecorded: 0, untimed: 0, stride: 1, runAt: 0, runCalls: 0 };
    const row = { service, method, meter, ...counts };
    methods.set(method, row);
    return row;
  }

  #all(): Row[] {
    return [...this.#rows.values()].flatMap((methods) => [...methods.values()]);
  }
}
