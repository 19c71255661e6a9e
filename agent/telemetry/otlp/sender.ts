/**
 * Sends queued items to a collector in batches: a full batch at once, any other after a delay. If the collector
 * is unavailable, it retries with growing pauses; in the meantime, the queue is bounded, and the oldest items
 * are dropped. Each item ends up as either delivered or lost.
 */
import type { Clock, Timer } from "../../../core/seams.ts";
import type { Millis } from "../../../core/types.ts";
import type { Batching } from "../../config/otlp.ts";
import type { Signal } from "../../config/otlp-endpoint.ts";
import type { Answer, Collector } from "./collector.ts";

const PAUSE_MS = 250;
const PAUSE_MS_MAX = 30_000;
/** The longest pause that a collector may ask for. */
const RETRY_AFTER_MS_MAX = 3_600_000;
/** The maximum time for which a collector that does not answer keeps the agent from stopping. */
const CLOSE_MS = 2_000;
/** A full queue drops this share at once, because moving the remaining items is the expensive part. */
const DROPPED_SHARE = 1 / 64;

export interface SenderListener<Item> {
  onAnswer(answer: Answer): void;
  onDelivered(count: number): void;
  onLost(items: readonly Item[], why: string): void;
}

export interface SenderOptions<Item> extends Batching {
  readonly collector: Collector;
  readonly signal: Signal;
  readonly clock: Clock;
  /** Concurrent calls while the collector is available. */
  readonly callsMax: number;
  readonly encode: (items: readonly Item[]) => object;
  readonly listener: SenderListener<Item>;
}

export class Sender<Item> {
  readonly #options: SenderOptions<Item>;
  readonly #calls = new Set<Promise<void>>();
  #queue: Item[] = [];
  /** Runs for a batch that is not full. */
  #delay: Timer | undefined;
  #isDue = false;
  /** Runs after a failure; nothing is sent meanwhile. */
  #pause: Timer | undefined;
  /** 0 while the collector is available. */
  #pauseMs = 0;
  /** The time before which the collector wants no calls. */
  #throttledUntil = 0;
  #state: "open" | "closing" | "closed" = "open";

  constructor(options: SenderOptions<Item>) {
    this.#options = options;
  }

  add(item: Item): void {
    const { queueMax, batchMax, listener } = this.#options;
    if (this.#state === "closed") {
      listener.onLost([item], "the agent stopped");
      return;
    }
    if (this.#queue.length >= queueMax) this.#dropOldest(Math.ceil(queueMax * DROPPED_SHARE));
    this.#queue.push(item);
    if (this.#queue.length === 1 || this.#queue.length === batchMax) this.#sendWhatIsReady();
  }

  /** For items that supersede those that still wait; they are sent without a delay. */
  replace(items: readonly Item[]): void {
    this.#queue = [...items];
    this.#isDue = true;
    this.#sendWhatIsReady();
  }

  /** Tries once to send what is waiting, before the agent stops. */
  async close(): Promise<void> {
    const { clock, collector, listener } = this.#options;
    this.#state = "closing";
    this.#pause?.cancel();
    this.#delay?.cancel();
    if (clock.now() >= this.#throttledUntil) this.#pause = undefined;
    const deadline = clock.at((clock.now() + CLOSE_MS) as Millis, () => {
      this.#state = "closed";
      collector.close();
    });
    this.#sendWhatIsReady();
    while (this.#calls.size > 0) await Promise.all(this.#calls);
    this.#state = "closed";
    deadline.cancel();
    collector.close();
    if (this.#queue.length > 0) listener.onLost(this.#queue.splice(0), "the agent stopped");
  }

  #sendWhatIsReady(): void {
    const { batchMax, callsMax, clock, delayMs } = this.#options;
    if (this.#state === "closed" || this.#pause !== undefined) return;
    const isUrgent = this.#isDue || this.#state === "closing";
    const least = isUrgent ? 1 : batchMax;
    // One call is enough to find out whether a collector is back.
    while (this.#queue.length >= least && this.#calls.size < (this.#pauseMs > 0 ? 1 : callsMax)) {
      const call: Promise<void> = this.#send(this.#queue.splice(0, batchMax)).then(() => {
        this.#calls.delete(call);
        this.#sendWhatIsReady();
      });
      this.#calls.add(call);
    }
    if (this.#queue.length === 0) this.#isDue = false;
    else if (!isUrgent) {
      this.#delay ??= clock.at((clock.now() + delayMs) as Millis, () => {
        this.#delay = undefined;
        this.#isDue = true;
        this.#sendWhatIsReady();
      });
    }
  }

  async #send(batch: Item[]): Promise<void> {
    const { listener } = this.#options;
    const answer = await this.#call(batch);
    listener.onAnswer(answer);
    if (answer.outcome === "away") {
      this.#retryLater(batch, answer.retryAfterMs ?? 0);
      return;
    }
    this.#pauseMs = 0;
    const rejected = answer.outcome === "refused" ? batch.length : (answer.rejected ?? 0);
    const lost = Math.min(Math.ceil(rejected), batch.length);
    listener.onDelivered(batch.length - lost);
    const why = answer.why === "" ? "" : ` (${answer.why})`;
    // A collector does not say which items of a batch it has rejected.
    if (lost > 0) listener.onLost(batch.slice(0, lost), `the collector rejected them${why}`);
  }

  async #call(batch: readonly Item[]): Promise<Answer> {
    const { collector, signal, encode } = this.#options;
    try {
      return await collector.send(signal, encode(batch));
    } catch (error) {
      return { outcome: "refused", why: `they cannot be encoded: ${(error as Error).message}` };
    }
  }

  #retryLater(batch: readonly Item[], retryAfterMs: number): void {
    const { clock, queueMax } = this.#options;
    this.#queue = batch.concat(this.#queue);
    this.#dropOldest(this.#queue.length - queueMax);
    this.#isDue = true;
    const now = clock.now();
    const askedUntil = now + Math.min(retryAfterMs, RETRY_AFTER_MS_MAX);
    // Concurrent calls fail together, which counts as one failure.
    if (this.#pause !== undefined && (retryAfterMs === 0 || askedUntil <= this.#throttledUntil))
      return;
    this.#throttledUntil = askedUntil;
    this.#pauseMs = Math.min(PAUSE_MS_MAX, Math.max(PAUSE_MS, 2 * this.#pauseMs));
    // The jitter keeps the agents of a mesh from returning all at once.
    const until =
      Math.max(askedUntil, now + this.#pauseMs / 2) + (Math.random() * this.#pauseMs) / 2;
    this.#pause?.cancel();
    this.#pause = clock.at(until as Millis, () => {
      this.#pause = undefined;
      this.#sendWhatIsReady();
    });
    // An agent that stops does not wait for the end of a pause.
    if (this.#state !== "open") this.#pause.cancel();
  }

  #dropOldest(count: number): void {
    if (count <= 0) return;
    const { listener, queueMax } = this.#options;
    const dropped = this.#queue.splice(0, count);
    const cause = this.#pauseMs > 0 ? "is unavailable" : "does not keep up";
    listener.onLost(dropped, `the collector ${cause}, and the queue of ${queueMax} is full`);
  }
}
