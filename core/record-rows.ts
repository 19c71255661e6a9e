/**
 * Ordinary decision records as rows of values. Thousands are kept, and as objects they would all outlive the
 * young generation of the garbage collector, which takes a twentieth of a busy agent's CPU time. Each
 * field is named where it is written and where it is read, because loops over names are twenty times slower.
 */
import type { AttemptRecord, CandidateRecord, DecisionRecord } from "./record.ts";
import type { Recorded } from "./records.ts";
import type { NodeId, WallMillis } from "./types.ts";

/** The width of a row. */
export const VALUES = 22;
export const NUMBERS = 15;
/** Rows that are allocated together: a quiet agent needs few. */
const PAGE_ROWS = 500;

interface Page {
  /** A row begins with the id of the request, or with all of a record that is not ordinary. */
  readonly values: unknown[];
  readonly numbers: Float64Array;
  /** The service that sent each request. */
  readonly senders: string[];
}

export class RecordRows {
  readonly #pages: Page[] = [];

  /** Returns true if the row holds a copy, and does not refer to the record. */
  set(row: number, recorded: Recorded): boolean {
    const { values, numbers, senders } = this.#pageOf(row);
    const at = (row % PAGE_ROWS) * VALUES;
    const { record, from, isNotable } = recorded;
    // Until its sender is known, a record must stay an object.
    if (from === "" || isNotable || !isOrdinary(record)) {
      values[at] = recorded;
      return false;
    }
    senders[row % PAGE_ROWS] = from;
    writeValues(record, values, at);
    writeNumbers(record, numbers, (row % PAGE_ROWS) * NUMBERS);
    return true;
  }

  get(row: number): Recorded {
    const { values, numbers, senders } = this.#pageOf(row);
    const at = (row % PAGE_ROWS) * VALUES;
    if (typeof values[at] !== "string") return values[at] as Recorded;
    const record = readRecord(values, at, numbers, (row % PAGE_ROWS) * NUMBERS);
    return { record, from: senders[row % PAGE_ROWS] as string, isNotable: false };
  }

  /** The id of the request, without reading the whole record. */
  idOf(row: number): string {
    const first = this.#pageOf(row).values[(row % PAGE_ROWS) * VALUES];
    return typeof first === "string" ? first : (first as Recorded).record.id;
  }

  #pageOf(row: number): Page {
    const number = Math.floor(row / PAGE_ROWS);
    this.#pages[number] ??= {
      values: new Array(PAGE_ROWS * VALUES).fill(null),
      numbers: new Float64Array(PAGE_ROWS * NUMBERS),
      senders: new Array(PAGE_ROWS).fill(""),
    };
    return this.#pages[number];
  }
}

/** Whether a row can hold all of it. */
export function isOrdinary(record: DecisionRecord): boolean {
  if (record.kind !== "http" || record.attempts.length !== 1) return false;
  const isUsual =
    record.destination === "mesh" &&
    record.named === null &&
    record.notRetried === null &&
    record.headMs !== null &&
    record.outcome === "answered" &&
    record.error === null &&
    record.errorMessage === null &&
    record.executed === null;
  const attempt = record.attempts[0] as AttemptRecord;
  return isUsual && attempt.grpcStatus === record.grpcStatus && isOrdinaryAttempt(attempt);
}

function isOrdinaryAttempt(attempt: AttemptRecord): boolean {
  return (
    attempt.number === 1 &&
    attempt.headMs !== null &&
    attempt.endMs !== null &&
    attempt.outcome === "answered" &&
    attempt.error === null &&
    attempt.errorMessage === null &&
    attempt.executed === null &&
    attempt.fault === null
  );
}

export function writeValues(record: DecisionRecord, values: unknown[], at: number): void {
  const attempt = record.attempts[0] as AttemptRecord;
  values[at] = record.id;
  values[at + 1] = record.claimedCaller;
  values[at + 2] = record.listener;
  values[at + 3] = record.remote;
  values[at + 4] = record.caller;
  values[at + 5] = record.method;
  values[at + 6] = record.authority;
  values[at + 7] = record.path;
  values[at + 8] = record.traceparent;
  values[at + 9] = record.service;
  values[at + 10] = record.settings;
  values[at + 11] = record.key;
  values[at + 12] = record.preference;
  values[at + 13] = record.candidates;
  values[at + 14] = attempt.instance;
  values[at + 15] = attempt.agent;
  values[at + 16] = attempt.agentName;
  values[at + 17] = attempt.reason;
  values[at + 18] = attempt.breaker;
  values[at + 19] = record.route;
  values[at + 20] = record.grpcStatus;
  values[at + 21] = record.dataPolicy;
}

export function writeNumbers(record: DecisionRecord, numbers: Float64Array, at: number): void {
  const attempt = record.attempts[0] as AttemptRecord;
  numbers[at] = record.startedWallMs;
  numbers[at + 1] = record.durationMs;
  numbers[at + 2] = record.port;
  numbers[at + 3] = record.viewVersion;
  numbers[at + 4] = record.ringVersion;
  numbers[at + 5] = record.retryTokens;
  numbers[at + 6] = record.requestBytes;
  numbers[at + 7] = record.responseBytes;
  numbers[at + 8] = record.headMs as number;
  numbers[at + 9] = record.status;
  numbers[at + 10] = attempt.rank;
  numbers[at + 11] = attempt.startMs;
  numbers[at + 12] = attempt.headMs as number;
  numbers[at + 13] = attempt.endMs as number;
  numbers[at + 14] = attempt.status;
}

export function readRecord(
  values: readonly unknown[],
  at: number,
  numbers: Float64Array,
  first: number,
): DecisionRecord {
  const number = (field: number) => numbers[first + field] as number;
  return {
    id: values[at] as string,
    startedWallMs: number(0) as WallMillis,
    durationMs: number(1),
    listener: values[at + 2] as string,
    remote: values[at + 3] as string,
    caller: values[at + 4] as string | null,
    claimedCaller: values[at + 1] as string | null,
    kind: "http",
    method: values[at + 5] as string,
    authority: values[at + 6] as string,
    path: values[at + 7] as string,
    traceparent: values[at + 8] as string | null,
    destination: "mesh",
    service: values[at + 9] as string,
    port: number(2),
    route: values[at + 19] as DecisionRecord["route"],
    settings: values[at + 10] as string | null,
    dataPolicy: values[at + 21] as string | null,
    named: null,
    key: values[at + 11] as string | null,
    viewVersion: number(3),
    ringVersion: number(4),
    preference: values[at + 12] as readonly string[],
    candidates: values[at + 13] as readonly CandidateRecord[],
    attempts: [readAttempt(values, at + 14, numbers, first + 10)],
    notRetried: null,
    retryTokens: number(5),
    requestBytes: number(6),
    responseBytes: number(7),
    headMs: number(8),
    outcome: "answered",
    status: number(9),
    grpcStatus: values[at + 20] as number | null,
    error: null,
    errorMessage: null,
    executed: null,
  };
}

function readAttempt(
  values: readonly unknown[],
  at: number,
  numbers: Float64Array,
  first: number,
): AttemptRecord {
  return {
    number: 1,
    instance: values[at] as string,
    agent: values[at + 1] as NodeId,
    agentName: values[at + 2] as string,
    rank: numbers[first] as number,
    reason: values[at + 3] as string,
    breaker: values[at + 4] as AttemptRecord["breaker"],
    startMs: numbers[first + 1] as number,
    headMs: numbers[first + 2] as number,
    endMs: numbers[first + 3] as number,
    outcome: "answered",
    status: numbers[first + 4] as number,
    grpcStatus: values[at + 6] as number | null,
    error: null,
    errorMessage: null,
    executed: null,
    fault: null,
  };
}
