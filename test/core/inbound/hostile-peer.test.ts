/** Requests and responses from an agent that sends whatever it likes. */
import fc from "fast-check";
import { afterEach, expect, it, vi } from "vitest";
import { buffer, memory, READ, writeText } from "../../../core/bytes/arena.ts";
import { END_HEADERS, END_STREAM, FRAME } from "../../../core/http2/frames.ts";
import { Dispatcher } from "../../../core/inbound/dispatcher.ts";
import type { Carrier } from "../../../core/stream/carrier.ts";
import {
  DATA,
  FLAG_END,
  FLAG_TRAILERS,
  FLAG_TUNNEL,
  FLAG_UNREAD,
  FLAG_UNSIZED,
  INFORM,
  KIND_MASK,
  OPEN,
  REPLY,
  RESET,
} from "../../../core/stream/frames.ts";
import { writeOpening } from "../../../core/stream/opening.ts";
import { decodeError } from "../../../core/stream/wire-error.ts";
import type { NodeId } from "../../../core/types.ts";
import { type Frame, Http2Peer } from "../../../sim/wire/http2-peer.ts";
import { Mesh } from "../proxy-mesh.ts";

type Sent = readonly [word: number, payload: string];

const OK = "HTTP/1.1 200 OK\r\n\r\n";
const GET = Buffer.from("\x82\x86\x84\x41\x15at-b.web.default.mesh", "latin1");
/** Left in the arena by the request of another client. */
const SECRET = Buffer.from("authorization: secret\r\n");

afterEach(() => void vi.restoreAllMocks());

function meshThatSends(frames: readonly Sent[]): Mesh {
  vi.spyOn(Dispatcher.prototype, "accept").mockImplementation((stream) => {
    memory.fill(0, READ, READ + 2_000).set(SECRET, READ + 2_000);
    for (const [word, payload] of frames) stream.send(word, writeText(payload, stream.frame()), 0);
  });
  return new Mesh(1, { "default/web": "http" }, () => {});
}

function getByHttp2(frames: readonly Sent[]): Frame[] {
  const mesh = meshThatSends(frames);
  const received: Frame[] = [];
  const peer = new Http2Peer(mesh.http(), false, (frame) => received.push(frame));
  peer.settings();
  peer.send(FRAME.headers, END_HEADERS | END_STREAM, 1, GET);
  mesh.world.run(500);
  return received.filter(({ stream }) => stream === 1);
}

function getByHttp1(frames: readonly Sent[]): string {
  const mesh = meshThatSends(frames);
  const client = mesh.http();
  let received = "";
  client.onData = (piece) => {
    received += piece.toString("latin1");
  };
  client.write("GET / HTTP/1.1\r\nHost: at-b.web.default.mesh\r\n\r\n");
  mesh.world.run(500);
  return received;
}

it.each(["no colon", "no: end", "a: b\nc\r\n", "content-length: 1\r\n"])(
  "the trailers %j reset the stream of an HTTP/2 client",
  (trailers) => {
    const received = getByHttp2([
      [REPLY | FLAG_UNSIZED, OK],
      [DATA | FLAG_END | FLAG_TRAILERS, trailers],
    ]);
    expect(received.map(({ type }) => type)).toEqual([FRAME.headers, FRAME.reset]);
  },
);

it("no sequence of frames throws, or reveals the bytes of other requests", () => {
  const flags = fc.subarray([FLAG_END, FLAG_TRAILERS, FLAG_TUNNEL, FLAG_UNREAD, FLAG_UNSIZED]);
  const word = fc
    .tuple(fc.constantFrom(REPLY, INFORM, DATA), flags)
    .map(([kind, set]) => set.reduce((all, flag) => all | flag, kind));
  const part = fc.constantFrom(
    OK,
    OK,
    "HTTP/1.1 101 \r\n\r\n",
    "HTTP/1.1 103 \r\n\r\n",
    "HTTP/1.1 200 \r\ncontent-length: 3\r\n\r\n",
    "a: b",
    "abc",
    "\r\n",
  );
  const payload = fc.array(part, { maxLength: 3 }).map((parts) => parts.join(""));
  fc.assert(
    fc.property(fc.array(fc.tuple(word, payload), { maxLength: 4 }), (frames) => {
      const received = [getByHttp1(frames), ...getByHttp2(frames).map((frame) => frame.payload)];
      expect(received.join()).not.toContain("secret");
    }),
    { numRuns: 500 },
  );
});

it.each([101, 103])(
  "a final response with status %i that nobody asked for is refused",
  (status) => {
    expect(getByHttp1([[REPLY, `HTTP/1.1 ${status} \r\n\r\n`]])).toMatch(/^HTTP\/1.1 502 /);
  },
);

it.each([1, 2])(
  "1xx responses do not pile up for an HTTP/%i client that reads nothing",
  (version) => {
    const hint: Sent = [INFORM, `HTTP/1.1 103 \r\nlink: ${"x".repeat(10_000)}\r\n\r\n`];
    const mesh = meshThatSends([...new Array<Sent>(500).fill(hint), [REPLY | FLAG_END, OK]]);
    const client = mesh.http();
    if (version === 1) client.write("GET / HTTP/1.1\r\nHost: at-b.web.default.mesh\r\n\r\n");
    else
      new Http2Peer(client, false, () => {}).send(FRAME.headers, END_HEADERS | END_STREAM, 1, GET);
    let bytes = 0;
    client.onData = (piece) => {
      bytes += piece.length;
    };
    client.pause();
    mesh.world.run(500);
    client.resume();
    mesh.world.run(500);
    expect(mesh.records).toMatchObject([{ status: 200 }]);
    expect(bytes).toBeGreaterThan(10_000);
    expect(bytes).toBeLessThan(500_000);
  },
);

/** A link to an agent whose instance reads no bodies. `codes`: why its streams have ended. */
function hostileLink() {
  const mesh = new Mesh(1, { "default/web": "h2c" }, (socket) =>
    new Http2Peer(socket, true, () => {}).settings(),
  );
  const link = () =>
    mesh.requests.options.carrierTo("b" as NodeId, { onCarrier() {}, onNoCarrier() {} });
  const opening = {
    extension: "",
    idHigh: 0,
    idLow: 0,
    deadlineLeftMs: undefined,
    port: 80,
    name: "default/web/at-b",
  };
  const codes: (string | undefined)[] = [];
  link();
  mesh.world.run(100);
  const open = (word: number, request: string) => {
    const stream = (link() as Carrier).open({
      onFrame: (_stream, kind, at, end) => {
        if ((kind & KIND_MASK) === RESET) codes.push(decodeError(buffer.subarray(at, end))?.short);
      },
      onRoom() {},
      onLost: (_stream, { short }) => codes.push(short),
    });
    stream.send(word, writeText(request, writeOpening(opening, stream.frame())), 0);
    return stream;
  };
  return { world: mesh.world, open, codes };
}

/** Sends a request as one frame. */
function refusalsOf(request: string, times: number): Set<string | undefined> {
  const { world, open, codes } = hostileLink();
  for (let time = 0; time < times; time += 1) {
    open(OPEN | FLAG_END, request);
    world.run(20);
  }
  return new Set(codes);
}

it("a head that would not fit where it is encoded is refused", () => {
  const request = `GET / HTTP/1.1\r\nHost: a\r\nlong: ${"x".repeat(270_000)}\r\n\r\n`;
  expect(refusalsOf(request, 1)).toEqual(new Set(["bad_request"]));
});

it("bodies that arrive with their heads count towards the peer's budget", () => {
  const request = `PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 270000\r\n\r\n${"x".repeat(270_000)}`;
  expect(refusalsOf(request, 150)).toEqual(new Set(["overloaded"]));
});

it("so do bodies that follow after all their streams were admitted", () => {
  const { world, open, codes } = hostileLink();
  const streams = Array.from({ length: 500 }, () =>
    open(OPEN | FLAG_UNSIZED, "PUT / HTTP/1.1\r\nHost: a\r\n\r\n"),
  );
  world.run(20);
  for (const stream of streams) {
    stream.send(DATA, stream.frame() + 190_000, 0);
    world.run(20);
  }
  expect(new Set(codes)).toEqual(new Set(["upstream_reset"]));
  expect((streams.length - codes.length) * 190_000).toBeLessThanOrEqual(64 * 1024 * 1024);
});

it("nothing can follow trailers", () => {
  const received = getByHttp1([
    [REPLY | FLAG_UNSIZED, OK],
    [DATA | FLAG_TRAILERS, "a: b\r\n"],
    [DATA, "evil"],
  ]);
  expect(received).not.toContain("evil");
});
