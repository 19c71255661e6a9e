/**
 * Short output that waits until a turn has handled all of its input. If system calls and JavaScript alternate for
 * each socket, they keep evicting each other from the processor's caches.
 */
import { copyRange, OUTBOX, OUTBOX_BYTES } from "../../core/bytes/arena.ts";
import { throwLater } from "./turn-end.ts";

/** Longer output would cost more to copy than its deferral saves. Below the mark at which a writer must wait. */
const PARCEL_BYTES_MAX = 16 * 1024;

export interface Sender {
  /** Called at the latest when the turn has handled its input. */
  sendParcel(at: number, length: number): void;
  /** A bug has cost a part of the output. */
  abort(): void;
}

/** The number of a sender's parcel while it has none. */
export const NO_PARCEL = -1;

export class Outbox {
  /** By the number of the parcel; undefined once it is sent. */
  readonly #senders: (Sender | undefined)[] = [];
  /** Each parcel ends where the next begins. */
  readonly #starts = [OUTBOX];
  #count = 0;
  #state: "closed" | "first" | "open" = "closed";

  /** The first write still leaves at once, so that a lone request is not delayed. */
  open(): void {
    this.#state = "first";
  }

  /** Returns the number of a new parcel with a copy of the bytes, or NO_PARCEL if they must be sent now. */
  add(sender: Sender, at: number, length: number): number {
    if (this.#state !== "open") {
      if (this.#state === "first") this.#state = "open";
      return NO_PARCEL;
    }
    const parcel = this.#count;
    this.#starts[parcel + 1] = this.#starts[parcel] as number;
    if (!this.#append(parcel, at, length)) return NO_PARCEL;
    this.#senders[parcel] = sender;
    this.#count += 1;
    return parcel;
  }

  /** Returns whether the bytes have become part of the parcel. */
  extend(parcel: number, at: number, length: number): boolean {
    return parcel === this.#count - 1 && this.#append(parcel, at, length);
  }

  /** For a parcel that something else must follow. */
  send(parcel: number): void {
    const sender = this.#senders[parcel];
    if (sender === undefined) return;
    this.#senders[parcel] = undefined;
    const start = this.#starts[parcel] as number;
    try {
      sender.sendParcel(start, (this.#starts[parcel + 1] as number) - start);
    } catch (error) {
      throwLater(error);
      sender.abort();
    }
  }

  /** Sends all parcels in their order. */
  close(): void {
    this.#state = "closed";
    for (let parcel = 0; parcel < this.#count; parcel += 1) this.send(parcel);
    this.#count = 0;
  }

  #append(parcel: number, at: number, length: number): boolean {
    const end = this.#starts[parcel + 1] as number;
    const isTooLong = end + length - (this.#starts[parcel] as number) > PARCEL_BYTES_MAX;
    if (isTooLong || end + length > OUTBOX + OUTBOX_BYTES) return false;
    this.#starts[parcel + 1] = copyRange(at, at + length, end);
    return true;
  }
}
