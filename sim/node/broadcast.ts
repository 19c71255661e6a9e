/**
 * The epidemic broadcast as seen by the nodes of a run. There are two implementations: the model in
 * gossip.ts, which is cheap enough for ten thousand nodes, and in the second tier the real
 * GossipSub class (bench/gossip/reference/), against which the model is calibrated. Both use the nodes' own
 * connections.
 */
import type { Clock } from "../../core/seams.ts";
import type { NodeId } from "../../core/types.ts";
import type { Lane } from "../engine/lane.ts";
import type { World } from "../engine/world.ts";
import type { Paths } from "../network/paths.ts";
import type { Half } from "../network/stream.ts";

/** A process's access to the broadcast. */
export interface BroadcastClient {
  readonly id: NodeId;
  readonly lane: Lane;
  readonly clock: Clock;
  readonly topics: readonly string[];
  /** A malicious process that receives everything and forwards nothing. */
  readonly isSuppressing: boolean;
  onGossip(topic: string, from: NodeId, message: Uint8Array): "accept" | "ignore" | "reject";
}

export interface Broadcast {
  /** Number of messages that nodes received for the first time. */
  readonly delivered: number;
  /** Number of messages that nodes received again. */
  readonly duplicates: number;
  /** Replaces the identity's previous process. */
  join(client: BroadcastClient): void;
  onOpened(client: BroadcastClient, peer: NodeId, half: Half): void;
  onClosed(client: BroadcastClient, peer: NodeId, half: Half): void;
  publish(client: BroadcastClient, topic: string, message: Uint8Array): void;
}

export type BroadcastMaker = (world: World, paths: Paths) => Broadcast;
