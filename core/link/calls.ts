/**
 * The calls of one link: those that wait for a reply from the peer, and those of the peer that wait
 * for a reply from this node. Deadlines are checked by one timer per table instead of one per call:
 * most replies arrive long before their deadlines, so most checks find nothing.
 */

import { IdTable } from "../collections/id-table.ts";
import { GrapevineError } from "../errors.ts";
import type { Clock, Timer } from "../seams.ts";
import type { Millis, NodeId } from "../types.ts";
import type { HeldBytes } from "./held-bytes.ts";
import type { OnCall } from "./mux-owner.ts";

export type CallDone = (error: GrapevineError | undefined, reply: Uint8Array | undefined) => void;

interface PendingCall {
  readonly id: number;
  readonly done: CallDone;
  readonly deadlineAt: number;
  /** The position of its frame in the lane of calls. */
  readonly position: number;
}

export class CallTable {
  readonly #clock: Clock;
  readonly #pending = new IdTable<PendingCall>();
  #timer: Timer | undefined;
  #timerAt = Number.POSITIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#pending.size;
  }

  add(id: number, position: number, deadlineMs: number, done: CallDone): void {
    const deadlineAt = this.#clock.now() + deadlineMs;
    this.#pending.set(id, { id, done, deadlineAt, position });
    if (deadlineAt < this.#timerAt) this.#arm(deadlineAt);
  }

  /** Returns false if no call with this id is pending, for example because it has timed out. */
  settle(id: number, error: GrapevineError | undefined, reply: Uint8Array | undefined): boolean {
    const call = this.#pending.get(id);
    if (call === undefined) return false;
    this.#pending.delete(id);
    call.done(error, reply);
    return true;
  }

  /** Ends all calls with the errors that `errorOf` returns. */
  failAll(errorOf: (id: number, position: number) => GrapevineError): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    const calls = this.#pending.list();
    this.#pending.clear();
    for (const { id, position, done } of calls) done(errorOf(id, position), undefined);
  }

  #arm(at: number): void {
    this.#timer?.cancel();
    this.#timerAt = at;
    this.#timer = this.#clock.at(at as Millis, () => this.#sweep());
  }

  #sweep(): void {
    const now = this.#clock.now();
    let next = Number.POSITIVE_INFINITY;
    const late: PendingCall[] = [];
    this.#pending.each((call) => {
      if (call.deadlineAt <= now) late.push(call);
      else next = Math.min(next, call.deadlineAt);
    });
    late.sort((one, other) => one.id - other.id);
    for (const { id } of late) this.#pending.delete(id);
    this.#timer = undefined;
    this.#timerAt = Number.POSITIVE_INFINITY;
    if (next !== Number.POSITIVE_INFINITY) this.#arm(next);
    for (const { done } of late) {
      done(
        new GrapevineError("deadline_exceeded", "no reply within the call's deadline"),
        undefined,
      );
    }
  }
}

/** Calls of the peer that wait for a reply from this node. */
export class ServedCalls {
  readonly #peer: NodeId;
  readonly #held: HeldBytes;
  #size = 0;

  constructor(peer: NodeId, held: HeldBytes) {
    this.#peer = peer;
    this.#held = held;
  }

  get size(): number {
    return this.#size;
  }

  /** Passes the call to `onCall`, and its first reply to `done`; further replies are ignored. */
  serve(onCall: OnCall, payload: Uint8Array, deadlineLeftMs: number, done: CallDone): void {
    const { length } = payload;
    let isOpen = true;
    this.#size += 1;
    this.#held.add(this.#peer, length);
    onCall(this.#peer, payload, deadlineLeftMs, (error, reply) => {
      if (!isOpen) return;
      isOpen = false;
      this.#size -= 1;
      this.#held.add(this.#peer, -length);
      done(error, reply);
    });
  }
}
