/** Clients that speak HTTP/2, frame by frame. */
import { describe, expect, it } from "vitest";
import { ACK, CODE, END_HEADERS, END_STREAM, FRAME, SETTING } from "../../../core/http2/frames.ts";
import { type Frame, Http2Peer, u32 } from "../../../sim/wire/http2-peer.ts";
import type { SimSocket } from "../../../sim/wire/socket.ts";
import { Mesh } from "../proxy-mesh.ts";

const IDLE_MS = 75_000;

/** The head of a POST to HOST, which has up to 126 characters. */
function headTo(host: string): Buffer {
  return Buffer.concat([Buffer.of(0x83, 0x86, 0x84, 0x41, host.length), Buffer.from(host)]);
}

function connect(answer: (socket: SimSocket) => void, windowBytes = 65_535) {
  const mesh = new Mesh(5, { "default/web": "http" }, answer);
  const socket = mesh.http();
  const bodies = new Map<number, string>();
  const frames: Frame[] = [];
  let hasEnd = false;
  const peer = new Http2Peer(socket, false, (frame) => {
    const { type, flags, stream, payload } = frame;
    frames.push(frame);
    if (type === FRAME.ping && (flags & ACK) === 0) peer.send(FRAME.ping, ACK, 0, payload);
    if (type !== FRAME.data) return;
    const end = (flags & END_STREAM) === 0 ? "" : ".";
    bodies.set(stream, `${bodies.get(stream) ?? ""}${payload}${end}`);
    if (payload.length > 0) peer.send(FRAME.window, 0, stream, u32(payload.length));
  });
  socket.onEnd = () => {
    hasEnd = true;
  };
  peer.settings(SETTING.windowBytes, windowBytes);
  /** Time passes, and the listener looks after its connections. */
  const wait = (seconds: number) => {
    for (let second = 0; second < seconds; second += 1) {
      mesh.world.run(1_000);
      for (const client of mesh.clients) client.onSweep(mesh.world.now());
    }
  };
  return { mesh, socket, peer, bodies, frames, wait, hasEnd: () => hasEnd };
}

const serve = (socket: SimSocket) => {
  socket.onData = () => socket.write("HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nfine");
};

it("errors are complete, however small the window is", () => {
  const { peer, bodies, wait } = connect(serve, 1);
  peer.send(FRAME.headers, END_HEADERS | END_STREAM, 1, headTo("nowhere.mesh"));
  wait(1);
  expect(bodies.get(1)).toMatch(/no service .*nowhere.*\.$/s);
});

it("a connection in use is not idle, and one that is idle says goodbye", () => {
  const { peer, bodies, frames, wait, hasEnd } = connect(serve);
  for (let stream = 1; stream < 400; stream += 2) {
    peer.send(FRAME.headers, END_HEADERS | END_STREAM, stream, headTo("web.mesh"));
    wait(1);
    expect(bodies.get(stream)).toBe("fine.");
  }
  expect(hasEnd()).toBe(false);
  wait(IDLE_MS / 1_000 + 2);
  const goodbyes = frames.filter(({ type }) => type === FRAME.goAway);
  expect(goodbyes.map(({ payload }) => payload.readUInt32BE(0))).toEqual([2 ** 31 - 1, 399]);
  expect(hasEnd()).toBe(true);
});

describe("a request that is rejected before its end", () => {
  function rejected() {
    const client = connect((instance) => {
      instance.onData = () =>
        instance.write("HTTP/1.1 413 No\r\nConnection: close\r\nContent-Length: 2\r\n\r\nno");
    });
    const { mesh, peer, bodies, frames } = client;
    peer.send(FRAME.headers, END_HEADERS, 1, headTo("web.mesh"));
    mesh.world.run(100);
    const resets = () =>
      frames
        .filter(({ type }) => type === FRAME.reset)
        .map(({ payload }) => payload.readUInt32BE(0));
    const send = (count: number) => {
      for (let frame = 0; frame < count; frame += 1) {
        peer.send(FRAME.data, 0, 1, Buffer.alloc(16_000));
        mesh.world.run(1);
      }
    };
    expect([bodies.get(1), resets()]).toEqual(["no.", []]);
    return { ...client, resets, send };
  }

  it("may be finished, and leaves nothing open", () => {
    const { peer, resets, send, wait, hasEnd } = rejected();
    send(10);
    peer.send(FRAME.data, END_STREAM, 1);
    wait(IDLE_MS / 1_000 + 5);
    expect([resets(), hasEnd()]).toEqual([[], true]);
  });

  it("is reset without an error if much more follows", () => {
    const { resets, send } = rejected();
    send(20);
    expect(resets()).toEqual([CODE.none]);
  });

  it("is reset without an error if nothing follows", () => {
    const { resets, wait } = rejected();
    wait(3);
    expect(resets()).toEqual([CODE.none]);
  });
});

it("a client that leaves after an early response leaves nothing open", () => {
  const { mesh, socket, peer, bodies, frames, wait } = connect((instance) => {
    instance.onData = () => {
      instance.onData = () => {};
      instance.write("HTTP/1.1 202 Fine\r\nContent-Length: 4\r\n\r\nfine");
      instance.pause();
    };
  });
  peer.send(FRAME.headers, END_HEADERS, 1, headTo("web.mesh"));
  wait(1);
  // As much as the windows allow; the last part waits in the agent of the client.
  for (let sent = 0, room = 65_535; sent < room; ) {
    const length = Math.min(16_000, room - sent);
    peer.send(FRAME.data, 0, 1, Buffer.alloc(length));
    sent += length;
    wait(1);
    const grants = frames.filter(({ type, stream }) => type === FRAME.window && stream === 1);
    room = grants.reduce((sum, { payload }) => sum + payload.readUInt32BE(0), 65_535);
  }
  peer.send(FRAME.data, END_STREAM, 1);
  wait(1);
  expect(bodies.get(1)).toBe("fine.");
  socket.reset();
  wait(1);
  expect([mesh.streams, mesh.active]).toEqual([0, 0]);
});

it("responses continue after a client with large windows has read nothing for a while", () => {
  const length = 300_000;
  const { socket, peer, bodies, wait } = connect((instance) => {
    const head = `HTTP/1.1 200 OK\r\nContent-Length: ${length}\r\n\r\n`;
    instance.onData = () => instance.write(head + "x".repeat(length));
  }, 2 ** 24);
  peer.send(FRAME.window, 0, 0, u32(2 ** 26));
  const streams = [1, 3, 5, 7, 9, 11];
  for (const stream of streams) {
    peer.send(FRAME.headers, END_HEADERS | END_STREAM, stream, headTo("web.mesh"));
  }
  socket.pause();
  wait(1);
  socket.resume();
  wait(10);
  expect(streams.map((stream) => bodies.get(stream)?.length)).toEqual(
    streams.map(() => length + 1),
  );
});

it("a slow connection is shared by all its responses", () => {
  const length = 5_000_000;
  const { mesh, socket, peer, frames } = connect((instance) => {
    instance.onData = () => {
      instance.write(`HTTP/1.1 200 OK\r\nContent-Length: ${length}\r\n\r\n`);
      instance.write(Buffer.alloc(length));
    };
  }, 2 ** 24);
  peer.send(FRAME.window, 0, 0, u32(2 ** 26));
  const streams = [1, 3, 5, 7, 9, 11, 13, 15];
  for (const stream of streams) {
    peer.send(FRAME.headers, END_HEADERS | END_STREAM, stream, headTo("web.mesh"));
  }
  let room = 0;
  const { onData } = socket;
  socket.onData = (piece) => {
    room -= piece.length;
    if (room <= 0) socket.pause();
    onData(piece);
  };
  const bytes = new Map<number, number>();
  for (let turn = 0; turn < 100; turn += 1) {
    room = 50_000;
    socket.resume();
    mesh.world.run(10);
    for (const { type, stream, payload } of frames.splice(0)) {
      if (type === FRAME.data) bytes.set(stream, (bytes.get(stream) ?? 0) + payload.length);
    }
  }
  const shares = streams.map((stream) => bytes.get(stream) ?? 0);
  expect(Math.max(...shares)).toBeLessThan(4 * Math.min(...shares));
});

it("a connection is closed when idle, even if a response came before its request had ended", () => {
  const { peer, bodies, wait, hasEnd } = connect(serve);
  peer.send(FRAME.headers, END_HEADERS, 1, headTo("web.mesh"));
  wait(1);
  expect(bodies.get(1)).toBe("fine.");
  peer.send(FRAME.data, END_STREAM, 1);
  wait(IDLE_MS / 1_000 + 2);
  expect(hasEnd()).toBe(true);
});

it("a gRPC call that fails delivers the messages before its status", () => {
  const message = Buffer.from("\0\0\0\0\x05hello");
  const { peer, bodies, frames, wait, mesh } = connect((socket) => {
    const instance = new Http2Peer(socket, true, ({ type, stream }) => {
      if (type !== FRAME.headers) return;
      instance.send(FRAME.headers, END_HEADERS, stream, Buffer.of(0x88));
      instance.send(FRAME.data, 0, stream, message);
      mesh.world.after(100, () => socket.reset());
    });
    instance.settings();
  }, 0);
  const call = Buffer.concat([headTo("web.mesh"), Buffer.from("\x0f\x10\x10application/grpc")]);
  peer.send(FRAME.headers, END_HEADERS | END_STREAM, 1, call);
  wait(1);
  peer.send(FRAME.window, 0, 1, u32(3));
  wait(1);
  expect(bodies.get(1)).toBe(String(message));
  expect(String(frames.at(-1)?.payload)).toContain("grpc-status\x0214");
});
