import { once } from "node:events";
import net from "node:net";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { memory, readText, SCRATCH, SCRATCH_BYTES, writeText } from "../../../core/bytes/arena.ts";
import type { Conn, ConnHandler } from "../../../core/sockets.ts";
import { loadKoffi } from "../../../transport/koffi.ts";
import { Acceptor, SERVER_OPTIONS } from "../../../transport/loop/acceptor.ts";
import { type AcceptedSocket, BareSocket } from "../../../transport/loop/bare-socket.ts";
import { openDataLoop } from "../../../transport/loop/data-loop.ts";
import { Epoll } from "../../../transport/loop/epoll.ts";
import { acceptConn } from "../../../transport/loop/net-conn.ts";
import { until } from "../../support/polling.ts";
import { portOf, RawClient, Rig } from "../http/rig.ts";

const isLinux = process.platform === "linux";
const hasIpv6 = await new Promise<boolean>((resolve) => {
  const server = net.createServer().on("error", () => resolve(false));
  server.listen(0, "::1", () => server.close(() => resolve(true)));
});
const closing: (() => unknown)[] = [];

beforeEach(() => openDataLoop("auto"));
afterEach(async () => {
  vi.restoreAllMocks();
  for (const close of closing.splice(0)) await close();
  await openDataLoop("net");
});

/** A server whose next connections are accepted without Node. */
async function listen(host = "127.0.0.1", firstAt = host) {
  const accepted: AcceptedSocket[] = [];
  const server = net.createServer(SERVER_OPTIONS, (socket) => accepted.push(socket));
  const acceptor = new Acceptor(server, false, (socket) => accepted.push(socket));
  await once(server.listen(0, host), "listening");
  const port = portOf(server);
  const next = async () => {
    await until(() => accepted.length > 0);
    return accepted.shift() as AcceptedSocket;
  };
  const first = net.connect(port, firstAt);
  ((await next()) as net.Socket).destroy();
  first.destroy();
  closing.push(() => {
    acceptor.stop();
    server.close();
  });
  return { port, acceptor, next };
}

/** A bare connection whose events are recorded. */
async function open() {
  const { port, next } = await listen();
  const client = new RawClient(port);
  const socket = await next();
  expect(socket).toBeInstanceOf(BareSocket);
  const events: string[] = [];
  const handler: ConnHandler = {
    onConnect: () => {},
    onData: (at, end) => {
      events.push(readText(at, end));
      return end;
    },
    onEnd: () => void events.push("end"),
    onDrain: () => {},
    onClose: (error) => void events.push(`closed ${error?.code}`),
  };
  const conn = acceptConn(socket, handler);
  closing.push(() => {
    conn.reset();
    client.socket.destroy();
  });
  const whenSeen = (event: string) => until(() => events.includes(event));
  return { client, conn, events, whenSeen };
}

function send(conn: Conn, text: string): void {
  conn.write(SCRATCH, writeText(text, SCRATCH) - SCRATCH);
}

function readOptions(descriptor: number): number[] {
  const { koffi, find } = loadKoffi();
  const get = find("getsockopt", "int", "int", "int", "int", "uint64_t", "uint64_t");
  const words = new Int32Array(new ArrayBuffer(8)).fill(4);
  const at = Number(koffi.address(words));
  const [socket, tcp] = [1, 6];
  const [keepAlive, noDelay, keepIdle] = [
    [socket, 9],
    [tcp, 1],
    [tcp, 4],
  ] as const;
  return [keepAlive, noDelay, keepIdle].map(([level, name]) => {
    get(descriptor, level, name, at, at + 4);
    return words[0] as number;
  });
}

describe.runIf(isLinux)("a connection that is accepted without Node", () => {
  it.for([
    ["127.0.0.1", "127.0.0.1"],
    ["0.0.0.0", "127.0.0.2"],
    ["::", "127.0.0.2"],
    ["::", "::1"],
    ["::1", "::1"],
  ] as const)("knows its ends and has its options (on %s, to %s)", async ([host, to], { skip }) => {
    skip(host.includes(":") && !hasIpv6);
    const { port, next } = await listen(host, to);
    const client = net.connect(port, to);
    await once(client, "connect");
    const socket = (await next()) as BareSocket;
    expect([socket.remoteAddress, socket.remotePort]).toEqual([
      client.localAddress,
      client.localPort,
    ]);
    expect([socket.localAddress, socket.localPort]).toEqual([to, port]);
    expect(readOptions(socket.descriptor)).toEqual([1, 1, 30]);
    socket.close();
    client.destroy();
  });

  it("can answer after the client's end", async () => {
    const { client, conn, events, whenSeen } = await open();
    client.socket.end("question");
    await whenSeen("end");
    send(conn, "answer");
    conn.end();
    expect(events).toEqual(["question", "end"]);
    expect(await client.untilEnd()).toBe("answer");
    await whenSeen("closed undefined");
  });

  it("can read after its own end", async () => {
    const { client, conn, events, whenSeen } = await open();
    conn.expectEnd?.();
    send(conn, "answer");
    conn.end();
    expect(await client.untilEnd()).toBe("answer");
    client.socket.end("more");
    await whenSeen("closed undefined");
    expect(events).toEqual(["more", "end", "closed undefined"]);
  });

  it("delivers input and end only after a pause", async () => {
    const { client, conn, events, whenSeen } = await open();
    conn.pause();
    await once(client.socket.end("question"), "finish");
    send(conn, "wait");
    await client.untilText("wait");
    expect(events).toEqual([]);
    conn.resume();
    await whenSeen("end");
    expect(events).toEqual(["question", "end"]);
  });

  it("sends what the kernel does not accept at once, and then its end", async () => {
    const { client, conn, whenSeen } = await open();
    let writes = 0;
    for (; conn.queuedBytes === 0; writes += 1) {
      memory.fill(65 + (writes % 26), SCRATCH, SCRATCH + SCRATCH_BYTES);
      conn.write(SCRATCH, SCRATCH_BYTES);
    }
    conn.end();
    const letter = (at: number) => String.fromCharCode(65 + (at % 26)).repeat(SCRATCH_BYTES);
    const expected = Array.from({ length: writes }, (_, at) => letter(at)).join("");
    expect((await client.untilEnd()) === expected).toBe(true);
    client.socket.end("thanks");
    await whenSeen("thanks");
    await whenSeen("closed undefined");
  });

  it("does not take a reset for the end", async () => {
    const { client, events, whenSeen } = await open();
    client.socket.resetAndDestroy();
    await whenSeen("closed ECONNRESET");
    expect(events).toEqual(["closed ECONNRESET"]);
  });

  it("can be reset", async () => {
    const { client, conn, events } = await open();
    conn.reset();
    await client.untilEnd();
    expect(client.error?.code).toBe("ECONNRESET");
    expect(events).toEqual([]);
  });
});

it.runIf(isLinux)("Node accepts again once the acceptor has stopped", async () => {
  const { port, acceptor, next } = await listen();
  acceptor.stop();
  for (let count = 0; count < 2; count += 1) {
    const client = net.connect(port, "127.0.0.1");
    const socket = await next();
    expect(socket).toBeInstanceOf(net.Socket);
    (socket as net.Socket).destroy();
    client.destroy();
  }
});

it.runIf(isLinux).each([
  ["the listener", "Connection: close\r\n"],
  ["the client", ""],
])("a connection for one request needs nothing of Node if %s ends it", async (_who, field) => {
  const rig = new Rig();
  closing.push(() => rig.close());
  await rig.serve("web", (_request, response) => response.end("ok"));
  const listener = await rig.listen();
  const ask = async () => {
    const client = new RawClient(listener.port);
    await client.send(`GET / HTTP/1.1\r\nHost: web.mesh\r\n${field}\r\n`).untilText("\r\n\r\nok");
    client.socket.end();
    await client.until(({ isClosed }) => isClosed);
    await until(() => listener.connections() === 0);
  };
  await ask();
  const requests = 20;
  const spies = {
    nodeSockets: vi.spyOn(Epoll.prototype, "takeOver"),
    conversions: vi.spyOn(BareSocket.prototype, "toSocket"),
    timers: vi.spyOn(globalThis, "setInterval"),
    writes: vi.spyOn(Epoll.prototype, "write"),
    closes: vi.spyOn(BareSocket.prototype, "close"),
  };
  for (let count = 0; count < requests; count += 1) await ask();
  expect(spies.closes).toHaveBeenCalledTimes(requests);
  // Only a last response waits for the end, with which it shares a packet.
  const waiting = spies.writes.mock.calls.filter(([, , , isMoreDue]) => isMoreDue === true);
  expect(waiting).toHaveLength(field === "" ? 0 : requests);
  expect(spies.conversions).not.toHaveBeenCalled();
  // On a slow machine, the connection to the instance and the listener's timer may be renewed.
  expect(spies.nodeSockets.mock.calls.length).toBeLessThan(requests / 2);
  expect(spies.timers.mock.calls.length).toBeLessThan(requests / 2);
});
