/**
 * Counts the bytes of calls and request bodies from peers that are held in memory, waiting for a
 * reply or a reader. Beyond a limit, per peer or in total, new work is refused early, so that the
 * peer can try another instance.
 */
import { GrapevineError } from "../errors.ts";
import type { NodeId } from "../types.ts";
import type { LinkConfig } from "./config.ts";

const SMALL_CALL_BYTES = 4 * 1024;

/**
 * The number of bytes that decides whether a call is refused. Small calls are counted, but never
 * refused: hosts hand over actors with them, and without a reply a host may start an actor that is
 * still running elsewhere.
 */
export function judgedBytes(call: Uint8Array): number {
  return call.length > SMALL_CALL_BYTES ? call.length : 0;
}

export class HeldBytes {
  readonly #config: Pick<LinkConfig, "heldBytesMax" | "heldBytesPerPeerMax">;
  readonly #byPeer = new Map<NodeId, number>();
  #total = 0;

  constructor(config: Pick<LinkConfig, "heldBytesMax" | "heldBytesPerPeerMax">) {
    this.#config = config;
  }

  /** Returns an error if `bytes` more from this peer cannot be held. */
  refusal(peer: NodeId, bytes: number): GrapevineError | undefined {
    const { heldBytesMax, heldBytesPerPeerMax } = this.#config;
    const ofPeer = this.#byPeer.get(peer) ?? 0;
    const isPeerFull = ofPeer + bytes > heldBytesPerPeerMax;
    if (!isPeerFull && this.#total + bytes <= heldBytesMax) return undefined;
    const what = isPeerFull
      ? `${ofPeer} bytes of calls and bodies from this peer`
      : `${this.#total} bytes of calls and bodies`;
    return new GrapevineError("overloaded", `the agent holds ${what} already`);
  }

  /** Bodies of admitted requests keep arriving. Returns an error once twice a limit is held. */
  excess(peer: NodeId): GrapevineError | undefined {
    const { heldBytesMax, heldBytesPerPeerMax } = this.#config;
    const ofPeer = this.#byPeer.get(peer) ?? 0;
    if (ofPeer <= 2 * heldBytesPerPeerMax && this.#total <= 2 * heldBytesMax) return undefined;
    const message = `the upload was aborted: the agent holds ${this.#total} bytes that instances have not read`;
    return new GrapevineError("upstream_reset", message);
  }

  /** `bytes` is negative when memory is released. */
  add(peer: NodeId, bytes: number): void {
    const ofPeer = (this.#byPeer.get(peer) ?? 0) + bytes;
    this.#total += bytes;
    if (ofPeer === 0) this.#byPeer.delete(peer);
    else this.#byPeer.set(peer, ofPeer);
  }
}
