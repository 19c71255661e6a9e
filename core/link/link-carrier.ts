/**
 * The streams of one link. Their frames travel as runs in a lane of their own; the streams know
 * nothing about lanes, hellos and batches.
 */
import type { GrapevineError } from "../errors.ts";
import { type AcceptStream, Carrier } from "../stream/carrier.ts";
import { FLAG_END } from "../stream/frames.ts";
import type { Stream, StreamEnd } from "../stream/stream.ts";
import type { NodeId } from "../types.ts";
import { FRAME } from "./frames.ts";
import type { HeldBytes } from "./held-bytes.ts";
import type { Lane } from "./lane.ts";

/** The part of a link that its streams need. */
export interface CarrierHost {
  readonly peer: NodeId;
  readonly held: HeldBytes;
  takeFromPool(wanted: number): number;
  giveToPool(bytes: number): void;
  /** Greater than all previous ids. */
  takeStreamId(): number;
  /** Schedules a flush for the end of this turn. */
  touch(): void;
  sendNow(): void;
  /** Sends the run without queueing it. Returns false if it has to wait. */
  sendAhead(run: Uint8Array): boolean;
  /** Returns the reason to refuse a new stream of the peer, if any. */
  refusalOf(hasBody: boolean): GrapevineError | undefined;
  throwLater(error: unknown): void;
}

const LARGE_RUN_BYTES = 16 * 1024;
/** Whole requests up to this size are served even if the peer has used up its budget of bytes. */
const SMALL_REQUEST_BYTES = 4 * 1024;
/** Bodies wait while the link has more unsent bytes than this. */
const FULL_BYTES = 64 * 1024;

export class LinkCarrier extends Carrier {
  readonly #host: CarrierHost;
  readonly #lane: Lane;
  readonly #owner: { readonly acceptStream: AcceptStream };
  /** Streams whose first frame is in the run being collected. */
  #opened: Stream[] = [];
  /** Position in the lane behind the last frame of a stream that the peer has opened. */
  answeredUpTo = 0;

  constructor(host: CarrierHost, lane: Lane, owner: { readonly acceptStream: AcceptStream }) {
    super(host.peer);
    this.#host = host;
    this.#lane = lane;
    this.#owner = owner;
  }

  get isFull(): boolean {
    return this.#lane.queuedBytes > FULL_BYTES;
  }

  override open(end: StreamEnd): Stream {
    const stream = super.open(end);
    this.#opened.push(stream);
    return stream;
  }

  override hold(stream: Stream, bytes: number): void {
    if (stream.isServed) this.#host.held.add(this.peer, bytes);
  }

  override excess(stream: Stream): GrapevineError | undefined {
    return stream.isServed ? this.#host.held.excess(this.peer) : undefined;
  }

  override takeFromPool(wanted: number): number {
    return this.#host.takeFromPool(wanted);
  }

  override giveToPool(bytes: number): void {
    this.#host.giveToPool(bytes);
  }

  protected takeStreamId(): number {
    return this.#host.takeStreamId();
  }

  protected flushSoon(): void {
    this.#host.touch();
  }

  protected sendRun(run: Uint8Array): void {
    for (const stream of this.#opened) stream.position = this.#lane.position;
    this.#opened = [];
    // Queueing large runs would take additional memory and time.
    const isLarge = run.length > LARGE_RUN_BYTES;
    if (!isLarge || !this.#host.sendAhead(run)) {
      this.#lane.push(FRAME.run, 0, run);
      if (isLarge) this.#host.sendNow();
    }
    if (this.hasAnswers) this.answeredUpTo = this.#lane.position;
    this.hasAnswers = false;
  }

  protected throwLater(error: unknown): void {
    this.#host.throwLater(error);
  }

  protected accept(stream: Stream, word: number, at: number, end: number): void {
    const refusal = this.#host.refusalOf((word & FLAG_END) === 0 || end - at > SMALL_REQUEST_BYTES);
    if (refusal !== undefined) {
      stream.reset(refusal);
      return;
    }
    this.lastServed = stream.id;
    this.#owner.acceptStream(stream, word, at, end);
  }
}
