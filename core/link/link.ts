/**
 * The life of a link: the timeout for the hello, pings, idleness, age and the expiry of the peer's
 * certificate, all on one timer. A retiring link accepts no new streams and closes with its last
 * one; a stalled or broken link ends immediately.
 */
import type { Clock, CloseReason, LinkChannel, Timer } from "../seams.ts";
import type { AcceptStream } from "../stream/carrier.ts";
import type { Millis, NodeId } from "../types.ts";
import type { LinkConfig } from "./config.ts";
import { type Agreed, GO_AWAY_DRAIN, GO_AWAY_RETIRE } from "./frames.ts";
import type { HeldBytes } from "./held-bytes.ts";
import { Mux } from "./mux.ts";
import type { MuxOwner, OnCall } from "./mux-owner.ts";

/**
 * "greeting": waits for the peer's hello. "up": in use. "retiring": new streams use another link.
 * "draining": the peer is leaving and refuses new streams. "closed": ended.
 */
export type LinkState = "greeting" | "up" | "retiring" | "draining" | "closed";

export interface LinkOwner {
  onLinkUp(link: Link): void;
  /** The link accepts no new streams any more. */
  onLinkUnusable(link: Link): void;
  onLinkAcknowledged(link: Link): void;
  /** The link has ended, and all work on it was notified. */
  onLinkClosed(link: Link, reason: CloseReason): void;
  /** Links that this side has dialled to the peer, and that wait for their last streams. */
  retiringTo(peer: NodeId): number;
  flushSoon(link: Link): void;
  throwLater(error: unknown): void;
  readonly held: HeldBytes;
  readonly acceptStream: AcceptStream;
  onCall: OnCall | undefined;
}

/** A link as shown by the API and to tests. */
export interface LinkSnapshot {
  readonly peer: NodeId;
  /** True if this side dialled. */
  readonly dialer: boolean;
  readonly state: LinkState;
  /** When the handshake was complete, on this node's clock. */
  readonly since: Millis;
  readonly streams: number;
  readonly calls: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
  /** Undefined until the first pong. */
  readonly rttMs: number | undefined;
  /** The version and features that both ends support; undefined before the peer's hello. */
  readonly agreed: Agreed | undefined;
}

/**
 * Each earlier link that is still open makes a link last this many times as long. Streams that never end would
 * otherwise keep one more link open every hour, until the limit on links cuts them off.
 */
const AGE_FACTOR = 4;

export class Link implements MuxOwner {
  readonly peer: NodeId;
  readonly channel: LinkChannel;
  readonly mux: Mux;
  readonly since: Millis;
  readonly held: HeldBytes;
  readonly acceptStream: AcceptStream;
  readonly onCall: OnCall | undefined;
  readonly #config: LinkConfig;
  readonly #clock: Clock;
  readonly #owner: LinkOwner;
  #state: LinkState = "greeting";
  #timer: Timer | undefined;
  #wasUp = false;
  #heardAt: Millis;
  /** When the next ping is due, unless a pong is pending. */
  #pingAt: Millis;
  /** When the ping was sent whose pong is pending. */
  #pingSentAt: Millis | undefined;
  #pingToken = 0;
  #rttMs: number | undefined;
  #idleSince: Millis;
  #idleSerial = -1;
  /** The peer has acknowledged this side's goAway: no new streams can arrive. */
  #acknowledged = false;

  constructor(channel: LinkChannel, config: LinkConfig, clock: Clock, owner: LinkOwner) {
    this.peer = channel.peer;
    this.channel = channel;
    this.#config = config;
    this.#clock = clock;
    this.#owner = owner;
    this.held = owner.held;
    this.acceptStream = owner.acceptStream;
    this.onCall = owner.onCall;
    this.since = clock.now();
    this.#heardAt = this.since;
    this.#pingAt = (this.since + config.pingIntervalMs) as Millis;
    this.#idleSince = this.since;
    this.mux = new Mux(channel, config, clock, this);
    this.#arm(this.since);
  }

  get state(): LinkState {
    return this.#state;
  }

  /** Whether this side may open streams and calls. */
  get isUsable(): boolean {
    return this.#state === "up" && (this.channel.dialer || !this.mux.isOneWay);
  }

  /** The peer's hello has arrived. */
  get wasUp(): boolean {
    return this.#wasUp;
  }

  receive(batch: Uint8Array): void {
    this.#heardAt = this.#clock.now();
    this.mux.receive(batch);
    this.#closeIfDone();
  }

  /** Leaves new streams to another link and closes with the last one. */
  retire(): void {
    if (this.#state !== "up") return;
    this.#state = "retiring";
    this.mux.goAway(GO_AWAY_RETIRE);
    this.#owner.onLinkUnusable(this);
  }

  /** Notifies the peer that this agent is leaving, and refuses new work from it. */
  drain(): void {
    if (this.#state !== "closed") this.mux.goAway(GO_AWAY_DRAIN);
  }

  /** Closes the link gracefully. */
  close(detail: string): void {
    if (this.#state === "closed") return;
    const reason: CloseReason = { kind: "closed", detail };
    this.#end();
    this.mux.close(reason);
    this.channel.close();
    this.#owner.onLinkClosed(this, reason);
  }

  /** Drops the link without a close frame: it is broken, or the peer is dead. */
  fail(reason: CloseReason): void {
    if (this.#state === "closed") return;
    this.channel.destroy();
    this.lost(reason);
  }

  /** The channel has already ended. */
  lost(reason: CloseReason): void {
    if (this.#state === "closed") return;
    this.#end();
    this.mux.fail(reason);
    this.#owner.onLinkClosed(this, reason);
  }

  /** Sends what was queued in this turn. */
  flush(): void {
    this.mux.flush();
    this.#closeIfDone();
  }

  snapshot(): LinkSnapshot {
    return {
      peer: this.peer,
      dialer: this.channel.dialer,
      state: this.#state,
      since: this.since,
      streams: this.mux.streamCount,
      calls: this.mux.callCount,
      bytesIn: this.mux.bytesIn,
      bytesOut: this.mux.bytesOut,
      rttMs: this.#rttMs,
      agreed: this.mux.agreed,
    };
  }

  /** MuxOwner. */

  throwLater(error: unknown): void {
    this.#owner.throwLater(error);
  }

  onDirty(): void {
    this.#owner.flushSoon(this);
  }

  onReady(): void {
    if (this.#state !== "greeting") return;
    this.#state = "up";
    this.#wasUp = true;
    this.#owner.onLinkUp(this);
  }

  onGoAway(_mux: Mux, draining: boolean): void {
    if (this.#state === "closed" || this.#state === "draining") return;
    if (draining) this.#state = "draining";
    else if (this.#state === "up") this.retire();
    this.#owner.onLinkUnusable(this);
  }

  onGoAwayAcknowledged(): void {
    this.#acknowledged = true;
    this.#owner.onLinkAcknowledged(this);
  }

  onPong(_mux: Mux, token: number): void {
    if (token !== this.#pingToken || this.#pingSentAt === undefined) return;
    this.#rttMs = this.#clock.now() - this.#pingSentAt;
    this.#pingSentAt = undefined;
  }

  onGoodbye(_mux: Mux, reason: CloseReason): void {
    if (this.#state === "closed") return;
    this.#end();
    this.mux.fail(reason);
    this.channel.close();
    this.#owner.onLinkClosed(this, reason);
  }

  onViolation(_mux: Mux, rule: string): void {
    this.close(`protocol violation: ${rule}`);
  }

  #closeIfDone(): void {
    if (this.#state === "retiring" && this.#acknowledged && this.mux.isIdle) {
      this.close("another link took over");
    }
  }

  #end(): void {
    this.#state = "closed";
    this.#timer?.cancel();
  }

  #arm(now: Millis): void {
    const { pingIntervalMs, pingTimeoutMs, helloTimeoutMs } = this.#config;
    const lifeAt =
      this.#pingSentAt === undefined ? this.#pingAt : this.#heardSincePing() + pingTimeoutMs;
    let at = Math.min(lifeAt, now + pingIntervalMs);
    if (this.#state === "greeting") at = Math.min(at, this.since + helloTimeoutMs);
    at = Math.min(at, now + Math.max(0, this.channel.expiresWallMs - this.#clock.wall()));
    this.#timer = this.#clock.at(at as Millis, () => this.#check());
  }

  #check(): void {
    const now = this.#clock.now();
    const verdict = this.#verdict(now);
    if (verdict !== undefined) {
      if (verdict.kind === "closed") {
        this.close(verdict.detail);
      } else this.fail(verdict);
      return;
    }
    if (this.#state === "up" && this.channel.dialer && this.#isAged(now)) this.retire();
    this.#closeIfDone();
    if (this.#state === "closed") return;
    // Busy links are pinged as well: traffic in one direction says nothing about the other.
    if (this.#pingSentAt === undefined && now >= this.#pingAt) {
      this.#pingToken = (this.#pingToken + 1) >>> 0;
      this.#pingSentAt = now;
      this.#pingAt = (now + this.#config.pingIntervalMs) as Millis;
      this.mux.ping(this.#pingToken);
      this.mux.carrier.reclaimWindows();
    } else this.mux.trim();
    this.#arm(now);
  }

  #isAged(now: Millis): boolean {
    const ageMaxMs = this.#config.ageMaxMs * AGE_FACTOR ** this.#owner.retiringTo(this.peer);
    return now - this.since >= ageMaxMs || this.mux.isSpent;
  }

  /** When the peer was last heard or the ping was sent, whichever is later. */
  #heardSincePing(): number {
    return Math.max(this.#heardAt, this.#pingSentAt ?? 0);
  }

  /** Returns the reason to end the link now, if any. */
  #verdict(now: Millis): CloseReason | undefined {
    const config = this.#config;
    if (this.#clock.wall() >= this.channel.expiresWallMs) {
      return { kind: "closed", detail: "the peer's certificate has expired" };
    }
    if (this.#state === "greeting" && now >= this.since + config.helloTimeoutMs) {
      return { kind: "timeout", detail: `no hello within ${config.helloTimeoutMs} ms` };
    }
    if (this.#pingSentAt !== undefined && now >= this.#heardSincePing() + config.pingTimeoutMs) {
      return { kind: "timeout", detail: `silent for ${config.pingTimeoutMs} ms after a ping` };
    }
    // A pong may be delayed by a large body, but not forever: then outgoing data is being lost.
    if (this.#pingSentAt !== undefined && now >= this.#pingSentAt + config.writeTimeoutMs) {
      return { kind: "timeout", detail: `no pong within ${config.writeTimeoutMs} ms` };
    }
    const { blockedAt } = this.mux;
    if (blockedAt !== undefined && now - blockedAt >= config.writeTimeoutMs) {
      return {
        kind: "timeout",
        detail: `the peer has read nothing for ${config.writeTimeoutMs} ms`,
      };
    }
    if (!this.mux.isIdle || this.mux.workSerial !== this.#idleSerial) {
      this.#idleSerial = this.mux.workSerial;
      this.#idleSince = now;
    } else if (now - this.#idleSince >= config.idleTimeoutMs) {
      return { kind: "closed", detail: "the link was idle" };
    }
    return undefined;
  }
}
