/**
 * The table of links by peer. It dials on demand, queues work until a link is up, decides which of
 * two simultaneous links stays, and fails pending work as soon as a peer is known to be gone. Every
 * failure tells whether the peer may have run the request: "no" if it never left this node or came
 * after the last one that the peer reported as served, otherwise "unknown".
 *
 * Of two links between the same agents, the one dialled by the smaller node id stays; both ends
 * apply this rule independently. The other link retires: its streams finish, and new ones use the
 * first. Links to agents with several threads are exempt: only the side that dialled such a link uses it.
 */
import { assert } from "../assert.ts";
import { GrapevineError } from "../errors.ts";
import type {
  Clock,
  CloseReason,
  LinkChannel,
  LinkListener,
  LinkTransport,
  Random,
} from "../seams.ts";
import { type AcceptStream, type Carrier, refuseStream } from "../stream/carrier.ts";
import type { Millis, NodeId } from "../types.ts";
import type { CallDone } from "./calls.ts";
import { CALL_BYTES_MAX, LINK_DEFAULTS, type LinkConfig } from "./config.ts";
import { HeldBytes, type HeldBytesOptions } from "./held-bytes.ts";
import { Link, type LinkOwner, type LinkSnapshot } from "./link.ts";
import type { OnCall } from "./mux-owner.ts";
import { type CarrierWaiter, PeerRecord } from "./peer-record.ts";

export type LinkEvent =
  | { readonly kind: "link_up"; readonly peer: NodeId; readonly dialer: boolean }
  | {
      readonly kind: "link_down";
      readonly peer: NodeId;
      readonly dialer: boolean;
      readonly reason: CloseReason;
    }
  | {
      readonly kind: "dial_failed";
      readonly peer: NodeId;
      readonly address: string;
      readonly reason: CloseReason;
    };

export interface LinksOptions extends HeldBytesOptions {
  readonly self: NodeId;
  readonly random: Random;
  readonly transport: LinkTransport;
  /** Runs the callback once, at the end of the event-loop turn, to send what was queued in it. */
  readonly flushSoon: (callback: () => void) => void;
  readonly config?: Partial<LinkConfig>;
  /** Accepts the streams that peers open. */
  readonly acceptStream?: AcceptStream;
  /** Answers calls from peers; without it, they are refused. */
  readonly onCall?: OnCall;
  readonly report: (event: LinkEvent) => void;
}

export class Links implements LinkListener, LinkOwner {
  readonly held: HeldBytes;
  readonly acceptStream: AcceptStream;
  readonly onCall: OnCall | undefined;
  readonly #self: NodeId;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #transport: LinkTransport;
  readonly #schedule: (callback: () => void) => void;
  readonly #config: LinkConfig;
  readonly #report: (event: LinkEvent) => void;
  readonly #peers = new Map<NodeId, PeerRecord>();
  readonly #links = new Map<LinkChannel, Link>();
  #dirty: Link[] = [];
  #later: (() => void)[] = [];
  #scheduled = false;
  #nextAttempt = 1;
  #draining = false;
  #unacknowledged = new Set<Link>();
  #drained: (() => void) | undefined;
  #stopped = false;

  constructor(options: LinksOptions) {
    this.acceptStream = options.acceptStream ?? refuseStream;
    this.onCall = options.onCall;
    this.#self = options.self;
    this.#clock = options.clock;
    this.#random = options.random;
    this.#transport = options.transport;
    this.#schedule = options.flushSoon;
    this.#config = { ...LINK_DEFAULTS, ...options.config };
    this.held = new HeldBytes(this.#config, options);
    this.#report = options.report;
    this.#transport.start(this);
  }

  /**
   * Returns the link to `peer` as a carrier of streams, or why there is none. Undefined: it is
   * being dialled at `address`, and `waiter` will be notified unless `stopWaiting` is called first.
   */
  carrierTo(
    peer: NodeId,
    address: string,
    waiter: CarrierWaiter,
  ): Carrier | GrapevineError | undefined {
    const record = this.#recordOf(peer, address);
    const found = record.carrier() ?? this.#refusal(record);
    if (found !== undefined) return found;
    record.wait(waiter);
    this.#dial(record);
    return undefined;
  }

  stopWaiting(peer: NodeId, waiter: CarrierWaiter): void {
    this.#peers.get(peer)?.stopWaiting(waiter);
  }

  /**
   * Sends a call of at most CALL_BYTES_MAX. `done` is called once with the reply or an error, never
   * during this call. `deadlineMs`: the time left.
   */
  call(
    peer: NodeId,
    address: string,
    payload: Uint8Array,
    deadlineMs: number,
    done: CallDone,
  ): void {
    assert(payload.length <= CALL_BYTES_MAX, "a call's payload fits into one frame");
    assert(deadlineMs >= 0 && deadlineMs <= 0xffff_ffff, "a call has a deadline");
    const record = this.#recordOf(peer, address);
    const link = record.usable;
    const error =
      link === undefined ? this.#refusal(record) : link.mux.call(payload, deadlineMs, done);
    if (error !== undefined) this.#soon(() => done(error, undefined));
    else if (link === undefined) {
      record.waitWithCall(payload, deadlineMs, done);
      this.#dial(record);
    }
  }

  /** Whether a link to the peer accepts new streams. */
  isUp(peer: NodeId): boolean {
    return this.#peers.get(peer)?.usable !== undefined;
  }

  /** The certificate that the peer presented on its newest link; undefined without a link. */
  certificateOf(peer: NodeId): Uint8Array | undefined {
    return this.#peers.get(peer)?.links.at(-1)?.channel.certificate;
  }

  /** Fails all work with a peer that is known to be gone. */
  failPeer(peer: NodeId, why: string): void {
    const record = this.#peers.get(peer);
    if (record === undefined) return;
    const reason: CloseReason = { kind: "reset", detail: why };
    for (const link of [...record.links]) link.fail(reason);
    record.failWaiting(reason);
    record.attempt = undefined;
    this.#forgetIfIdle(record);
  }

  /**
   * The peer has moved, so its links may lead nowhere: their streams go on, and new ones use a new
   * link.
   */
  retirePeer(peer: NodeId): void {
    for (const link of [...(this.#peers.get(peer)?.links ?? [])]) link.retire();
  }

  /** Closes all links to a peer gracefully, for example when its certificate is revoked. */
  closePeer(peer: NodeId, why: string): void {
    for (const link of [...(this.#peers.get(peer)?.links ?? [])]) link.close(why);
  }

  /**
   * Notifies all peers that this agent is leaving, and refuses new work from them. `done` is called
   * once all have acknowledged, or after `goAwayTimeoutMs`.
   */
  drain(now: Millis, done: () => void): void {
    if (this.#draining || this.#stopped) {
      this.#soon(done);
      return;
    }
    this.#draining = true;
    this.#unacknowledged = new Set(this.#links.values());
    let told = false;
    const timer = this.#clock.at((now + this.#config.goAwayTimeoutMs) as Millis, () => finish());
    const finish = () => {
      if (told) return;
      told = true;
      timer.cancel();
      this.#drained = undefined;
      done();
    };
    this.#drained = finish;
    for (const link of this.#unacknowledged) link.drain();
    if (this.#unacknowledged.size === 0) this.#soon(finish);
  }

  /** Whether all peers have received what was sent to them. Asks those that have not said so; call it again. */
  confirmDelivery(): boolean {
    let isDelivered = true;
    for (const { mux } of this.#links.values()) isDelivered = mux.confirmDelivery() && isDelivered;
    return isDelivered;
  }

  /** Closes all links; none can be opened afterwards. */
  stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    for (const link of [...this.#links.values()]) link.close("the agent is stopping");
    for (const record of this.#peers.values()) {
      record.failWaiting({ kind: "closed", detail: "this agent is stopping" });
      record.forgetTimer?.cancel();
    }
    this.#peers.clear();
    this.#drained?.();
  }

  /** All links, oldest first. */
  snapshot(): LinkSnapshot[] {
    return [...this.#links.values()].map((link) => link.snapshot());
  }

  retiringTo(peer: NodeId): number {
    const links = this.#peers.get(peer)?.links ?? [];
    return links.filter(({ state, channel }) => state === "retiring" && channel.dialer).length;
  }

  /** LinkListener. */

  onOpened(channel: LinkChannel, attempt: number | undefined): void {
    if (this.#stopped || channel.peer === this.#self) {
      channel.destroy();
      return;
    }
    const record = this.#recordOf(channel.peer, undefined);
    if (attempt !== undefined && record.attempt === attempt) record.attempt = undefined;
    const oldest = record.links[0];
    if (record.links.length >= this.#config.linksPerPeerMax && oldest !== undefined) {
      oldest.fail({ kind: "closed", detail: "too many links between the two agents" });
    }
    const link = new Link(channel, this.#config, this.#clock, this);
    this.#links.set(channel, link);
    // A link that failed above may have removed the record.
    this.#peers.set(channel.peer, record);
    record.links.push(link);
    if (this.#draining) link.drain();
  }

  onDialFailed(attempt: number, peer: NodeId, reason: CloseReason): void {
    const record = this.#peers.get(peer);
    if (record === undefined || record.attempt !== attempt) return;
    record.attempt = undefined;
    this.#report({ kind: "dial_failed", peer, address: record.address, reason });
    if (record.hopeful) return;
    this.#backOff(record, reason);
    record.failWaiting(reason);
  }

  onBatch(channel: LinkChannel, batch: Uint8Array): void {
    this.#links.get(channel)?.receive(batch);
  }

  onDrain(channel: LinkChannel): void {
    this.#links.get(channel)?.mux.onDrain();
  }

  onClosed(channel: LinkChannel, reason: CloseReason): void {
    this.#links.get(channel)?.lost(reason);
  }

  /** LinkOwner. */

  onLinkUp(link: Link): void {
    const record = this.#peers.get(link.peer);
    assert(record !== undefined, "a link that comes up has its record");
    record.onReached();
    this.#report({ kind: "link_up", peer: link.peer, dialer: link.channel.dialer });
    for (const other of [...record.links]) {
      if (other === link || !other.isUsable || !link.isUsable) continue;
      (this.#stays(other, link) ? link : other).retire();
    }
    const usable = record.usable;
    if (usable !== undefined) record.attachWaiting(usable);
    else this.onLinkUnusable(link);
  }

  onLinkUnusable(link: Link): void {
    const record = this.#peers.get(link.peer);
    if (record === undefined || !record.hasWaiting || record.usable !== undefined) return;
    // Work that was waiting for this link's hello waits for the next link, if there may be one.
    const refusal = this.#refusal(record);
    if (refusal === undefined) this.#dial(record);
    else record.failWaitingWith(refusal);
  }

  onLinkAcknowledged(link: Link): void {
    if (this.#unacknowledged.delete(link) && this.#unacknowledged.size === 0) this.#drained?.();
  }

  onLinkClosed(link: Link, reason: CloseReason): void {
    this.#links.delete(link.channel);
    const { peer } = link;
    this.#report({ kind: "link_down", peer, dialer: link.channel.dialer, reason });
    this.onLinkAcknowledged(link);
    const record = this.#peers.get(peer);
    if (record === undefined) return;
    const at = record.links.indexOf(link);
    if (at >= 0) record.links.splice(at, 1);
    if (!record.hopeful) {
      if (!link.wasUp && link.channel.dialer) this.#backOff(record, reason);
      record.failWaiting(reason);
    }
    this.#forgetIfIdle(record);
  }

  flushSoon(link: Link): void {
    this.#dirty.push(link);
    this.#wake();
  }

  throwLater(error: unknown): void {
    this.#soon(() => {
      throw error;
    });
  }

  /** Whether `kept`, rather than `other`, is the link that both ends keep. */
  #stays(kept: Link, other: Link): boolean {
    if (kept.channel.dialer === other.channel.dialer) return kept.since > other.since;
    return kept.channel.dialer === this.#self < kept.peer;
  }

  #recordOf(peer: NodeId, address: string | undefined): PeerRecord {
    let record = this.#peers.get(peer);
    if (record === undefined) {
      record = new PeerRecord(peer, this.#clock);
      this.#peers.set(peer, record);
    }
    if (address === undefined || address === record.address) return record;
    const hasMoved = address !== "" && record.address !== "";
    record.moveTo(address);
    if (hasMoved) this.retirePeer(peer);
    return record;
  }

  /** Returns why work cannot even wait for a link to this peer, if it cannot. */
  #refusal(record: PeerRecord): GrapevineError | undefined {
    if (this.#stopped) return new GrapevineError("draining", "this agent has stopped");
    if (record.isDraining) {
      return new GrapevineError("draining", `${record.peer} is leaving and accepts no new work`);
    }
    if (record.hopeful) {
      if (record.waitingCount < this.#config.waitingMax) return undefined;
      return new GrapevineError(
        "overloaded",
        `too many requests wait for a link to ${record.peer}`,
      );
    }
    return this.#clock.now() < record.retryAt ? record.unreachable() : undefined;
  }

  #dial(record: PeerRecord): void {
    if (record.hopeful) return;
    record.attempt = this.#nextAttempt;
    this.#nextAttempt += 1;
    this.#transport.dial(record.attempt, record.peer, record.address);
  }

  /** Delays the next dial after a failed one, or after a link that never came up. */
  #backOff(record: PeerRecord, reason: CloseReason): void {
    const { backoffMs, backoffMsMax } = this.#config;
    const pause = Math.min(backoffMsMax, backoffMs * 2 ** Math.min(record.failures, 16));
    record.failures += 1;
    record.lastFailure = reason;
    record.retryAt = this.#clock.now() + pause * (0.5 + this.#random.float() / 2);
    record.forgetTimer?.cancel();
    const forgetAt = (record.retryAt + 2 * backoffMsMax) as Millis;
    record.forgetTimer = this.#clock.at(forgetAt, () => {
      record.failures = 0;
      this.#forgetIfIdle(record);
    });
  }

  #forgetIfIdle(record: PeerRecord): void {
    const waits = this.#clock.now() < record.retryAt && record.failures > 0;
    if (record.hopeful || record.links.length > 0 || record.hasWaiting || waits) return;
    record.forgetTimer?.cancel();
    if (this.#peers.get(record.peer) === record) this.#peers.delete(record.peer);
  }

  #soon(callback: () => void): void {
    this.#later.push(callback);
    this.#wake();
  }

  #wake(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#schedule(() => this.#flush());
  }

  #flush(): void {
    this.#scheduled = false;
    const later = this.#later;
    const dirty = this.#dirty;
    this.#later = [];
    this.#dirty = [];
    let [called, flushed] = [0, 0];
    try {
      for (const callback of later) {
        called += 1;
        callback();
      }
      for (const link of dirty) {
        flushed += 1;
        link.flush();
      }
    } finally {
      if (called < later.length || flushed < dirty.length) {
        // Nothing else would remind the others after an exception, and they would be silent for good.
        this.#later.push(...later.slice(called));
        this.#dirty.push(...dirty.slice(flushed));
        this.#wake();
      }
    }
  }
}
