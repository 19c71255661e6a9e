/**
 * The streams of one link. Their frames travel as runs in a lane of their own; the streams know
 * nothing about lanes, hellos and batches.
 */
import type { GrapevineError } from "../errors.ts";
import { type AcceptStream, Carrier } from "../stream/carrier.ts";
import { FLAG_END } from "../stream/frames.ts";
import { type Stream, type StreamEnd, WINDOW_BYTES_MAX } from "../stream/stream.ts";
import type { NodeId } from "../types.ts";
import { type HeldBytes, SMALL_BYTES } from "./held-bytes.ts";
import type { Lane } from "./lane.ts";

/** The part of a link that its streams need. */
export interface CarrierHost {
  readonly peer: NodeId;
  readonly peerAddress: string | undefined;
  readonly held: HeldBytes;
  /** The peer accepts negative credit. */
  readonly mayNarrow: boolean;
  readonly acceptsExtension: boolean;
  /** How many idle streams this side accepts (`isServed`), or the peer. */
  idleMax(isServed: boolean): number;
  takeFromPool(wanted: number): number;
  giveToPool(bytes: number): void;
  /** Greater than all previous ids. */
  takeStreamId(): number;
  /** Schedules a flush for the end of this turn. */
  touch(): void;
  sendNow(): void;
  /** Sends the run without queueing it. Returns false if it has to wait. */
  sendAhead(at: number, end: number): boolean;
  /** Returns the reason to refuse a new stream of the peer, if any. */
  streamRefusal(): GrapevineError | undefined;
  throwLater(error: unknown): void;
}

const LARGE_RUN_BYTES = 16 * 1024;
/**
 * Above zero, so that uploads whose readers keep up never stop. At this size, the windows of a full link add up to a
 * quarter of the peer's limit.
 */
const WINDOW_BYTES_MIN = 4 * 1024;
/** Bodies wait while the link has more unsent bytes than this. */
const FULL_BYTES = 64 * 1024;

export class LinkCarrier extends Carrier {
  readonly #host: CarrierHost;
  readonly #lane: Lane;
  readonly #owner: { readonly acceptStream: AcceptStream };
  /** Streams whose first frame is in the run being collected. */
  readonly #opened: (Stream | undefined)[] = [];
  #openedCount = 0;
  /** Streams whose windows have taken from the pool. */
  readonly #grown = new Set<Stream>();
  /** Position in the lane behind the last frame of a stream that the peer has opened. */
  answeredUpTo = 0;
  /** No stream that the peer has opened has a wider window. */
  #widestBytes = WINDOW_BYTES_MAX;

  constructor(host: CarrierHost, lane: Lane, owner: { readonly acceptStream: AcceptStream }) {
    super(host.peer, host.peerAddress);
    this.#host = host;
    this.#lane = lane;
    this.#owner = owner;
  }

  get isFull(): boolean {
    return this.#lane.queuedBytes > FULL_BYTES;
  }

  override get acceptsExtension(): boolean {
    return this.#host.acceptsExtension;
  }

  override open(end: StreamEnd): Stream {
    const stream = super.open(end);
    this.#opened[this.#openedCount] = stream;
    this.#openedCount += 1;
    return stream;
  }

  override hold(stream: Stream, bytes: number): void {
    if (stream.isServed) this.#host.held.add(this.peer, bytes);
  }

  override onHeld(stream: Stream): GrapevineError | undefined {
    if (!stream.isServed) return undefined;
    const limit = this.windowLimit(stream);
    if (limit < this.#widestBytes) {
      this.#widestBytes = limit;
      for (const served of this.servedStreams()) served.narrow(limit);
    }
    return this.#host.held.excess(this.peer);
  }

  /** A power of two, so that all windows are narrowed only a few times while the budget fills. */
  override windowLimit(stream: Stream): number {
    if (!stream.isServed || !this.#host.mayNarrow) return WINDOW_BYTES_MAX;
    const share = this.#host.held.windowBytes(this.peer) / Math.max(1, this.servedSize);
    let limit = WINDOW_BYTES_MAX;
    while (limit > share && limit > WINDOW_BYTES_MIN) limit /= 2;
    this.#widestBytes = Math.max(this.#widestBytes, limit);
    return limit;
  }

  override takeFromPool(stream: Stream, wanted: number): number {
    const taken = this.#host.takeFromPool(wanted);
    if (taken > 0) this.#grown.add(stream);
    return taken;
  }

  override giveToPool(stream: Stream, bytes: number): void {
    this.#grown.delete(stream);
    this.#host.giveToPool(bytes);
  }

  /** Called periodically, or a few dozen connections that were busy once would keep the whole pool. */
  reclaimWindows(): void {
    if (this.#host.mayNarrow) for (const stream of this.#grown) stream.reclaim();
  }

  protected override idleMax(isServed: boolean): number {
    return this.#host.idleMax(isServed);
  }

  protected takeStreamId(): number {
    return this.#host.takeStreamId();
  }

  protected flushSoon(): void {
    this.#host.touch();
  }

  protected sendRun(at: number, end: number): void {
    for (; this.#openedCount > 0; this.#openedCount -= 1) {
      (this.#opened[this.#openedCount - 1] as Stream).position = this.#lane.position;
      this.#opened[this.#openedCount - 1] = undefined;
    }
    // Queueing large runs would take additional memory and time.
    const isLarge = end - at > LARGE_RUN_BYTES;
    if (!isLarge || !this.#host.sendAhead(at, end)) {
      this.#lane.pushRun(at, end);
      if (isLarge) this.#host.sendNow();
    }
    if (this.hasAnswers) this.answeredUpTo = this.#lane.position;
    this.hasAnswers = false;
  }

  protected throwLater(error: unknown): void {
    this.#host.throwLater(error);
  }

  protected accept(stream: Stream, word: number, at: number, end: number): void {
    const isSmall = (word & FLAG_END) !== 0 && end - at <= SMALL_BYTES;
    const refusal =
      this.#host.streamRefusal() ??
      (isSmall ? undefined : this.#host.held.refusal(this.peer, end - at));
    if (refusal !== undefined) {
      stream.reset(refusal);
      return;
    }
    this.lastServed = stream.id;
    this.#owner.acceptStream(stream, word, at, end);
    if (!stream.hasGotEnd) stream.narrow(this.windowLimit(stream));
  }
}
