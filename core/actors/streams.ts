/**
 * The streams that an activation has given to callers. A reader pulls: it calls the method that
 * returned the stream again, with a mark (wire.ts), so policies judge each pull like that call. A
 * pull takes no turn, and waits until there are items.
 */
import { encode } from "../codec.ts";
import { GrapevineError } from "../errors.ts";
import type { Timer } from "../seams.ts";
import type { Millis } from "../types.ts";
import type { ActorCall } from "./call.ts";
import type { ContextHost } from "./context.ts";
import { type RemoteError, remoteError } from "./remote-error.ts";
import { encodeValue } from "./values.ts";
import { ANSWER_STREAM, ANSWER_VALUE, encodeAnswer } from "./wire.ts";

/** Each keeps a call pending, and so must leave room for others on the socket or link. */
const STREAMS_MAX = 8_192;
/** One item, and all items in one answer. With their headers, they fit into a call. */
const STREAM_ITEM_BYTES_MAX = 240 * 1024;
/** What a subscriber may lag behind. */
const BACKLOG_ITEMS_MAX = 1_000;
const BACKLOG_BYTES_MAX = 4 * 1024 * 1024;
/** A pull is answered after this long even without items, so that its reader notices a lost host. */
const PULL_WAIT_MS = 10_000;
export const PULL_TIMEOUT_MS = 2 * PULL_WAIT_MS;
/** A stream that nobody pulls for this long is closed. */
const LEASE_MS = 60_000;

/** Carries values from an actor to all its subscribers. Nothing is stored. */
export interface Topic<Value> {
  /** A durable actor publishes once the turn is saved, and not at all if it fails. */
  publish(value: Value): void;
  /** A stream for a method to return: `initial`, then what is published after this turn. */
  subscribe(initial?: Iterable<Value>): AsyncIterable<Value>;
}

export interface StreamHost extends Pick<ContextHost, "now" | "at" | "random"> {
  /** In all activations of the process. */
  openStreams: number;
}

/** What a method returns to open a stream. */
export class StreamSource implements AsyncIterable<never> {
  readonly from:
    | AsyncIterable<unknown>
    | { readonly topic: string; readonly initial: Uint8Array[] };
  /** Tells a generator that its stream has ended. */
  readonly abort: () => void;

  constructor(from: StreamSource["from"], abort: () => void = ignore) {
    this.from = from;
    this.abort = abort;
  }

  [Symbol.asyncIterator](): never {
    throw new TypeError("a stream must be the result of a method; its caller reads it");
  }
}

/** Returns bytes of their own. Throws if the value cannot be sent. */
export function encodeStreamItem(value: unknown, isStrict: boolean): Uint8Array {
  const bytes = encodeValue(value, isStrict);
  if (bytes.length <= STREAM_ITEM_BYTES_MAX) return new Uint8Array(bytes);
  const what = `an item of a stream has ${bytes.length} bytes`;
  throw new GrapevineError("too_large", `${what}, more than the limit of ${STREAM_ITEM_BYTES_MAX}`);
}

export function streamGone(actor: string): GrapevineError {
  const why = `its activation has stopped or moved, or it was not read for ${LEASE_MS / 1_000} s`;
  return new GrapevineError(
    "actor_moved",
    `the stream of ${actor} has ended: ${why}; open it again`,
  );
}

export interface StreamsOptions {
  /** Names the actor in errors. */
  readonly actor: string;
  readonly host: StreamHost;
  /** Instances of classes are refused. */
  readonly isStrict: boolean;
  /** Runs code of the actor that belongs to none of its turns. */
  readonly run: (callback: () => void) => void;
}

export class Streams {
  readonly #options: StreamsOptions;
  readonly #actor: string;
  readonly #host: StreamHost;
  readonly #streams = new Map<number, Stream>();
  readonly #topics = new Map<string, Set<Stream>>();

  constructor(options: StreamsOptions) {
    this.#options = options;
    this.#actor = options.actor;
    this.#host = options.host;
  }

  get size(): number {
    return this.#streams.size;
  }

  /** Returns why the call cannot open a stream; undefined if it can. */
  refusalOf({ method, idempotencyKey }: ActorCall): GrapevineError | undefined {
    const options = { executed: "unknown", saved: "no" } as const;
    if (idempotencyKey !== undefined) {
      const what = `${method} returns a stream, which cannot be stored for an idempotency key`;
      return new GrapevineError("bad_request", what, options);
    }
    if (this.#host.openStreams < STREAMS_MAX) return undefined;
    const what = `${STREAMS_MAX} streams are open in the process of ${this.#actor}, its limit`;
    return new GrapevineError("overloaded", what, options);
  }

  /** Returns the answer to the call, and a function from which on a subscriber gets its topic. */
  open(call: ActorCall, source: StreamSource): { answer: Uint8Array; subscribe: () => void } {
    const { from } = source;
    const host = this.#host;
    // Random, so that the next activation does not know it.
    const id = Math.floor(host.random() * 2 ** 21) * 2 ** 32 + Math.floor(host.random() * 2 ** 32);
    const topic = Symbol.asyncIterator in from ? undefined : from.topic;
    const stream: Stream = new Stream(call, source, this.#options, () => {
      host.openStreams -= 1;
      this.#streams.delete(id);
      const subscribers = topic === undefined ? undefined : this.#topics.get(topic);
      if (subscribers?.delete(stream) && subscribers.size === 0)
        this.#topics.delete(topic as string);
    });
    host.openStreams += 1;
    this.#streams.set(id, stream);
    const subscribe = () => {
      if (topic === undefined || !this.#streams.has(id)) return;
      this.#topics.set(topic, (this.#topics.get(topic) ?? new Set<Stream>()).add(stream));
    };
    return { answer: encodeAnswer(ANSWER_STREAM, encode(id)), subscribe };
  }

  publish(topic: string, item: Uint8Array): void {
    for (const stream of this.#topics.get(topic) ?? []) stream.offer(item);
  }

  /** The arguments are the id of the stream, and whether its reader has had enough. */
  pull(call: ActorCall): void {
    const [id, isClosing] = call.args() ?? [];
    const stream = this.#streams.get(id as number);
    if (stream === undefined || !stream.belongsTo(call)) call.fail(streamGone(this.#actor));
    else if (isClosing !== true) stream.pull(call);
    else {
      // Nothing has failed, so a pull that is waiting gets the regular end.
      stream.close(true);
      call.succeed(undefined);
    }
  }

  end(): void {
    for (const stream of this.#streams.values()) stream.close(streamGone(this.#actor));
  }
}

class Stream {
  readonly #method: string;
  readonly #workload: string;
  readonly #host: StreamHost;
  readonly #isStrict: boolean;
  readonly #run: StreamsOptions["run"];
  readonly #abort: () => void;
  readonly #onClosed: () => void;
  /** Undefined for a subscriber. It is advanced only while a pull waits. */
  readonly #iterable: AsyncIterable<unknown> | undefined;
  #iterator: AsyncIterator<unknown> | undefined;
  #isAdvancing = false;
  #items: Uint8Array[];
  #bytes: number;
  /** What follows the items: true for the regular end. */
  #ending: true | GrapevineError | RemoteError | undefined;
  #pull: ActorCall | undefined;
  /** Answers the pull or, without one, ends the lease. */
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(
    call: ActorCall,
    { from, abort }: StreamSource,
    { host, isStrict, run }: StreamsOptions,
    onClosed: () => void,
  ) {
    this.#method = call.method;
    this.#workload = call.workload;
    this.#host = host;
    this.#isStrict = isStrict;
    this.#run = run;
    this.#abort = abort;
    this.#onClosed = onClosed;
    this.#iterable = Symbol.asyncIterator in from ? from : undefined;
    this.#items = Symbol.asyncIterator in from ? [] : [...from.initial];
    this.#bytes = this.#items.reduce((sum, { length }) => sum + length, 0);
    this.#after(LEASE_MS, () => this.close(undefined));
  }

  belongsTo({ method, workload }: ActorCall): boolean {
    return method === this.#method && workload === this.#workload;
  }

  pull(call: ActorCall): void {
    this.#pull?.fail(new GrapevineError("canceled", "another pull has replaced this one"));
    this.#pull = call;
    if (this.#items.length > 0 || this.#ending !== undefined) {
      this.#answer();
      return;
    }
    this.#after(PULL_WAIT_MS, () => this.#answer());
    const iterable = this.#iterable;
    if (iterable !== undefined && !this.#isAdvancing) this.#run(() => this.#advance(iterable));
  }

  offer(item: Uint8Array): void {
    if (this.#ending !== undefined) return;
    if (this.#items.length >= BACKLOG_ITEMS_MAX || this.#bytes >= BACKLOG_BYTES_MAX) {
      const what = `the reader of ${this.#method} is ${this.#items.length} items behind`;
      this.#ending = new GrapevineError(
        "overloaded",
        `${what}, and has missed the next; open it again`,
      );
      return;
    }
    this.#items.push(item);
    this.#bytes += item.length;
    // What is published in one go travels in one answer.
    if (this.#pull !== undefined && this.#items.length === 1) this.#after(0, () => this.#answer());
  }

  /** A pull that is waiting gets the items so far, or else `why`. */
  close(why: true | GrapevineError | undefined): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#ending ??= why;
    this.#answer();
    this.#timer?.cancel();
    this.#onClosed();
    if (this.#iterable !== undefined) this.#run(() => this.#endIteration());
  }

  #endIteration(): void {
    this.#abort();
    try {
      // Nobody is left to hear of an error.
      this.#iterator?.return?.().then(undefined, ignore);
    } catch {}
  }

  #advance(iterable: AsyncIterable<unknown>): void {
    const end = (ending: true | RemoteError) => {
      this.#ending ??= ending;
      this.#answer();
    };
    const failed = (thrown: unknown) => end(remoteError(thrown));
    const received = (step: IteratorResult<unknown>) => {
      this.#isAdvancing = false;
      try {
        if (step.done === true) return end(true);
        this.offer(encodeStreamItem(step.value, this.#isStrict));
      } catch (thrown) {
        return failed(thrown);
      }
      this.#answer();
    };
    this.#isAdvancing = true;
    try {
      this.#iterator ??= iterable[Symbol.asyncIterator]();
      this.#iterator.next().then(received, failed);
    } catch (thrown) {
      failed(thrown);
    }
  }

  #answer(): void {
    const pull = this.#pull;
    if (pull === undefined) return;
    this.#pull = undefined;
    const items = this.#takeItems();
    const ending = items.length === 0 ? this.#ending : undefined;
    if (ending === undefined) this.#after(LEASE_MS, () => this.close(undefined));
    else this.close(undefined);
    if (ending instanceof Error) pull.fail(ending);
    else pull.answer(encodeAnswer(ANSWER_VALUE, encode(ending === true ? null : items)));
  }

  #takeItems(): Uint8Array[] {
    let [count, bytes] = [0, 0];
    for (const { length } of this.#items) {
      if (bytes + length > STREAM_ITEM_BYTES_MAX || count === BACKLOG_ITEMS_MAX) break;
      count += 1;
      bytes += length;
    }
    this.#bytes -= bytes;
    return this.#items.splice(0, count);
  }

  #after(delayMs: number, callback: () => void): void {
    this.#timer?.cancel();
    this.#timer = this.#host.at((this.#host.now() + delayMs) as Millis, callback);
  }
}

function ignore(): void {}
