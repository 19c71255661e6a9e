/** The effects that the failure detector requests, and the events that it reports. */
import type { Millis, NodeId } from "../../core/types.ts";

export type MemberEventKind =
  | "joined"
  | "alive"
  | "suspect"
  | "dead"
  | "left"
  | "leaving"
  | "refuted"
  | "forgotten"
  | "duplicate_identity";

export interface MemberEvent {
  readonly kind: MemberEventKind;
  readonly peer: NodeId;
  /** Human-readable: who reported it and on what basis. */
  readonly why: string;
  readonly epoch: number;
  readonly incarnation: number;
  readonly at: Millis;
  /** Set if the member's process has announced another address. */
  readonly hasMoved?: true;
}

export interface MembershipOutput {
  dial(address: string, expect: NodeId | undefined): void;
  send(peer: NodeId, packet: Uint8Array): void;
  hangUp(peer: NodeId): void;
  changed(event: MemberEvent): void;
}

/** "ok": processed. "ignored": from a later version. The other two put the blame on the sender. */
export type PacketVerdict = "ok" | "ignored" | "malformed" | "forged";
