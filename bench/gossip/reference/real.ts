/**
 * The second tier: the real GossipSub class as the broadcast of simulated nodes, in virtual time.
 * The plan's gossip faults do not apply to it, because a stream loses nothing; it is affected only
 * by what happens to the connections.
 */
import type { NodeId } from "../../../core/types.ts";
import type { AsyncRuntime } from "../../../lab/async-runtime.ts";
import type { World } from "../../../sim/engine/world.ts";
import type { Half } from "../../../sim/network/stream.ts";
import type { Broadcast, BroadcastClient } from "../../../sim/node/broadcast.ts";
import type { SimConnection } from "./connection.ts";
import type { Peer } from "./libp2p.ts";
import { type GossipHome, GossipProcess } from "./process.ts";
import type { StreamFrame } from "./stream.ts";

export class RealGossip implements Broadcast, GossipHome {
  readonly seed: number;
  readonly runtime: AsyncRuntime;
  readonly #isFormed: boolean;
  readonly #processes = new Map<BroadcastClient, GossipProcess>();
  readonly #ends = new Map<Half, { node: GossipProcess; connection: SimConnection }>();
  readonly #peers = new Map<NodeId, Peer>();
  /** Totals of processes that have ended. */
  #endedDelivered = 0;
  #endedDuplicates = 0;

  /** `isFormed` means that all processes start at once; their heartbeats are then spread out. */
  constructor(world: World, runtime: AsyncRuntime, isFormed: boolean) {
    this.seed = world.seed;
    this.runtime = runtime;
    this.#isFormed = isFormed;
  }

  get delivered(): number {
    return this.#sum(({ delivered }) => delivered) + this.#endedDelivered;
  }

  get duplicates(): number {
    return this.#sum(({ duplicates }) => duplicates) + this.#endedDuplicates;
  }

  join(client: BroadcastClient): void {
    this.#forget();
    const node = new GossipProcess(this, client);
    this.#processes.set(client, node);
    if (this.#isFormed) node.startLater();
    else node.start();
  }

  onOpened(client: BroadcastClient, peer: NodeId, half: Half): void {
    const node = this.#process(client);
    const connection = node.prepare(peer, half);
    this.#ends.set(half, { node, connection });
    node.onOpened(connection);
  }

  onClosed(_seat: BroadcastClient, peer: NodeId, half: Half): void {
    const end = this.#ends.get(half);
    this.#ends.delete(half);
    end?.node.onClosed(peer, end.connection);
  }

  publish(client: BroadcastClient, topic: string, message: Uint8Array): void {
    this.#process(client).publish(topic, message);
  }

  deliver(far: Half, frames: readonly StreamFrame[]): void {
    const end = this.#ends.get(far);
    end?.node.onFrames(end.connection, frames);
  }

  peerOf(id: NodeId): Peer {
    let peer = this.#peers.get(id);
    if (peer === undefined) {
      peer = namedPeer(id);
      this.#peers.set(id, peer);
    }
    return peer;
  }

  #process(client: BroadcastClient): GossipProcess {
    const node = this.#processes.get(client);
    if (node === undefined) throw new Error("assertion failed: the process takes part");
    return node;
  }

  #sum(what: (node: GossipProcess) => number): number {
    let sum = 0;
    for (const node of this.#processes.values()) sum += what(node);
    return sum;
  }

  /** Accounts for and drops the state of processes that were killed. */
  #forget(): void {
    for (const [client, node] of this.#processes) {
      if (!client.lane.isOver) continue;
      this.#endedDelivered += node.delivered;
      this.#endedDuplicates += node.duplicates;
      this.#processes.delete(client);
      for (const [half, end] of this.#ends) if (end.node === node) this.#ends.delete(half);
    }
  }
}

/** GossipSub only compares and names peers; with signatures off, it needs no key. */
function namedPeer(id: NodeId): Peer {
  const peer = { toString: () => id, equals: (other: unknown) => String(other) === id };
  return peer as unknown as Peer;
}
