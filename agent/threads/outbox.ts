/** Collects what a data thread reports of its requests, and sends it to the main thread in batches. */

import type { DecisionRecord } from "../../core/record.ts";
import {
  isOrdinary,
  NUMBERS,
  readRecord,
  VALUES,
  writeNumbers,
  writeValues,
} from "../../core/record-rows.ts";
import type { Clock } from "../../core/seams.ts";
import type { TraceId } from "../../core/trace.ts";
import type { Millis, NodeId, ServiceKey } from "../../core/types.ts";
import type { AccessReport } from "../../policies/access/access-control.ts";
import { type EndedVisit, TRACE_WORDS } from "../telemetry/served-requests.ts";
import type { ToMain } from "./messages.ts";
import { ROWS_MAX, RowPacker, unpackRows } from "./packed-rows.ts";

/**
 * Waking the main thread costs more than a record, so it is not done more often than this. A record after a
 * pause is sent soon: to find out which program has sent the request, its connection must still be open.
 */
const PAUSE_MS = 100;
const SOON_MS = 2;

/** Receives the contents of a batch in the main thread. */
export interface Inbox {
  onRecord(record: DecisionRecord): void;
  onServed(served: ServedData): void;
  onAccess(report: AccessReport): void;
}

/** A request that was served by an instance of this host. */
export interface ServedData {
  readonly peer: NodeId;
  readonly service: ServiceKey;
  readonly instance: string;
  readonly startedAt: Millis;
  readonly ms: number;
  readonly trace: TraceId;
  readonly status: number;
}

export class Outbox {
  readonly #post: (message: ToMain) => void;
  readonly #clock: Clock;
  /** A row begins with the id of the request, or with all of a record that is not ordinary. */
  readonly #records = new RowPacker(VALUES, NUMBERS);
  readonly #served = new RowPacker(3, 3 + TRACE_WORDS);
  readonly #access = new RowPacker(5, 0);
  #isWaiting = false;
  #sentAt = Number.NEGATIVE_INFINITY;

  constructor(post: (message: ToMain) => void, clock: Clock) {
    this.#post = post;
    this.#clock = clock;
  }

  /** Returns true if only a copy of the record is kept. */
  addRecord(record: DecisionRecord): boolean {
    const { values, numbers, numbersAt } = this.#records;
    const isCopied = isOrdinary(record);
    if (isCopied) {
      writeValues(record, values, 0);
      writeNumbers(record, numbers, numbersAt);
    } else values[0] = record;
    this.#add(this.#records);
    return isCopied;
  }

  addServed({ peer, registered, startedAt, trace, status }: EndedVisit, ms: number): void {
    const { values, numbers, numbersAt } = this.#served;
    values[0] = peer;
    values[1] = registered.service;
    values[2] = registered.id;
    numbers[numbersAt] = startedAt;
    numbers[numbersAt + 1] = ms;
    for (let word = 0; word < TRACE_WORDS; word += 1)
      numbers[numbersAt + 2 + word] = trace[word] as number;
    numbers[numbersAt + 2 + TRACE_WORDS] = status;
    this.#add(this.#served);
  }

  addAccess({ service, caller, verdict, isDryRun, what }: AccessReport): void {
    const { values } = this.#access;
    values[0] = service;
    values[1] = caller;
    values[2] = verdict;
    values[3] = isDryRun;
    // Only refusals are described in the log.
    values[4] = verdict.isAdmitted ? "" : what();
    this.#add(this.#access);
  }

  flush(): void {
    if (this.#records.count + this.#served.count + this.#access.count === 0) return;
    this.#sentAt = this.#clock.now();
    this.#post({
      kind: "requests",
      records: this.#records.take(),
      served: this.#served.take(),
      access: this.#access.take(),
    });
  }

  #add(rows: RowPacker): void {
    rows.add();
    if (rows.count < ROWS_MAX) this.#flushSoon();
    else this.flush();
  }

  #flushSoon(): void {
    if (this.#isWaiting) return;
    this.#isWaiting = true;
    const when = Math.max(this.#clock.now() + SOON_MS, this.#sentAt + PAUSE_MS) as Millis;
    this.#clock.at(when, () => {
      this.#isWaiting = false;
      this.flush();
    });
  }
}

export function deliver(
  { records, served, access }: Extract<ToMain, { kind: "requests" }>,
  inbox: Inbox,
): void {
  unpackRows(records, (values, at) => {
    const isRow = typeof values[0] === "string";
    inbox.onRecord(
      isRow ? readRecord(values, 0, records.numbers, at) : (values[0] as DecisionRecord),
    );
  });
  unpackRows(access, (values) => {
    const what = values[4] as string;
    inbox.onAccess({
      service: values[0] as ServiceKey,
      caller: values[1] as string,
      verdict: values[2] as AccessReport["verdict"],
      isDryRun: values[3] as boolean,
      what: () => what,
    });
  });
  unpackRows(served, (values, at) => {
    const number = (column: number) => served.numbers[at + column] as number;
    inbox.onServed({
      peer: values[0] as NodeId,
      service: values[1] as ServiceKey,
      instance: values[2] as string,
      startedAt: number(0) as Millis,
      ms: number(1),
      trace: [number(2), number(3), number(4), number(5)],
      status: number(6),
    });
  });
}
