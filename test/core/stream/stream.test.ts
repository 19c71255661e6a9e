import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { memory, READ, SCRATCH, words } from "../../../core/bytes/arena.ts";
import { GrapevineError } from "../../../core/errors.ts";
import { BODY_UNTIL_CLOSE, BodyReader } from "../../../core/http/body.ts";
import { type AcceptStream, Carrier } from "../../../core/stream/carrier.ts";
import { ChunkWriter } from "../../../core/stream/chunk-writer.ts";
import {
  CREDIT,
  closeFrame,
  DATA,
  FLAG_BACK,
  FLAG_END,
  OPEN,
} from "../../../core/stream/frames.ts";
import { Loopback } from "../../../core/stream/loopback.ts";
import { readOpening, requestStart, writeOpening } from "../../../core/stream/opening.ts";
import type { Stream, StreamEnd } from "../../../core/stream/stream.ts";
import type { NodeId } from "../../../core/types.ts";

const FIRST_WINDOW_BYTES = 64 * 1024;

/** Records events, and only reads bytes on request. */
class Reader implements StreamEnd {
  stream: Stream | undefined;
  bytes = 0;
  rooms = 0;
  error: GrapevineError | undefined;

  onFrame(stream: Stream, _word: number, at: number, end: number): void {
    this.stream = stream;
    this.bytes += end - at;
    stream.take(end - at, false);
  }
  onRoom(): void {
    this.rooms += 1;
  }
  onLost(_stream: Stream, error: GrapevineError): void {
    this.error = error;
  }
}

/** A loopback with turns controlled by the test, and the readers of both ends of a stream. */
function open() {
  const turns: (() => void)[] = [];
  const server = new Reader();
  const accept: AcceptStream = (stream) => {
    stream.end = server;
    server.stream = stream;
  };
  const loopback = new Loopback("self" as NodeId, (callback) => turns.push(callback), accept);
  const run = () => {
    for (let turn = turns.shift(); turn !== undefined; turn = turns.shift()) turn();
  };
  const client = new Reader();
  const stream = loopback.open(client);
  stream.send(OPEN, stream.frame(), 0);
  run();
  return { run, client, server, stream, loopback };
}

function send(stream: Stream, body: BodyReader, length: number): number {
  return stream.sendBody(body, READ, READ + length) - READ;
}

describe("a stream", () => {
  it("takes from a writer of chunks only what its window holds", () => {
    const { run, server, stream } = open();
    const writer = new ChunkWriter(stream);
    expect(writer.write(new Uint8Array(FIRST_WINDOW_BYTES + 10))).toBe(false);
    run();
    expect([server.bytes, writer.waitingBytes]).toEqual([FIRST_WINDOW_BYTES, 10]);
  });

  it("blocks its sender until the reader has taken the data", () => {
    const { run, client, server, stream } = open();
    const body = new BodyReader();
    body.begin(BODY_UNTIL_CLOSE, 0);
    let sent = 0;
    for (let round = 0; round < 20; round += 1) {
      sent += send(stream, body, 64 * 1024);
      run();
    }
    expect(sent).toBe(FIRST_WINDOW_BYTES);
    expect(server.bytes).toBe(FIRST_WINDOW_BYTES);
    expect(stream.isWaiting).toBe(true);
    const { rooms } = client;
    server.stream?.take(0, true);
    run();
    expect(client.rooms).toBe(rooms + 1);
    expect(send(stream, body, 1_000)).toBe(1_000);
  });

  it("is forgotten once both directions have ended, in either order", () => {
    for (const isClientFirst of [true, false]) {
      const { run, server, stream, loopback } = open();
      const ends = [stream, server.stream as Stream];
      if (!isClientFirst) ends.reverse();
      ends[0]?.sendEnd();
      run();
      expect(loopback.size).toBe(2);
      ends[1]?.sendEnd();
      run();
      expect(loopback.size).toBe(0);
    }
  });

  it("sends the reason to the other end once when it is aborted", () => {
    const { run, server, stream, loopback } = open();
    stream.reset(new GrapevineError("canceled", "enough"));
    stream.reset(new GrapevineError("canceled", "again"));
    run();
    expect(server.bytes).toBeGreaterThan(0);
    expect(loopback.size).toBe(0);
  });

  it("that meets a bug ends alone", () => {
    const { run, stream, loopback, server } = open();
    const bug = new Error("a bug");
    server.onFrame = ({ id }) => {
      if (id === stream.id) throw bug;
    };
    const other = loopback.open(new Reader());
    other.send(OPEN, other.frame(), 0);
    stream.send(DATA, stream.frame(), 0);
    other.send(DATA, other.frame(), 0);
    expect(run).toThrow(bug);
    expect(server.error?.short).toBe("internal");
    run();
    expect([stream.isClosed, other.isClosed]).toEqual([true, false]);
  });

  it("ends with its carrier", () => {
    const { client, server, loopback } = open();
    loopback.fail(() => new GrapevineError("link_reset", "gone"));
    expect([client.error?.short, server.error?.short]).toEqual(["link_reset", "canceled"]);
    expect(loopback.size).toBe(0);
  });
});

/** Accepts frames from a peer, and sends none. */
class Victim extends Carrier {
  readonly isFull = false;
  constructor() {
    super("peer" as NodeId);
  }
  protected takeStreamId(): number {
    return 1;
  }
  protected flushSoon(): void {}
  protected sendRun(): void {}
  protected accept(stream: Stream): void {
    stream.end = new Reader();
  }
  protected throwLater(error: unknown): void {
    throw error;
  }
}

/** One frame as bytes. */
function frame(stream: number, word: number, payload: Uint8Array): Buffer {
  memory.set(payload, SCRATCH + 12);
  const end = closeFrame(SCRATCH, stream, word, SCRATCH + 12 + payload.length);
  return Buffer.from(memory.slice(SCRATCH, end));
}

describe("a peer that violates the protocol", () => {
  const nothing = new Uint8Array(0);
  const opening = frame(1, OPEN, nothing);

  it.each([
    ["a stream that was never opened", [frame(3, DATA, nothing)]],
    ["a second opening", [opening, opening]],
    ["a response without a request", [frame(9, DATA | FLAG_BACK, nothing)]],
    ["bytes after the end", [opening, frame(1, DATA | FLAG_END, nothing), frame(1, DATA, nothing)]],
    ["credit without a number", [opening, frame(1, CREDIT, nothing)]],
    ["more credit taken than given", [opening, frame(1, CREDIT, Buffer.alloc(4, 0x80))]],
    ["more credit than a window allows", [opening, frame(1, CREDIT, Buffer.alloc(4, 0x7f))]],
    ["a partial frame", [opening.subarray(0, 8)]],
    ["more than the window", [opening, ...Array(12).fill(frame(1, DATA, new Uint8Array(60_000)))]],
  ])("is reported: %s", (_name, frames) => {
    const victim = new Victim();
    const rules = frames.map((each) => victim.receive(Buffer.from(each)));
    expect(rules.filter((rule) => rule !== undefined)).not.toHaveLength(0);
  });

  it("never causes an exception", () => {
    const words32 = fc.array(fc.oneof(fc.integer(), fc.nat({ max: 8 })), { maxLength: 40 });
    fc.assert(
      fc.property(words32, (values) => {
        new Victim().receive(Buffer.from(Int32Array.from(values).buffer));
      }),
    );
  });
});

it("an opening identifies its instance, and is refused when truncated", () => {
  const opening = {
    extension: "",
    idHigh: 1,
    idLow: -2,
    deadlineLeftMs: 250,
    port: 80,
    name: "default/web/one",
  };
  const end = writeOpening(opening, SCRATCH);
  expect(requestStart(SCRATCH, end)).toBe(end);
  expect(readOpening(SCRATCH, end)).toEqual(opening);
  expect(requestStart(SCRATCH, end - 1)).toBe(-1);
  expect(requestStart(SCRATCH, SCRATCH + 8)).toBe(-1);
  words[(SCRATCH >> 2) + 4] = -1;
  expect(requestStart(SCRATCH, end)).toBe(-1);
});
