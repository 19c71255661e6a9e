/**
 * Distributes histories of roots and held certificates. A new one is forwarded to the connected peers
 * immediately; all are sent to each new peer, and now and then to a random one. Only peers whose document
 * shows that they know these packets get any, and a mesh that has neither sends nothing.
 */
import { decode, encode } from "../../core/codec.ts";
import { batchesOf } from "../../core/collections/byte-arrays.ts";
import type { Random } from "../../core/seams.ts";
import { isListOf } from "../../core/trust/patterns.ts";
import type { Millis, NodeId } from "../../core/types.ts";
import { isBinary } from "./messages.ts";

const REPEAT_MS = 20_000;
const PACKET_BYTES_MAX = 128 * 1024;
const PACKET_STATEMENTS_MAX = 1_024;

export interface SpreadOptions {
  readonly random: Random;
  readonly send: (peer: NodeId, packet: Uint8Array) => void;
  readonly understands: (peer: NodeId) => boolean;
  /** Histories first, because certificates depend on them. */
  readonly statements: () => readonly Uint8Array[];
}

export class Spread {
  readonly #options: SpreadOptions;
  readonly #informed = new Set<NodeId>();
  /** Connected peers that have been sent nothing yet. */
  readonly #uninformed = new Set<NodeId>();
  #repeatAt = 0;

  constructor(options: SpreadOptions) {
    this.#options = options;
  }

  get peers(): number {
    return this.#informed.size + this.#uninformed.size;
  }

  onPeerUp(peer: NodeId): void {
    this.#informed.delete(peer);
    this.#uninformed.add(peer);
    this.#inform(peer);
  }

  onPeerDown(peer: NodeId): void {
    this.#informed.delete(peer);
    this.#uninformed.delete(peer);
  }

  forward(fresh: readonly Uint8Array[], from: NodeId | undefined): void {
    const packets = packetsOf(fresh);
    for (const peer of this.#informed) {
      if (peer !== from) for (const packet of packets) this.#options.send(peer, packet);
    }
    for (const peer of this.#uninformed) this.#inform(peer);
  }

  onTick(now: Millis): void {
    if (now >= this.#repeatAt && this.#informed.size > 0) {
      this.#repeatAt = now + REPEAT_MS;
      this.onPeerUp([...this.#informed][this.#options.random.below(this.#informed.size)] as NodeId);
    }
    for (const peer of this.#uninformed) this.#inform(peer);
  }

  #inform(peer: NodeId): void {
    const { understands, statements, send } = this.#options;
    if (!understands(peer)) return;
    this.#uninformed.delete(peer);
    this.#informed.add(peer);
    for (const packet of packetsOf(statements())) send(peer, packet);
  }
}

/** Returns no statements for a malformed packet. */
export function readStatements(packet: Uint8Array): readonly Uint8Array[] {
  const statements = decode(packet);
  return isListOf(statements, isBinary, PACKET_STATEMENTS_MAX) ? statements : [];
}

function packetsOf(statements: readonly Uint8Array[]): Uint8Array[] {
  return batchesOf(statements, PACKET_BYTES_MAX).map((batch) => new Uint8Array(encode(batch)));
}
