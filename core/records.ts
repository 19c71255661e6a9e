/**
 * Recent decision records of this agent, in two rings: the newest ones, and those of requests that
 * failed, were retried or were slow. The latter are looked up later, and would otherwise be
 * displaced by a burst of ordinary ones. Lookups are rare, so they scan.
 */
import { assert } from "./assert.ts";
import { RECORDS_LATE_MS_MAX, RECORDS_NEWEST_MAX, RECORDS_NOTABLE_MAX } from "./limits.ts";
import type { DecisionRecord } from "./record.ts";
import { RecordRows } from "./record-rows.ts";

/** A record, with facts about the request that only become known later. */
export interface Recorded {
  readonly record: DecisionRecord;
  /** The service that sent the request; "" until it is known, which may be after the record was added. */
  from: string;
  /** The request failed, was retried or was slow. */
  readonly isNotable: boolean;
}

export class Records {
  readonly #newest: Ring;
  readonly #notable: Ring;

  /**
   * `lateMs`: how far records may be out of order, because threads send them in batches. A larger
   * difference means that the wall clock was adjusted. With 0, the order of arrival stands: it is
   * exact, unlike times that a busy process has read from two clocks.
   */
  constructor(
    newestMax: number = RECORDS_NEWEST_MAX,
    notableMax: number = RECORDS_NOTABLE_MAX,
    lateMs = RECORDS_LATE_MS_MAX,
  ) {
    this.#newest = new Ring(newestMax, lateMs);
    this.#notable = new Ring(notableMax, lateMs);
  }

  /** Returns true if only a copy of the record is kept. */
  add(recorded: Recorded): boolean {
    if (recorded.isNotable) this.#notable.add(recorded);
    return this.#newest.add(recorded);
  }

  get(id: string): DecisionRecord | undefined {
    return this.#newest.get(id) ?? this.#notable.get(id);
  }

  /** All of the newest records, in any order. */
  newest(): Recorded[] {
    return this.#newest.all();
  }

  /** The last `count` records, newest first. */
  last(count: number): DecisionRecord[] {
    return this.#newest.last(count, () => true).map(({ record }) => record);
  }

  /**
   * The last `count` records accepted by `isMeant`, newest first. `isNotable`: searches only
   * requests that failed, were retried or were slow, but further back.
   */
  find(
    count: number,
    isNotable: boolean,
    isMeant: (record: DecisionRecord) => boolean,
  ): Recorded[] {
    const ring = isNotable ? this.#notable : this.#newest;
    return ring.last(count, ({ record }) => isMeant(record));
  }
}

class Ring {
  readonly #rows = new RecordRows();
  readonly #capacity: number;
  readonly #lateMs: number;
  /** Records added so far. */
  #count = 0;

  constructor(capacity: number, lateMs: number) {
    this.#lateMs = lateMs;
    assert(capacity >= 1, "records: the capacity is at least one");
    this.#capacity = capacity;
  }

  add(recorded: Recorded): boolean {
    const row = this.#count % this.#capacity;
    this.#count += 1;
    return this.#rows.set(row, recorded);
  }

  get(id: string): DecisionRecord | undefined {
    for (let row = 0; row < Math.min(this.#count, this.#capacity); row += 1) {
      if (this.#rows.idOf(row) === id) return this.#rows.get(row).record;
    }
    return undefined;
  }

  all(): Recorded[] {
    const length = Math.min(this.#count, this.#capacity);
    return Array.from({ length }, (_, row) => this.#rows.get(row));
  }

  last(count: number, isMeant: (recorded: Recorded) => boolean): Recorded[] {
    const found: Recorded[] = [];
    const oldest = Math.max(0, this.#count - this.#capacity);
    for (let at = this.#count - 1; at >= oldest; at -= 1) {
      const recorded = this.#rows.get(at % this.#capacity);
      if (found.length >= count && Math.abs(laterMs(recorded, found.at(-1))) >= this.#lateMs) break;
      if (!isMeant(recorded)) continue;
      found.splice(
        found.findLastIndex((other) => !isNewer(recorded, other, this.#lateMs)) + 1,
        0,
        recorded,
      );
      found.length = Math.min(found.length, count);
    }
    return found;
  }
}

/** Whether `earlier`, which was added first, has ended after `other`. Start times are whole milliseconds. */
function isNewer(earlier: Recorded, other: Recorded, lateMs: number): boolean {
  const ms = laterMs(earlier, other);
  return ms > 1 && ms <= lateMs;
}

function laterMs({ record }: Recorded, other: Recorded | undefined): number {
  if (other === undefined) return Number.POSITIVE_INFINITY;
  const { startedWallMs, durationMs } = other.record;
  return record.startedWallMs + record.durationMs - (startedWallMs + durationMs);
}
