import { describe, expect, it } from "vitest";
import type { SimSocket } from "../../../sim/wire/socket.ts";
import { bodyOf } from "../http-messages.ts";
import { Mesh } from "../proxy-mesh.ts";

const DB = "default/db";

/** One side of a tunnel: sends its bytes, ends its direction, and records what it receives. */
function talk(socket: SimSocket, bytes: Buffer, isFirst: boolean) {
  const heard = { bytes: 0, hasEnd: false, isReset: false };
  const say = () => {
    socket.write(bytes);
    socket.end();
  };
  socket.onData = (piece) => {
    heard.bytes += piece.length;
  };
  socket.onEnd = () => {
    heard.hasEnd = true;
    if (!isFirst) say();
  };
  socket.onReset = () => {
    heard.isReset = true;
  };
  if (isFirst) say();
  return heard;
}

describe("connections to a TCP service", () => {
  it.each([
    ["the client", true],
    ["the service", false],
  ])("carry everything both ways, if %s half-closes first", (_name, isClientFirst) => {
    const served: ReturnType<typeof talk>[] = [];
    const sizes = [0, 1, 70_000, 300_000];
    const mesh = new Mesh(3, { [DB]: "tcp" }, (socket) => {
      served.push(talk(socket, bodyOf(5_000, 1), !isClientFirst));
    });
    for (let round = 0; round < 40; round += 1) {
      const size = sizes[round % sizes.length] ?? 0;
      const heard = talk(mesh.tcp(DB), bodyOf(size, 0), isClientFirst);
      mesh.world.run(200);
      expect(heard).toEqual({ bytes: 5_000, hasEnd: true, isReset: false });
      expect(served.at(-1)).toEqual({ bytes: size, hasEnd: true, isReset: false });
    }
    mesh.world.run(10_000);
    expect([mesh.streams, mesh.active, mesh.clients.size, mesh.requests.inFlight]).toEqual([
      0, 0, 0, 0,
    ]);
    expect(mesh.records.filter(({ outcome }) => outcome !== "answered")).toEqual([]);
  });

  it("deliver everything to a client that reads nothing for minutes", () => {
    const length = 200_000;
    const mesh = new Mesh(3, { [DB]: "tcp" }, (socket) => talk(socket, bodyOf(length, 1), true));
    const client = mesh.tcp(DB);
    const heard = talk(client, Buffer.alloc(0), false);
    client.pause();
    for (let second = 0; second < 300; second += 1) {
      mesh.world.run(1_000);
      for (const each of mesh.clients) each.onSweep(mesh.world.now());
    }
    client.resume();
    mesh.world.run(100);
    expect(heard).toEqual({ bytes: length, hasEnd: true, isReset: false });
  });

  it("are reset on one side when the other breaks", () => {
    const services: SimSocket[] = [];
    const mesh = new Mesh(4, { [DB]: "tcp" }, (socket) => services.push(socket));
    for (const isClient of [true, false]) {
      const client = mesh.tcp(DB);
      let resets = 0;
      client.write("hello");
      mesh.world.run(50);
      const service = services.at(-1) as SimSocket;
      const [breaking, other] = isClient ? [client, service] : [service, client];
      other.onReset = () => {
        resets += 1;
      };
      breaking.reset();
      mesh.world.run(50);
      expect(resets).toBe(1);
    }
    expect([mesh.streams, mesh.active, mesh.clients.size]).toEqual([0, 0, 0]);
  });

  it("count as answered if the service resets one that its client has ended", () => {
    const mesh = new Mesh(6, { [DB]: "tcp" }, (socket) => {
      socket.onEnd = () => socket.reset();
    });
    const client = mesh.tcp(DB);
    let resets = 0;
    client.onReset = () => {
      resets += 1;
    };
    client.write("goodbye");
    client.end();
    mesh.world.run(50);
    expect(resets).toBe(1);
    expect(mesh.records.map(({ outcome, error }) => ({ outcome, error }))).toEqual([
      { outcome: "answered", error: null },
    ]);
  });

  it("deliver the greeting of a server that sends first", () => {
    const mesh = new Mesh(5, { [DB]: "tcp" }, (socket) => socket.write(bodyOf(300_000, 0)));
    const client = mesh.tcp(DB);
    let bytes = 0;
    client.onData = (piece) => {
      bytes += piece.length;
    };
    mesh.world.run(500);
    expect(bytes).toBe(300_000);
  });
});

describe("WebSockets", () => {
  const REQUEST =
    "GET /chat HTTP/1.1\r\nHost: web.mesh\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n";
  const SWITCH =
    "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n";

  it.each([
    ["the client", true],
    ["the service", false],
  ])("leave nothing open if %s closes first", (_name, isClientFirst) => {
    const mesh = new Mesh(7, { "default/web": "http" }, (socket) => {
      socket.onData = () => {
        socket.onData = () => {};
        socket.write(Buffer.from(`${SWITCH}welcome`));
        if (!isClientFirst) socket.end();
      };
      socket.onEnd = () => socket.end();
    });
    for (let round = 0; round < 40; round += 1) {
      const client = mesh.http();
      let text = "";
      client.onData = (piece) => {
        text += Buffer.from(piece).toString();
      };
      client.onEnd = () => client.end();
      client.write(Buffer.from(REQUEST));
      mesh.world.run(100);
      expect(text).toMatch(/^HTTP\/1\.1 101 [\s\S]*welcome$/);
      if (isClientFirst) client.end();
      mesh.world.run(100);
    }
    expect(mesh.records.map(({ outcome }) => outcome)).toEqual(Array(40).fill("answered"));
    expect([mesh.streams, mesh.active, mesh.clients.size]).toEqual([0, 0, 0]);
  });
});
