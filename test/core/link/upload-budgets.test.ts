/** Many uploads at the default limits, measured by what their readers were given and have not taken. */
import { beforeEach, describe, expect, it } from "vitest";
import { createSharedMemory, MemoryNumbers } from "../../../agent/threads/shared-memory.ts";
import { buffer, READ } from "../../../core/bytes/arena.ts";
import { BODY_TUNNEL, BodyReader } from "../../../core/http/body.ts";
import { LINK_DEFAULTS, ONE_WAY } from "../../../core/link/config.ts";
import { type AcceptStream, Carrier } from "../../../core/stream/carrier.ts";
import { OPEN } from "../../../core/stream/frames.ts";
import type { Stream, StreamEnd } from "../../../core/stream/stream.ts";
import { decodeError } from "../../../core/stream/wire-error.ts";
import type { NodeId } from "../../../core/types.ts";
import { World } from "./world.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
const { heldBytesPerPeerMax } = LINK_DEFAULTS;
type Node = ReturnType<World["node"]>;

/** The instances of an agent. The streams that arrive while `isStalled` is set are not read until `readAll`. */
class Readers implements StreamEnd {
  isStalled = true;
  readBytes = 0;
  unreadBytes = 0;
  peakBytes = 0;
  readonly #unread = new Map<Stream, number>();
  #newest: Stream | undefined;

  readonly accept: AcceptStream = (stream) => {
    stream.end = this;
    this.#newest = stream;
    if (this.isStalled) this.#unread.set(stream, 0);
  };

  onFrame(stream: Stream, _word: number, at: number, end: number): void {
    const unread = this.#unread.get(stream);
    if (unread === undefined) this.readBytes += end - at;
    else {
      this.#unread.set(stream, unread + end - at);
      this.unreadBytes += end - at;
      this.peakBytes = Math.max(this.peakBytes, this.unreadBytes);
    }
    stream.take(end - at, unread === undefined);
  }

  onRoom(): void {}

  onLost(stream: Stream): void {
    this.unreadBytes -= this.#unread.get(stream) ?? 0;
    this.#unread.delete(stream);
  }

  stallNewest(): void {
    if (this.#newest !== undefined) this.#unread.set(this.#newest, 0);
  }

  readAll(): void {
    const streams = [...this.#unread.keys()];
    this.isStalled = false;
    this.readBytes += this.unreadBytes;
    for (const stream of streams) this.onLost(stream);
    for (const stream of streams) stream.take(0, true);
  }
}

/** Sends as fast as its credit allows. */
class Upload implements StreamEnd {
  outcome = "open";
  readonly #body = new BodyReader();
  readonly #stream: Stream;
  #leftBytes = 0;

  constructor(carrier: Carrier) {
    this.#body.begin(BODY_TUNNEL, 0);
    this.#stream = carrier.open(this);
    this.#stream.send(OPEN, this.#stream.frame(), 0);
  }

  get room(): number {
    return this.#stream.room;
  }

  send(bytes: number): void {
    this.outcome = "open";
    this.#leftBytes = bytes;
    this.onRoom();
  }

  onRoom(): void {
    const stream = this.#stream;
    while (this.#leftBytes > 0 && !stream.isWaiting && !stream.isClosed) {
      const end = READ + Math.min(this.#leftBytes, 60 * KIB);
      this.#leftBytes -= stream.sendBody(this.#body, READ, end) - READ;
    }
    if (this.#leftBytes === 0) this.outcome = "sent";
  }

  onFrame(_stream: Stream, _word: number, at: number, end: number): void {
    const error = decodeError(buffer.subarray(at, end));
    this.outcome = `${error?.short} ${error?.executed}`;
  }

  onLost(): void {
    this.outcome = "lost";
  }
}

let world: World;
let readers: Readers;
beforeEach(() => {
  world = new World();
  // What the kernels at both ends of a link buffer.
  world.channelBytes = 2 * MIB;
  readers = new Readers();
});

function open(from: Node, count: number, address = "b"): Upload[] {
  const find = () =>
    from.links.carrierTo("b" as NodeId, address, { onCarrier() {}, onNoCarrier() {} });
  find();
  world.run(10);
  const carrier = find();
  if (!(carrier instanceof Carrier)) throw new Error("there is no link");
  const uploads = Array.from({ length: count }, () => new Upload(carrier));
  world.run(10);
  return uploads;
}

function send(uploads: readonly Upload[], bytes: number): void {
  for (const upload of uploads) upload.send(bytes);
  world.run(1_000);
}

const outcomes = (uploads: readonly Upload[]) => [
  ...new Set(uploads.map(({ outcome }) => outcome)),
];

it("streams that have fallen silent leave the growth of their windows to others", () => {
  world.node("b", { acceptStream: readers.accept });
  const a = world.node("a");
  readers.isStalled = false;
  const silent = open(a, 100);
  send(silent, MIB);
  world.run(30_000);
  const busy = open(a, 1);
  send(busy, 2 * MIB);
  readers.stallNewest();
  send(busy, 2 * MIB);
  expect(readers.unreadBytes).toBeGreaterThan(256 * KIB);
  readers.readAll();
  send(silent, MIB);
  expect(outcomes(silent)).toEqual(["sent"]);
});

describe("uploads that are not read", () => {
  it("stay below the peer's limit, and are completed later, even if all streams of a link begin at once", () => {
    world.node("b", { acceptStream: readers.accept });
    const uploads = open(world.node("a"), LINK_DEFAULTS.streamsMax);
    send(uploads, 70 * KIB);
    expect(outcomes(uploads)).toEqual(["open"]);
    readers.readAll();
    world.run(1_000);
    expect(outcomes(uploads)).toEqual(["sent"]);
    expect(readers.readBytes).toBe(uploads.length * 70 * KIB);
    expect(readers.peakBytes).toBeLessThan(heldBytesPerPeerMax);
  });

  it("keep out new ones, but do not stop those whose readers keep up", () => {
    world.node("b", { acceptStream: readers.accept });
    const a = world.node("a");
    const stalled = open(a, 2_000);
    readers.isStalled = false;
    const read = open(a, 10);
    // More than a narrow window, and too little for credit to be returned.
    send(read, 10 * KIB);
    send(stalled, MIB);
    expect(outcomes(open(a, 1))).toEqual(["overloaded no"]);
    send(read, MIB);
    expect([outcomes(stalled), outcomes(read)]).toEqual([["open"], ["sent"]]);
  });

  it("from agents of version 2 get no negative credit, and still stay below the limit", () => {
    world.node("b", { acceptStream: readers.accept });
    const uploads = open(world.node("a", { config: { version: 2 } }), 700);
    send(uploads, MIB);
    expect(uploads.filter(({ room }) => room < 0)).toEqual([]);
    expect(readers.peakBytes).toBeLessThan(heldBytesPerPeerMax);
  });

  it("are aborted at the limit if more is in transit than there is room for", () => {
    world.channelBytes = Number.POSITIVE_INFINITY;
    world.node("b", { acceptStream: readers.accept });
    const uploads = open(world.node("a"), 700);
    send(uploads, MIB);
    expect(outcomes(uploads)).toContain("upstream_reset unknown");
    expect(readers.peakBytes).toBeLessThan(heldBytesPerPeerMax);
  });
});

it("streams whose readers keep up are never refused, whatever credit they have", () => {
  world.node("b", { acceptStream: readers.accept });
  readers.isStalled = false;
  const a = world.node("a");
  const early = open(a, 1_000);
  for (const upload of early) upload.send(100 * KIB);
  const late = open(a, 1_000);
  send(late, KIB);
  expect(outcomes([...early, ...late])).toEqual(["sent"]);
});

describe("the threads of an agent", () => {
  const THREADS = [1, 2, 3];
  let main: MemoryNumbers;

  function startThreads(heldBytesMax: number): void {
    const memory = createSharedMemory();
    main = new MemoryNumbers(memory, 0);
    for (const thread of THREADS) {
      const shared = new MemoryNumbers(memory, thread);
      const config = { features: ONE_WAY, heldBytesMax };
      world.node(`b${thread}`, { id: "b", shared, config, acceptStream: readers.accept });
    }
  }

  it.each([
    ["a peer", () => "a", 256 * MIB],
    ["all peers", (thread: number) => `a${thread}`, 32 * MIB],
  ])("share the limit for %s", (_name, idOf, heldBytesMax) => {
    startThreads(heldBytesMax);
    const uploads = THREADS.flatMap((thread) =>
      open(world.node(`a${thread}`, { id: idOf(thread) }), 300, `b${thread}`),
    );
    send(uploads, MIB);
    expect(outcomes(uploads)).toEqual(["open"]);
    expect(readers.peakBytes).toBeLessThan(32 * MIB);
  });

  it("refuse work for what another one holds, until that one crashes", () => {
    startThreads(256 * MIB);
    const [first, second] = [world.node("a1", { id: "a" }), world.node("a2", { id: "a" })];
    send(open(first, 2_000, "b1"), MIB);
    expect(outcomes(open(second, 1, "b2"))).toEqual(["overloaded no"]);
    expect(outcomes(open(world.node("c"), 1, "b2"))).toEqual(["open"]);
    main.forget(1);
    expect(outcomes(open(second, 1, "b2"))).toEqual(["open"]);
  });
});
