/** Clients that try to cost more than they send, and legitimate ones that resemble them. */
import { expect, it } from "vitest";
import { ACK, END_HEADERS, END_STREAM, FRAME, SETTING } from "../../../core/http2/frames.ts";
import { type Frame, Http2Peer, u32 } from "../../../sim/wire/http2-peer.ts";
import type { SimSocket } from "../../../sim/wire/socket.ts";
import { Mesh } from "../proxy-mesh.ts";

const POST = Buffer.from("\x83\x86\x84\x01\x08web.mesh", "latin1");
const OK = Buffer.of(0x88);
const BYTE = Buffer.from("x");

function http2Mesh(onFrame: (instance: Http2Peer, frame: Frame) => void, ...settings: number[]) {
  return new Mesh(1, { "default/web": "h2c" }, (socket) => {
    const instance: Http2Peer = new Http2Peer(socket, true, (frame) => onFrame(instance, frame));
    instance.settings(...settings);
  });
}

function connect(mesh: Mesh) {
  const frames: Frame[] = [];
  const socket = mesh.http();
  const client = new Http2Peer(socket, false, (frame) => frames.push(frame));
  return {
    socket,
    client,
    received: (type: number) => frames.filter((each) => each.type === type),
  };
}

it("both sides may ping for each message, as grpc-go does to estimate the bandwidth", () => {
  const ROUND_TRIPS = 5_000;
  const echo = (peer: Http2Peer, { type, stream }: Frame) => {
    if (type !== FRAME.data) return;
    peer.send(FRAME.ping, 0, 0, Buffer.alloc(8));
    peer.send(FRAME.data, 0, stream, BYTE);
  };
  const mesh = http2Mesh((instance, frame) => {
    if (frame.type === FRAME.headers) instance.send(FRAME.headers, END_HEADERS, frame.stream, OK);
    echo(instance, frame);
  });
  let pongs = 0;
  const client: Http2Peer = new Http2Peer(mesh.http(), false, (frame) => {
    if (frame.type === FRAME.ping && frame.flags === ACK) pongs += 1;
    if (pongs < ROUND_TRIPS) echo(client, frame);
  });
  // The local instance answers in no time.
  client.send(
    FRAME.headers,
    END_HEADERS,
    1,
    Buffer.from("\x83\x86\x84\x01\x15at-a.web.default.mesh", "latin1"),
  );
  client.send(FRAME.data, 0, 1, BYTE);
  mesh.world.run(100);
  expect(pongs).toBeGreaterThanOrEqual(ROUND_TRIPS);
});

it("tiny frames that have to wait are merged, in both directions", () => {
  const BYTES = 10_000;
  const uploaded: Frame[] = [];
  const drip = (peer: Http2Peer) => {
    for (let at = 0; at < BYTES; at += 1) peer.send(FRAME.data, 0, 1, BYTE);
    mesh.world.after(500, () => peer.send(FRAME.window, 0, 1, u32(BYTES)));
  };
  const mesh = http2Mesh(
    (instance, frame) => {
      if (frame.type === FRAME.data) uploaded.push(frame);
      if (frame.type !== FRAME.headers) return;
      instance.send(FRAME.headers, END_HEADERS, 1, OK);
      drip(instance);
    },
    SETTING.windowBytes,
    0,
  );
  const { client, received } = connect(mesh);
  client.settings(SETTING.windowBytes, 0);
  client.send(FRAME.headers, END_HEADERS, 1, POST);
  drip(client);
  mesh.world.run(1_000);
  for (const frames of [uploaded, received(FRAME.data)]) {
    expect(Buffer.concat(frames.map(({ payload }) => payload))).toHaveLength(BYTES);
    expect(frames.length).toBeLessThan(20);
  }
});

it.each([
  ["a window that overflows", FRAME.window, 0, u32(2 ** 31 - 1)],
  ["invalid trailers", FRAME.headers, END_HEADERS | END_STREAM, OK],
])("resets provoked by %s count like the client's own", (_what, type, flags, payload) => {
  const mesh = http2Mesh(() => {});
  const { client } = connect(mesh);
  for (let stream = 1; stream < 4_000; stream += 2) {
    client.send(FRAME.headers, END_HEADERS, stream, POST);
    client.send(type, flags, stream, payload);
  }
  mesh.world.run(1_000);
  expect(mesh.records.length).toBeGreaterThan(200);
  expect(mesh.records.length).toBeLessThan(800);
});

it("frames for a closed stream cause a limited number of resets", () => {
  const mesh = http2Mesh(() => {});
  const { client, received } = connect(mesh);
  client.send(FRAME.headers, END_HEADERS, 3, POST);
  for (let at = 0; at < 10_000; at += 1) client.send(FRAME.data, 0, 1);
  mesh.world.run(1_000);
  expect(received(FRAME.reset).length).toBeLessThan(2_500);
});

it.each([1, 2])("requests wait while their HTTP/%i client reads no responses", (version) => {
  const REQUESTS = 200;
  const mesh = new Mesh(1, { "default/web": "http" }, (socket: SimSocket) => {
    let request = "";
    socket.onData = (piece) => {
      request += piece;
      if (!request.endsWith("\r\n\r\n")) return;
      request = "";
      socket.write(`HTTP/1.1 204 \r\nlong: ${"x".repeat(15_000)}\r\n\r\n`);
    };
  });
  const socket = mesh.http();
  const client = version === 2 ? new Http2Peer(socket, false, () => {}) : undefined;
  socket.pause();
  for (let at = 0; at < REQUESTS; at += 1) {
    if (client === undefined) socket.write("GET / HTTP/1.1\r\nHost: web.mesh\r\n\r\n");
    else client.send(FRAME.headers, END_HEADERS | END_STREAM, 2 * at + 1, POST);
    mesh.world.run(20);
  }
  expect(mesh.records.length).toBeLessThan(100);
  // It is not idle: its requests are waiting.
  for (let second = 0; second < 200; second += 1) {
    mesh.world.run(1_000);
    for (const each of mesh.clients) each.onSweep(mesh.world.now());
  }
  if (client === undefined) socket.end();
  socket.resume();
  mesh.world.run(5_000);
  expect(mesh.records.filter(({ status }) => status === 204)).toHaveLength(REQUESTS);
});

it("a refused client may finish a slow upload before it reads the error, but not forever", () => {
  const mesh = http2Mesh(() => {});
  const socket = mesh.http();
  const upload = (seconds: number) => {
    for (let second = 0; second < seconds; second += 1) {
      socket.write(BYTE);
      mesh.world.run(1_000);
      for (const client of mesh.clients) client.onSweep(mesh.world.now());
    }
  };
  socket.write("POST / HTTP/1.1\r\nHost: nowhere.mesh\r\nContent-Length: 9000000\r\n\r\n");
  upload(10);
  expect(mesh.clients.size).toBe(1);
  upload(60);
  expect(mesh.clients.size).toBe(0);
});

it("heads that need a second frame are no flood", () => {
  const mesh = http2Mesh(() => {});
  const { client, received } = connect(mesh);
  const block = Buffer.from(
    `\x83\x86\x84\x01\x06x.mesh\0\x01a\x7f\x80\x80\x01${"a".repeat(127 + 16_384)}`,
    "latin1",
  );
  for (let stream = 1; stream < 2_400; stream += 2) {
    client.send(FRAME.headers, END_STREAM, stream, block.subarray(0, 16_384));
    client.send(FRAME.continuation, END_HEADERS, stream, block.subarray(16_384));
  }
  mesh.world.run(1);
  expect(received(FRAME.goAway)).toEqual([]);
});

it.each(["Connection", "TE", "Expect"])(
  "a list of options in %s that is costly to parse is refused at once",
  (name) => {
    const mesh = http2Mesh(() => {});
    const socket = mesh.http();
    let received = "";
    socket.onData = (piece) => {
      received += piece;
    };
    socket.write(`GET / HTTP/1.1\r\nHost: x.mesh\r\n${name}: ${"a,".repeat(30_000)}\r\n`);
    mesh.world.run(100);
    expect(received).toMatch(/^HTTP\/1.1 431 /);
  },
);
