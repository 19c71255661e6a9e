/**
 * The table of connected peers. Two agents that dial each other simultaneously get two connections.
 * Both are kept, because closing one would require an agreement, and a dead connection cannot be
 * recognized immediately. Packets use the connection on which the peer was last heard. So a dead
 * connection is abandoned quickly, and two agents with the same key both get answers and discover
 * each other.
 */
import { CONTROL_CONNECTIONS_PER_PEER_MAX } from "../../core/limits.ts";
import type { NodeId } from "../../core/types.ts";
import type { ControlChannel } from "./channel.ts";

export class PeerTable {
  /** The most recently heard channel is last; never empty. */
  readonly #channels = new Map<NodeId, ControlChannel[]>();

  lastHeard(peer: NodeId): ControlChannel | undefined {
    return this.#channels.get(peer)?.at(-1);
  }

  onHeard(channel: ControlChannel): void {
    const channels = this.#channels.get(channel.peer);
    if (channels === undefined || channels.at(-1) === channel) return;
    const at = channels.indexOf(channel);
    if (at >= 0) channels.push(...channels.splice(at, 1));
  }

  of(peer: NodeId): readonly ControlChannel[] {
    return [...(this.#channels.get(peer) ?? [])];
  }

  all(): ControlChannel[] {
    return [...this.#channels.values()].flat();
  }

  peers(): NodeId[] {
    return [...this.#channels.keys()];
  }

  /**
   * Adds a channel. `first`: the peer was not connected. `surplus`: a channel to close instead.
   */
  add(channel: ControlChannel): {
    readonly first: boolean;
    readonly surplus: ControlChannel | undefined;
  } {
    const channels = this.#channels.get(channel.peer);
    if (channels === undefined) {
      this.#channels.set(channel.peer, [channel]);
      return { first: true, surplus: undefined };
    }
    channels.push(channel);
    const over = channels.length > CONTROL_CONNECTIONS_PER_PEER_MAX;
    return { first: false, surplus: over ? channels[0] : undefined };
  }

  /**
   * Channels to an address that the peer seems to have left: it has connected from another one, and
   * has been heard only there since. Broadcasts would go on using them.
   */
  abandoned(silentMs: number): ControlChannel[] {
    return [...this.#channels.values()].flatMap((channels) => {
      const { ends, openedAt, heardAt } = channels.at(-1) as ControlChannel;
      if (heardAt - openedAt < silentMs) return [];
      return channels.filter((old) => old.ends.remote !== ends.remote && old.heardAt < openedAt);
    });
  }

  /** True if it was the peer's last channel. */
  remove(channel: ControlChannel): boolean {
    const channels = this.#channels.get(channel.peer);
    const at = channels?.indexOf(channel) ?? -1;
    if (channels === undefined || at < 0) return false;
    channels.splice(at, 1);
    if (channels.length > 0) return false;
    this.#channels.delete(channel.peer);
    return true;
  }
}
