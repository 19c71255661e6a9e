/**
 * Limits the total rate of the bodies of many streams. Instead of buffering, it applies
 * backpressure: sending streams find no room, and receiving streams return credit later.
 */
import { type Bucket, type Rate, TokenBucket } from "../rate/token-bucket.ts";
import type { Clock, Timer } from "../seams.ts";
import type { Millis } from "../types.ts";

export interface PacedStream {
  /** The stream may continue in both directions. */
  resume(): void;
}

/**
 * The burst allowed after a pause, as a duration: enough to compensate for the resolution of
 * timers.
 */
const BURST_MS = 100;
const BURST_BYTES_MIN = 16 * 1024;
const PAUSE_MS_MAX = 1_000;

export interface PacerOptions {
  readonly clock: Clock;
  /** Returns the current rate in bytes per millisecond. */
  readonly rate: () => number;
  /** Called when a stream has to wait. */
  readonly onWait: () => void;
  /** Called with the bytes that have passed. */
  readonly onPass: (bytes: number) => void;
  /** What the streams of several threads share. By default, the pacer has its own. */
  readonly bucket?: Bucket | undefined;
}

export class Pacer {
  readonly #options: PacerOptions;
  readonly #waiting = new Set<PacedStream>();
  #timer: Timer | undefined;
  #isResuming = false;
  /** The budget in bytes; negative after more has passed than the rate allows. */
  readonly #bucket: Bucket;

  constructor(options: PacerOptions) {
    this.#options = options;
    const burst = BURST_BYTES_MIN;
    this.#bucket = options.bucket ?? new TokenBucket({ burst }, options.clock.now());
  }

  /** The current rate in bytes per millisecond. */
  get rate(): number {
    return this.#options.rate();
  }

  get isHoldingBack(): boolean {
    return this.#waiting.size > 0;
  }

  /**
   * Returns how many bytes may pass now: none while other streams have been waiting longer, nor less than
   * passes in a millisecond. Otherwise, bodies would go out in tiny frames as the budget trickles in.
   */
  get room(): number {
    if (this.#waiting.size > 0 && !this.#isResuming) return 0;
    const level = this.#level();
    return level < this.#options.rate() ? 0 : Math.max(0, Math.floor(level));
  }

  spend(bytes: number): void {
    this.#bucket.charge(bytes);
    this.#options.onPass(bytes);
  }

  /** Resumes the stream once there is room, after all streams that have been waiting longer. */
  wait(stream: PacedStream): void {
    const { clock, rate, onWait } = this.#options;
    this.#waiting.add(stream);
    onWait();
    if (this.#timer !== undefined) return;
    const needed = this.#turn() - this.#level();
    const pauseMs = Math.min(PAUSE_MS_MAX, Math.max(1, needed / Math.max(rate(), 1e-9)));
    this.#timer = clock.at((clock.now() + Math.ceil(pauseMs)) as Millis, () => {
      this.#timer = undefined;
      this.#resume();
    });
  }

  forget(stream: PacedStream): void {
    this.#waiting.delete(stream);
  }

  #allowed(): Rate {
    const perMs = this.#options.rate();
    return { perMs, burst: Math.max(BURST_BYTES_MIN, perMs * BURST_MS) };
  }

  #level(): number {
    return this.#bucket.levelAt(this.#allowed(), this.#options.clock.now());
  }

  /** The minimum room for a resumed stream, because many tiny frames would be inefficient. */
  #turn(): number {
    return this.#allowed().burst / 4;
  }

  #resume(): void {
    this.#isResuming = true;
    for (const stream of [...this.#waiting]) {
      if (this.#level() < this.#turn()) break;
      this.#waiting.delete(stream);
      stream.resume();
    }
    this.#isResuming = false;
    const [next] = this.#waiting;
    if (next !== undefined) this.wait(next);
  }
}
