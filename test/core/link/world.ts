/** A test environment for links: virtual time, an in-memory network, and recording observers. */
import { assert } from "../../../core/assert.ts";
import type { RawHeaders, RequestHead, ResponseHead } from "../../../core/http/message.ts";
import type { LinkConfig } from "../../../core/link/config.ts";
import { type LinkEvent, Links, type LinksOptions } from "../../../core/link/links.ts";
import type { OnCall } from "../../../core/link/mux-owner.ts";
import type { Exchange, ExchangeObserver } from "../../../core/memory/exchange.ts";
import { SeededRandom } from "../../../core/random.ts";
import type {
  Clock,
  CloseReason,
  LinkChannel,
  LinkListener,
  LinkTransport,
  Timer,
} from "../../../core/seams.ts";
import type { AcceptStream } from "../../../core/stream/carrier.ts";
import type { Millis, NodeId, WallMillis } from "../../../core/types.ts";
import { type Accept, LoneAttempts, serveAll } from "./lone-attempts.ts";

export type { Accept };

export class World implements Clock {
  #now = 0;
  /** The events of each moment, in the order in which they were added. The next moment is last. */
  readonly #queue: { readonly at: number; readonly events: { run: () => void }[]; done: number }[] =
    [];
  readonly nodes = new Map<string, Node>();
  /** Bytes that a channel buffers before it applies backpressure. */
  channelBytes = Number.POSITIVE_INFINITY;
  /** Addresses at which nothing listens. */
  readonly refused = new Set<string>();
  /** While set, all messages are lost. */
  frozen = false;
  /** All messages from these nodes are lost. */
  readonly unheard = new Set<string>();

  now(): Millis {
    return this.#now as Millis;
  }

  wall(): WallMillis {
    return (1_000_000 + this.#now) as WallMillis;
  }

  at(when: Millis, run: () => void): Timer {
    const entry = { at: Math.max(when, this.#now), run };
    let from = 0;
    let to = this.#queue.length;
    while (from < to) {
      const middle = (from + to) >>> 1;
      if ((this.#queue[middle]?.at ?? 0) > entry.at) from = middle + 1;
      else to = middle;
    }
    const moment = this.#queue[from];
    if (moment?.at === entry.at) moment.events.push(entry);
    else this.#queue.splice(from, 0, { at: entry.at, events: [entry], done: 0 });
    return {
      cancel: () => {
        entry.run = () => {};
      },
    };
  }

  after(ms: number, run: () => void): void {
    this.at((this.#now + ms) as Millis, run);
  }

  /** Runs everything up to `ms` from now. */
  run(ms: number): void {
    const end = this.#now + ms;
    for (let next = this.#queue.at(-1); next !== undefined; next = this.#queue.at(-1)) {
      if (next.at > end) break;
      const event = next.events[next.done];
      next.done += 1;
      if (next.done === next.events.length) this.#queue.pop();
      this.#now = next.at;
      event?.run();
    }
    this.#now = end;
  }

  node(name: string, options: NodeOptions = {}): Node {
    const node = new Node(this, (options.id ?? name) as NodeId, options);
    this.nodes.set(name, node);
    return node;
  }
}

export interface NodeOptions extends Pick<LinksOptions, "shared" | "isVital"> {
  /** Its name, which is also its address, unless several threads of one agent have links. */
  readonly id?: string;
  readonly accept?: Accept;
  readonly onCall?: OnCall;
  readonly acceptStream?: AcceptStream;
  readonly config?: Partial<LinkConfig>;
}

const LATENCY_MS = 1;

class Node implements LinkTransport {
  readonly id: NodeId;
  readonly links: Links;
  readonly events: LinkEvent[] = [];
  readonly channels: MemoryChannel[] = [];
  /** How peers judge this node's certificate. */
  expiresWallMs = Number.POSITIVE_INFINITY;
  certificate = new Uint8Array(0);
  listener!: LinkListener;
  readonly #world: World;
  readonly #attempts: LoneAttempts;

  constructor(world: World, id: NodeId, options: NodeOptions) {
    this.#world = world;
    this.id = id;
    const acceptStream = options.acceptStream ?? serveAll(id, world, options.accept ?? echo);
    this.links = new Links({
      self: id,
      clock: world,
      random: new SeededRandom(7),
      transport: this,
      flushSoon: (callback) => world.after(0, callback),
      acceptStream,
      shared: options.shared,
      isVital: options.isVital,
      ...(options.onCall === undefined ? {} : { onCall: options.onCall }),
      ...(options.config === undefined ? {} : { config: options.config }),
      report: (event) => this.events.push(event),
    });
    this.#attempts = new LoneAttempts(id, world, this.links);
  }

  /** Sends one attempt, and no other, to the only instance at `peer`. */
  open(
    peer: string,
    head: RequestHead,
    observer: ExchangeObserver,
    address: string = peer,
  ): Exchange {
    return this.#attempts.open(peer, address, head, observer);
  }

  start(listener: LinkListener): void {
    this.listener = listener;
  }

  dial(attempt: number, peer: NodeId, address: string): void {
    this.#world.after(LATENCY_MS, () => {
      const other = this.#world.nodes.get(address);
      if (other === undefined || this.#world.refused.has(address)) {
        this.listener.onDialFailed(attempt, peer, { kind: "refused", detail: "ECONNREFUSED" });
        return;
      }
      const here = new MemoryChannel(this.#world, this, other, true);
      const there = new MemoryChannel(this.#world, other, this, false);
      here.other = there;
      there.other = here;
      this.channels.push(here);
      other.channels.push(there);
      other.listener.onOpened(there, undefined);
      this.listener.onOpened(here, attempt);
    });
  }

  /** Kills the process, which breaks its connections to all peers. */
  kill(): void {
    this.#world.nodes.delete(this.id);
    for (const channel of this.channels) channel.breakOff();
  }

  get up(): boolean {
    return this.links.snapshot().some((link) => link.state === "up");
  }
}

class MemoryChannel implements LinkChannel {
  readonly peer: NodeId;
  readonly dialer: boolean;
  readonly sent: Uint8Array[] = [];
  other!: MemoryChannel;
  readonly #world: World;
  readonly #owner: Node;
  readonly #remote: Node;
  #inFlight = 0;
  #full = false;
  #over = false;

  constructor(world: World, owner: Node, remote: Node, dialer: boolean) {
    this.#world = world;
    this.#owner = owner;
    this.#remote = remote;
    this.peer = remote.id;
    this.dialer = dialer;
  }

  get expiresWallMs(): number {
    return this.#remote.expiresWallMs;
  }

  get certificate(): Uint8Array {
    return this.#remote.certificate;
  }

  write(bytes: Uint8Array): boolean {
    if (this.#over) return true;
    const batch = Buffer.from(bytes);
    this.sent.push(batch);
    this.#inFlight += batch.length;
    this.#world.after(LATENCY_MS, () => {
      this.#inFlight -= batch.length;
      if (this.#world.frozen || this.#world.unheard.has(this.#owner.id)) return;
      this.other.deliver(batch);
      if (this.#full && this.#inFlight === 0) {
        this.#full = false;
        if (!this.#over) this.#owner.listener.onDrain(this);
      }
    });
    this.#full = this.#inFlight >= this.#world.channelBytes;
    return !this.#full;
  }

  deliver(batch: Uint8Array): void {
    if (!this.#over) this.#owner.listener.onBatch(this, batch);
  }

  close(): void {
    this.#world.after(LATENCY_MS, () => {
      this.end({ kind: "closed", detail: "closed" });
      this.other.end({ kind: "closed", detail: "closed by the peer" });
    });
  }

  destroy(): void {
    this.end({ kind: "closed", detail: "dropped" });
    this.#world.after(LATENCY_MS, () => {
      this.other.end({ kind: "reset", detail: "ECONNRESET" });
    });
  }

  breakOff(): void {
    this.#over = true;
    this.#world.after(LATENCY_MS, () => {
      this.other.end({ kind: "reset", detail: "ECONNRESET" });
    });
  }

  end(reason: CloseReason): void {
    if (this.#over) return;
    this.#over = true;
    this.#world.after(0, () => this.#owner.listener.onClosed(this, reason));
  }
}

export const REQUEST: RequestHead = {
  kind: "http",
  method: "POST",
  path: "/",
  authority: "web.mesh",
  headers: ["Host", "web.mesh"],
  body: "chunked",
  upgrade: undefined,
  expectContinue: false,
};

export const OK: ResponseHead = {
  status: 200,
  reason: "OK",
  headers: ["Content-Type", "text/plain"],
  body: "chunked",
};

/** Records events in a short form. */
export class Notes implements ExchangeObserver {
  readonly words: string[] = [];
  readonly chunks: Buffer[] = [];
  onDrain: (() => void) | undefined;
  head: ResponseHead | undefined;

  onRequestDrain(): void {
    this.onDrain?.();
  }
  onInformational(head: ResponseHead): void {
    this.words.push(`info ${head.status}`);
  }
  onHead(head: ResponseHead): void {
    this.head = head;
    this.words.push(`head ${head.status}`);
  }
  onBody(chunk: Uint8Array): void {
    this.chunks.push(Buffer.from(chunk));
  }
  onEnd(trailers: RawHeaders): void {
    this.words.push(trailers.length === 0 ? "end" : `end ${trailers.join(":")}`);
  }
  onError(error: { short: string; executed: string; message: string }): void {
    this.words.push(`error ${error.short} ${error.executed}`);
  }
  get text(): string {
    return Buffer.concat(this.chunks).toString();
  }
}

/** Responds with 200 and the request's body. */
export const echo: Accept = (_instance, _context, _request, observer): Exchange => {
  let headSent = false;
  const head = () => {
    if (!headSent) observer.onHead(OK);
    headSent = true;
  };
  return {
    writeBody(chunk) {
      head();
      observer.onBody(chunk);
      return true;
    },
    endBody(trailers) {
      head();
      observer.onEnd(trailers);
    },
    cancel() {},
    pause() {},
    resume() {},
  };
};

/** Accepts requests without responding, and records what happens to them. */
export function silent(log: string[]): Accept {
  return () => {
    log.push("open");
    return {
      writeBody: () => true,
      endBody: () => log.push("end"),
      cancel: (reason) => log.push(`cancel ${reason.short}`),
      pause() {},
      resume() {},
    };
  };
}

/** A small POST with a trailer; checks that nothing is observed before `open` returns. */
export function request(from: Node, to: string, body = "hello", address = to): Notes {
  const notes = new Notes();
  const exchange = from.open(to, REQUEST, notes, address);
  assert(notes.words.length === 0, "open never calls its observer");
  exchange.writeBody(Buffer.from(body));
  exchange.endBody(["x-trailer", "1"]);
  return notes;
}
