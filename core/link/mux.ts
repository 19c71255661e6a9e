/**
 * The multiplexer of one link: it reads the peer's batches, keeps the table of calls and assembles
 * this side's batches. Streams are up to the carrier; which link to use, and for how long, is up to
 * links.ts and link.ts. If the peer violates the protocol, the link is closed with the reason.
 */
import { assert } from "../assert.ts";
import { type Executed, GrapevineError } from "../errors.ts";
import type { Clock, CloseReason, LinkChannel } from "../seams.ts";
import { encodeError } from "../stream/wire-error.ts";
import type { Millis, NodeId } from "../types.ts";
import { type CallDone, CallTable, ServedCalls } from "./calls.ts";
import {
  type LinkConfig,
  NEGATIVE_CREDIT_VERSION,
  ONE_WAY,
  OPENING_EXTENSION_VERSION,
} from "./config.ts";
import { linkLost } from "./failures.ts";
import {
  type Agreed,
  agreedBy,
  encodeClose,
  encodeGoAway,
  encodeHello,
  FRAME,
  GO_AWAY_DRAIN,
  type Hello,
} from "./frames.ts";
import type { HeldBytes } from "./held-bytes.ts";
import { type CarrierHost, LinkCarrier } from "./link-carrier.ts";
import type { MuxOwner } from "./mux-owner.ts";
import { Outbox } from "./outbox.ts";
import { type FrameSink, readBatch } from "./reading.ts";

/** Higher stream ids are not assigned: the link retires long before. */
const ID_MAX = 0x7fff_fff0;
const NOTHING = new Uint8Array(0);
const EVERYTHING = 0xffff_ffff;
/** From here on, pings ask for the delivery of streams; the others only count links as alive. */
const DELIVERY_TOKENS = 0x4000_0000;

export class Mux implements FrameSink, CarrierHost {
  readonly peer: NodeId;
  readonly config: LinkConfig;
  readonly held: HeldBytes;
  readonly #channel: LinkChannel;
  readonly #owner: MuxOwner;
  readonly #clock: Clock;
  readonly #outbox = new Outbox();
  readonly carrier: LinkCarrier;
  readonly #pending: CallTable;
  readonly #served: ServedCalls;
  #hello: Hello | undefined;
  #nextStream: number;
  #nextCall = 1;
  #lastCallServed = 0;
  #pool: number;
  #writable = true;
  #dirty = false;
  #closing = false;
  #closed = false;
  /** This agent is leaving: the peer's new work is refused. */
  #refusing = false;
  /** From the peer's goAway or close: it has surely not run anything above these ids. */
  #servedByPeer = EVERYTHING;
  #callServedByPeer = EVERYTHING;
  /** Since when the channel has accepted no data; undefined while it does. */
  #blockedAt: Millis | undefined;
  /** Positions in the lane of runs up to which the peer was asked, and has confirmed, to have received everything. */
  #askedAt = -1;
  #confirmedAt = 0;
  #lastQuestion = DELIVERY_TOKENS;
  bytesIn = 0;
  bytesOut = 0;

  constructor(channel: LinkChannel, config: LinkConfig, clock: Clock, owner: MuxOwner) {
    this.peer = channel.peer;
    this.config = config;
    this.held = owner.held;
    this.#channel = channel;
    this.#owner = owner;
    this.#clock = clock;
    this.#pending = new CallTable(clock);
    this.#served = new ServedCalls(channel.peer, owner.held);
    this.#pool = config.windowPoolBytes;
    this.carrier = new LinkCarrier(this, this.#outbox.runs, owner);
    this.#nextStream = channel.dialer ? 1 : 2;
    this.#outbox.control.push(FRAME.hello, 0, encodeHello(config));
    this.touch();
  }

  get isGreeted(): boolean {
    return this.#hello !== undefined;
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  /** What both ends support; undefined before the peer's hello. */
  get agreed(): Agreed | undefined {
    return this.#hello && agreedBy(this.#hello, this.config);
  }

  /** Whether either end wants only the dialer to open streams and calls. */
  get isOneWay(): boolean {
    return (((this.#hello?.features ?? 0) | this.config.features) & ONE_WAY) !== 0;
  }

  get streamCount(): number {
    return this.carrier.size;
  }

  /** No work is in progress, in either direction. */
  get isIdle(): boolean {
    return (
      this.streamCount === 0 &&
      this.#pending.size === 0 &&
      this.#served.size === 0 &&
      this.#outbox.calls.queuedBytes + this.#outbox.runs.queuedBytes === 0
    );
  }

  /**
   * Whether the peer has received everything that was sent on streams it had opened. If that is not known, it is asked
   * with a ping that follows, and a later call knows more.
   */
  confirmDelivery(): boolean {
    const { runs } = this.#outbox;
    const { answeredUpTo } = this.carrier;
    if (this.#confirmedAt >= answeredUpTo) return true;
    if (this.#askedAt < answeredUpTo) {
      this.#lastQuestion += 1;
      runs.push(FRAME.ping, this.#lastQuestion, NOTHING);
      this.#askedAt = runs.position;
      this.touch();
    }
    return false;
  }

  get blockedAt(): Millis | undefined {
    return this.#blockedAt;
  }

  /** Changes whenever work begins, in either direction. */
  get workSerial(): number {
    const ours = this.#nextStream + this.#nextCall;
    return ours + this.#lastCallServed + this.carrier.lastOpened;
  }

  get callCount(): number {
    return this.#pending.size + this.#served.size;
  }

  /** No ids are left for new streams or calls. */
  get isSpent(): boolean {
    return this.#nextStream > ID_MAX || this.#nextCall > ID_MAX;
  }

  /** Returns why no stream can be opened now, if none can. */
  obstacle(): GrapevineError | undefined {
    const { streamsMax = 0 } = this.#hello ?? {};
    if (this.carrier.activeAsked >= streamsMax) {
      return this.#overloaded(`${streamsMax} streams are open, the peer's limit`);
    }
    // Heads do not wait for room, so they count as well.
    const isCongested = this.#outbox.queuedBytes > this.config.queuedBytesMax;
    return isCongested ? this.#overloaded("the peer does not read") : undefined;
  }

  /** Queues a call, or returns why that is impossible. `deadlineMs`: the time left. */
  call(payload: Uint8Array, deadlineMs: number, done: CallDone): GrapevineError | undefined {
    const hello = this.#hello;
    assert(hello !== undefined && !this.#closed, "a call goes over a link that is up");
    if (this.#pending.size >= hello.callsMax) {
      return this.#overloaded(`${hello.callsMax} calls are pending, the peer's limit`);
    }
    if (this.#isCongested()) return this.#overloaded("the peer does not read");
    const id = this.#nextCall;
    this.#nextCall += 1;
    this.#pending.add(id, this.#outbox.calls.position, deadlineMs, done);
    this.#outbox.calls.pushWithNumber(FRAME.call, id, Math.ceil(deadlineMs), payload);
    this.touch();
    return undefined;
  }

  /** Handles a batch from the peer. */
  receive(batch: Uint8Array): void {
    this.bytesIn += batch.length;
    const rule = readBatch(this, batch);
    if (rule !== undefined) this.#violate(rule);
  }

  /** Ends the turn: sends what is queued, as far as the channel accepts it. */
  flush(): void {
    this.#dirty = false;
    if (this.#closed) return;
    this.carrier.flush();
    this.sendNow();
    this.carrier.beginTurn();
    if (this.#isOverfull()) this.#violate("the peer does not read, and too much data is queued");
  }

  /** Sends what is queued without ending the turn. */
  sendNow(): void {
    while (this.#writable && !this.#closed) {
      const batch = this.#outbox.assemble();
      if (batch === undefined) break;
      this.#write(batch);
    }
  }

  sendAhead(at: number, end: number): boolean {
    if (!this.#writable || this.#closed || this.#outbox.queuedBytes > 0) return false;
    this.#write(this.#outbox.wrap(at, end));
    return true;
  }

  #write(batch: Buffer): void {
    this.bytesOut += batch.length;
    this.#writable = this.#channel.write(batch);
    if (!this.#writable) this.#blockedAt = this.#clock.now();
  }

  onDrain(): void {
    this.#writable = true;
    this.#blockedAt = undefined;
    this.touch();
  }

  /** Releases the memory of past bursts. */
  trim(): void {
    this.#outbox.trim();
  }

  ping(token: number): void {
    this.#outbox.control.push(FRAME.ping, token, NOTHING);
    this.touch();
  }

  /** Asks the peer for no new streams. While draining they are refused, otherwise still served. */
  goAway(why: number): void {
    if (why === GO_AWAY_DRAIN) this.#refusing = true;
    const lastStream = this.#refusing ? this.#lastStreamServed() : EVERYTHING;
    const lastCall = this.#refusing ? this.#lastCallServed : EVERYTHING;
    this.#outbox.control.push(FRAME.goAway, 0, encodeGoAway(why, lastStream, lastCall));
    this.touch();
  }

  /** Sends what the channel accepts, closes the link gracefully and fails all pending work. */
  close(reason: CloseReason): void {
    if (this.#closed || this.#closing) return;
    this.#closing = true;
    this.flush();
    const body = encodeClose(this.#lastStreamServed(), this.#lastCallServed, reason.detail);
    this.#outbox.control.push(FRAME.close, 0, body);
    const batch = this.#outbox.assemble();
    if (batch !== undefined) this.#channel.write(batch);
    this.fail(reason);
  }

  /**
   * The link has ended: fails all pending work. Each error says whether the peer may have run it.
   */
  fail(reason: CloseReason): void {
    if (this.#closed) return;
    this.#closed = true;
    const { calls, runs } = this.#outbox;
    const executed = (id: number, hasLeft: boolean, served: number): Executed =>
      id <= served && hasLeft ? "unknown" : "no";
    // Errors are created on demand: capturing a stack trace is expensive, and most links are idle
    // when they end.
    this.carrier.fail(({ id, position }) =>
      linkLost(this.peer, reason, executed(id, runs.hasLeft(position), this.#servedByPeer)),
    );
    this.#pending.failAll((id, position) =>
      linkLost(this.peer, reason, executed(id, calls.hasLeft(position), this.#callServedByPeer)),
    );
  }

  /** CarrierHost. */

  get mayNarrow(): boolean {
    return (this.#hello?.version ?? 0) >= NEGATIVE_CREDIT_VERSION;
  }

  get peerAddress(): string | undefined {
    return this.#channel.peerAddress;
  }

  get acceptsExtension(): boolean {
    return Math.min(this.#hello?.version ?? 0, this.config.version) >= OPENING_EXTENSION_VERSION;
  }

  idleMax(isServed: boolean): number {
    return (isServed ? this.config : this.#hello)?.idleStreamsMax ?? 0;
  }

  takeFromPool(wanted: number): number {
    const taken = Math.min(wanted, this.#pool);
    this.#pool -= taken;
    return taken;
  }

  giveToPool(bytes: number): void {
    this.#pool += bytes;
  }

  takeStreamId(): number {
    const id = this.#nextStream;
    this.#nextStream += 2;
    return id;
  }

  throwLater(error: unknown): void {
    this.#owner.throwLater(error);
  }

  streamRefusal(): GrapevineError | undefined {
    return this.#refusal(this.#isFull(), "streams");
  }

  /** FrameSink: well-formed frames from the peer. */

  onHello(hello: Hello): void {
    this.#hello = hello;
    this.#owner.onReady(this);
  }

  onPing(token: number): void {
    this.#outbox.control.push(FRAME.pong, token, NOTHING);
    this.touch();
  }

  onPong(token: number): void {
    if (token === this.#lastQuestion) this.#confirmedAt = this.#askedAt;
    else this.#owner.onPong(this, token);
  }

  onGoAway(why: number, lastStream: number, lastCall: number): void {
    this.#servedByPeer = lastStream;
    this.#callServedByPeer = lastCall;
    // Queued after the runs, and thus after every OPEN and call that is still to be sent.
    this.#outbox.runs.push(FRAME.goAwayAck, 0, NOTHING);
    this.touch();
    this.#owner.onGoAway(this, why === GO_AWAY_DRAIN);
  }

  onGoAwayAck(): void {
    this.#owner.onGoAwayAcknowledged(this);
  }

  onClose(lastStream: number, lastCall: number, reason: string): void {
    this.#servedByPeer = Math.min(this.#servedByPeer, lastStream);
    this.#callServedByPeer = Math.min(this.#callServedByPeer, lastCall);
    this.#owner.onGoodbye(this, { kind: "closed", detail: `the peer said: ${reason}` });
  }

  onCall(id: number, deadlineLeftMs: number, payload: Uint8Array): void {
    const { onCall } = this.#owner;
    const isFull = this.#served.size >= this.config.callsMax;
    const refusal = this.#refusal(isFull, "calls") ?? this.held.callRefusal(this.peer, payload);
    if (refusal !== undefined || onCall === undefined) {
      const error = refusal ?? new GrapevineError("unsupported", "this agent accepts no calls");
      this.#answer(id, error, undefined);
      return;
    }
    this.#lastCallServed = id;
    const done: CallDone = (error, reply) => this.#answer(id, error, reply);
    this.#served.serve(onCall, payload, deadlineLeftMs, done);
  }

  onRun(batch: Buffer, from: number, to: number): string | undefined {
    return this.carrier.receive(batch, from, to);
  }

  onReply(id: number, error: GrapevineError | undefined, reply: Uint8Array | undefined): void {
    this.#pending.settle(id, error, reply);
  }

  #answer(id: number, error: GrapevineError | undefined, reply: Uint8Array | undefined): void {
    if (this.#closed) return;
    if (error !== undefined) this.#outbox.calls.push(FRAME.callError, id, encodeError(error));
    else this.#outbox.calls.push(FRAME.reply, id, reply ?? NOTHING);
    this.touch();
  }

  #isOverfull(): boolean {
    return this.#outbox.queuedBytes > 2 * this.config.queuedBytesMax;
  }

  #isCongested(): boolean {
    return this.#outbox.calls.queuedBytes > this.config.queuedBytesMax;
  }

  #isFull(): boolean {
    return this.carrier.activeServed >= this.config.streamsMax;
  }

  #lastStreamServed(): number {
    return this.carrier.lastServed;
  }

  /** Returns why new work of the peer is refused, if it is. */
  #refusal(full: boolean, what: string): GrapevineError | undefined {
    if (this.#refusing) return new GrapevineError("draining", "the agent is leaving");
    return full ? new GrapevineError("overloaded", `too many ${what} are open here`) : undefined;
  }

  #overloaded(why: string): GrapevineError {
    return new GrapevineError("overloaded", `the link to ${this.peer} is full: ${why}`);
  }

  touch(): void {
    if (this.#dirty || this.#closed) return;
    // The drain event of a full channel starts the next turn, unless the link is to be closed.
    if (!this.#writable && !this.#isOverfull()) return;
    this.#dirty = true;
    this.#owner.onDirty(this);
  }

  #violate(rule: string): void {
    if (!this.#closed && !this.#closing) this.#owner.onViolation(this, rule);
  }
}
