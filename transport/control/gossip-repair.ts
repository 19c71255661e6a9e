/**
 * Keeps GossipSub working on long-lived connections. If a stream ends at the wrong moment,
 * GossipSub permanently loses the peer: it may keep using a closed outbound stream, or forget the
 * peer's subscriptions, which the peer has no reason to resend. Each round therefore adds every
 * peer again, which has no effect on a working one. A peer without an open outbound stream is
 * removed first. If a peer's subscriptions are unknown, its inbound streams are closed, so that it
 * opens new ones and resends them. Only the required methods of GossipSub and libp2p are declared
 * here, so that the simulator can run this, too.
 */
import type { NodeId } from "../../core/types.ts";

/**
 * The number of rounds without an outbound stream until the peer is removed. Opening one takes a
 * moment.
 */
const SILENT_ROUNDS_MAX = 2;
/**
 * The inbound streams are closed after these numbers of rounds without subscriptions. There are
 * only a few, because a peer may legitimately have no topics in common with this node.
 */
const ASK_ROUNDS: readonly number[] = [2, 5, 12];

interface Named {
  toString(): string;
}

interface GossipStream {
  readonly direction: string;
  readonly status: string;
  readonly protocol: string;
  abort(error: Error): void;
}

export interface GossipConnection<Peer> {
  readonly remotePeer: Peer;
  readonly streams: readonly GossipStream[];
}

/** The parts of GossipSub that are used here. */
export interface RepairedGossip {
  readonly protocols: readonly string[];
  getSubscribers(topic: string): readonly Named[];
}

/** The topology that GossipSub has registered with libp2p. */
export interface GossipTopology<Peer, Connection> {
  readonly onConnect?: (peer: Peer, connection: Connection) => unknown;
  readonly onDisconnect?: (peer: Peer) => unknown;
}

interface PeerHealth {
  withoutStream: number;
  withoutTopic: number;
}

export class GossipRepair<Peer extends Named, Connection extends GossipConnection<Peer>> {
  readonly #gossip: RepairedGossip;
  readonly #topics: readonly string[];
  readonly #topologies: () => readonly GossipTopology<Peer, Connection>[];
  #health = new Map<NodeId, PeerHealth>();

  constructor(
    gossip: RepairedGossip,
    topics: readonly string[],
    topologies: () => readonly GossipTopology<Peer, Connection>[],
  ) {
    this.#gossip = gossip;
    this.#topics = topics;
    this.#topologies = topologies;
  }

  /** Notifies GossipSub of a connection without waiting for libp2p's identify. */
  introduce(connection: Connection): void {
    for (const topology of this.#topologies()) {
      topology.onConnect?.(connection.remotePeer, connection);
    }
  }

  /** Runs one round for all peers and their open connections, the newest last. */
  round(peers: ReadonlyMap<NodeId, readonly Connection[]>): void {
    const health = new Map<NodeId, PeerHealth>();
    const known = this.#subscribers();
    for (const [peer, connections] of peers) {
      const before = this.#health.get(peer);
      const now: PeerHealth = {
        withoutStream: this.#hasOutbound(connections) ? 0 : (before?.withoutStream ?? 0) + 1,
        withoutTopic: known.has(peer) ? 0 : (before?.withoutTopic ?? 0) + 1,
      };
      health.set(peer, now);
      this.#repair(connections, now);
    }
    this.#health = health;
  }

  #repair(connections: readonly Connection[], health: PeerHealth): void {
    const newest = connections.at(-1);
    if (newest === undefined) return;
    const forget = health.withoutStream > 0 && health.withoutStream % SILENT_ROUNDS_MAX === 0;
    if (forget) {
      for (const topology of this.#topologies()) topology.onDisconnect?.(newest.remotePeer);
    }
    if (forget || ASK_ROUNDS.includes(health.withoutTopic)) this.#cutInbound(connections);
    this.introduce(newest);
  }

  #subscribers(): Set<NodeId> {
    const all = this.#topics.flatMap((topic) => this.#gossip.getSubscribers(topic));
    return new Set(all.map((peer) => peer.toString() as NodeId));
  }

  #hasOutbound(connections: readonly Connection[]): boolean {
    return connections.some((connection) =>
      connection.streams.some(
        (stream) =>
          stream.direction === "outbound" &&
          stream.status === "open" &&
          this.#gossip.protocols.includes(stream.protocol),
      ),
    );
  }

  #cutInbound(connections: readonly Connection[]): void {
    for (const connection of connections) {
      for (const stream of [...connection.streams]) {
        if (stream.direction !== "inbound") continue;
        if (!this.#gossip.protocols.includes(stream.protocol)) continue;
        stream.abort(new Error("gossip restarts on this connection"));
      }
    }
  }
}
