/** What the SWIM implementation needs from its process and network. */
import type { Random } from "../../../core/seams.ts";
import type { MemberMode, Packet, StateRow } from "./messages.ts";

export interface Alarm {
  cancel(): void;
}

export interface SwimHost {
  readonly self: number;
  readonly random: Random;
  /** In milliseconds. */
  now(): number;
  after(ms: number, callback: () => void): Alarm;
  /** Sends a datagram, which may be lost. */
  send(to: number, packet: Packet): void;
  /** Pings over a separate stream; `onAck` is called if the answer arrives. */
  streamPing(to: number, onAck: () => void): void;
  /** Exchanges tables over a stream; `onTable` is called if an answer arrives. */
  exchange(
    to: number,
    table: readonly StateRow[],
    onTable: (rows: readonly StateRow[]) => void,
  ): void;
}

/** Events that the process reports. */
export interface SwimListener {
  onMode(node: number, mode: MemberMode): void;
}
