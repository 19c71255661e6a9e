/**
 * Counts the bytes of calls and request bodies from peers that are held in memory, waiting for a
 * reply or a reader, and keeps them below a limit per peer and one for the agent. Credit cannot be
 * reserved in advance: the first windows of one link add up to four times its limit, and nearly all
 * of them stay empty. The measures below therefore begin early, and leave room for what is in transit.
 */
import { GrapevineError } from "../errors.ts";
import { SharedBytes } from "../rate/shared-bytes.ts";
import type { SharedNumbers } from "../rate/shared-numbers.ts";
import type { Clock } from "../seams.ts";
import type { NodeId } from "../types.ts";
import type { LinkConfig } from "./config.ts";

/** Calls and whole requests up to this size are small. */
export const SMALL_BYTES = 4 * 1024;

/** Shares of a limit. From the first on, the windows of uploads are narrowed to fit below WINDOWS_END. */
const NARROW_FROM = 1 / 4;
const REFUSE_LARGE_FROM = 1 / 2;
const WINDOWS_END = 3 / 4;
const REFUSE_SMALL_FROM = 7 / 8;
/** The rest is for the frame that crosses this mark, and for what other threads have not published yet. */
const ABORT_FROM = 15 / 16;

/** Entries that may accumulate before those of idle peers are dropped. */
const IDLE_PEERS = 256;

export interface HeldBytesOptions {
  readonly clock: Clock;
  /** Set if other threads of the agent have links, too. */
  readonly shared?: SharedNumbers | undefined;
  /** Whether a small call must be answered even if there is no room for it. */
  readonly isVital?: ((call: Uint8Array) => boolean) | undefined;
}

type Limits = Pick<LinkConfig, "heldBytesMax" | "heldBytesPerPeerMax">;

export class HeldBytes {
  readonly #limits: Limits;
  readonly #options: HeldBytesOptions;
  readonly #byPeer = new Map<NodeId, SharedBytes>();
  readonly #total: SharedBytes;
  #trimSize = IDLE_PEERS;

  constructor(limits: Limits, options: HeldBytesOptions) {
    this.#limits = limits;
    this.#options = options;
    this.#total = new SharedBytes(options.shared?.count("held bytes"), options.clock);
  }

  /** Returns why a call is refused, if it is. */
  callRefusal(peer: NodeId, call: Uint8Array): GrapevineError | undefined {
    if (call.length > SMALL_BYTES) return this.refusal(peer, call.length);
    if (this.#room(peer, REFUSE_SMALL_FROM) >= call.length) return undefined;
    return this.#options.isVital?.(call) === true ? undefined : this.#overloaded(peer);
  }

  /** Returns why a large call or request is refused, if it is. `bytes`: the length of its first frame. */
  refusal(peer: NodeId, bytes: number): GrapevineError | undefined {
    return this.#room(peer, REFUSE_LARGE_FROM) >= bytes ? undefined : this.#overloaded(peer);
  }

  /**
   * What the windows of a link's uploads may add up to; infinite while little is held. Only half of the
   * room, because other links may be filling it, too.
   */
  windowBytes(peer: NodeId): number {
    const isAmple = this.#room(peer, NARROW_FROM) >= 0;
    return isAmple ? Number.POSITIVE_INFINITY : this.#room(peer, WINDOWS_END) / 2;
  }

  /** Returns an error if an upload that waits for its reader must not add any more. */
  excess(peer: NodeId): GrapevineError | undefined {
    if (this.#room(peer, ABORT_FROM) >= 0) return undefined;
    return new GrapevineError("upstream_reset", `the upload was aborted: ${this.#describe(peer)}`);
  }

  /** `bytes` is negative when memory is released. */
  add(peer: NodeId, bytes: number): void {
    this.#bytesOf(peer).add(bytes);
    this.#total.add(bytes);
  }

  /** The bytes left until this share of either limit is held. */
  #room(peer: NodeId, share: number): number {
    const { heldBytesMax, heldBytesPerPeerMax } = this.#limits;
    const total = this.#total.sum();
    const ofPeer = total === 0 ? 0 : this.#bytesOf(peer).sum();
    return Math.min(share * heldBytesPerPeerMax - ofPeer, share * heldBytesMax - total);
  }

  #bytesOf(peer: NodeId): SharedBytes {
    const known = this.#byPeer.get(peer);
    if (known !== undefined) return known;
    if (this.#byPeer.size >= this.#trimSize) this.#trim();
    const { shared, clock } = this.#options;
    const held = new SharedBytes(shared?.count(`held bytes of ${peer}`), clock);
    this.#byPeer.set(peer, held);
    return held;
  }

  /** Not as soon as nothing is held for a peer: each of its calls would then create an entry. */
  #trim(): void {
    for (const [peer, { own }] of this.#byPeer) if (own === 0) this.#byPeer.delete(peer);
    this.#trimSize = 2 * this.#byPeer.size + IDLE_PEERS;
  }

  #overloaded(peer: NodeId): GrapevineError {
    return new GrapevineError("overloaded", this.#describe(peer));
  }

  #describe(peer: NodeId): string {
    const held = `${this.#total.sum()} bytes of calls and bodies wait for their readers`;
    return `${held} at the instance's agent, ${this.#bytesOf(peer).sum()} of them from this peer`;
  }
}
