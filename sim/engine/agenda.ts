/**
 * The event queue, earliest first. Simultaneous events are ordered by a priority drawn from the
 * seed, so that different seeds explore different orders, and then by the order of scheduling. A
 * cancelled event stays in the queue until its time and is then skipped.
 */
import type { Lane } from "./lane.ts";

/** The kind of an event, for the hash and for reports. */
export const EVENT_KINDS = [
  "timer",
  "packet",
  "batch",
  "gossip",
  "dial",
  "connection",
  "drain",
  "application",
  "workload",
  "fault",
  "wake",
  "check",
  "socket",
] as const;
export type EventKind = (typeof EVENT_KINDS)[number];

export interface SimEvent {
  /** Microseconds since the start of the simulation. */
  readonly at: number;
  readonly priority: number;
  readonly order: number;
  readonly kind: EventKind;
  /** The process that the event belongs to; undefined for the simulation itself. */
  readonly lane: Lane | undefined;
  /** A digest of the payload, for the hash of the run. */
  readonly digest: number;
  /** Undefined once cancelled. */
  run: (() => void) | undefined;
}

/** A binary heap. The times are kept apart, because most comparisons need nothing else. */
export class Agenda {
  readonly #events: SimEvent[] = [];
  readonly #times: number[] = [];

  get size(): number {
    return this.#events.length;
  }

  peek(): SimEvent | undefined {
    return this.#events[0];
  }

  add(event: SimEvent): void {
    const index = this.#events.length;
    this.#events.push(event);
    this.#times.push(event.at);
    this.#rise(event, index);
  }

  take(): SimEvent | undefined {
    const top = this.#events[0];
    const last = this.#events.pop();
    this.#times.pop();
    if (last !== undefined && last !== top) this.#sink(last);
    return top;
  }

  #rise(event: SimEvent, from: number): void {
    const events = this.#events;
    const times = this.#times;
    const { at } = event;
    let index = from;
    while (index > 0) {
      const parent = (index - 1) >> 1;
      const time = times[parent] as number;
      if (time < at || (time === at && !isBefore(event, events[parent] as SimEvent))) break;
      events[index] = events[parent] as SimEvent;
      times[index] = time;
      index = parent;
    }
    events[index] = event;
    times[index] = at;
  }

  /** Puts the event at the top, and restores the order below. */
  #sink(event: SimEvent): void {
    const events = this.#events;
    const times = this.#times;
    const { at } = event;
    const size = events.length;
    let index = 0;
    for (let child = 1; child < size; child = index * 2 + 1) {
      if (child + 1 < size && this.#isEarlier(child + 1, child)) child += 1;
      const time = times[child] as number;
      if (time > at || (time === at && isBefore(event, events[child] as SimEvent))) break;
      events[index] = events[child] as SimEvent;
      times[index] = time;
      index = child;
    }
    events[index] = event;
    times[index] = at;
  }

  #isEarlier(one: number, other: number): boolean {
    const difference = (this.#times[one] as number) - (this.#times[other] as number);
    if (difference !== 0) return difference < 0;
    return isBefore(this.#events[one] as SimEvent, this.#events[other] as SimEvent);
  }
}

/** The order of simultaneous events. */
function isBefore(one: SimEvent, other: SimEvent): boolean {
  if (one.priority !== other.priority) return one.priority < other.priority;
  return one.order < other.order;
}
