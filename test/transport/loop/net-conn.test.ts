import { once } from "node:events";
import net from "node:net";
import tls from "node:tls";
import { afterEach, expect, it, vi } from "vitest";
import { buffer, readText, SCRATCH, SCRATCH_BYTES, writeText } from "../../../core/bytes/arena.ts";
import type { Conn, ConnHandler } from "../../../core/sockets.ts";
import { loadKoffi } from "../../../transport/koffi.ts";
import { openDataLoop } from "../../../transport/loop/data-loop.ts";
import { Epoll } from "../../../transport/loop/epoll.ts";
import { acceptConn, dialConn } from "../../../transport/loop/net-conn.ts";
import { createNetDialer } from "../../../transport/loop/net-dialer.ts";
import { flushAtTurnEnd } from "../../../transport/loop/turn-end.ts";
import { EXAMPLE_CERT, EXAMPLE_KEY } from "../../integration/example-certificate.ts";
import { until } from "../../support/polling.ts";
import { portOf } from "../http/rig.ts";

const SENT_BYTES = 2_000_000;
const STEP_BYTES = 20_000;

const MSG_OOB = 1;

/** Discards all input. */
const ignore: ConnHandler = {
  onConnect() {},
  onData: (_at, end) => end,
  onEnd() {},
  onDrain() {},
  onClose() {},
};

/** A connection whose peer reads nothing until it is resumed. */
async function dialPaused() {
  const server = net.createServer({ pauseOnConnect: true });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  let near!: net.Socket;
  const conn = dialConn((own) => {
    near = net.connect({ port: portOf(server), host: "127.0.0.1", ...own });
    return near;
  }, ignore);
  const [[far]] = await Promise.all([once(server, "connection"), once(near, "connect")]);
  return { server, conn, near, far: far as net.Socket };
}

afterEach(async () => {
  await openDataLoop("net");
});

it("a connection that is read in small steps buffers no more than one read", async () => {
  let conn: Conn | undefined;
  let used = 0;
  let most = 0;
  const handler: ConnHandler = {
    onConnect: () => {},
    onData: (at, end) => {
      const step = Math.min(STEP_BYTES, end - at);
      used += step;
      most = Math.max(most, end - at);
      conn?.pause();
      setImmediate(() => conn?.resume());
      return at + step;
    },
    onEnd: () => {},
    onDrain: () => {},
    onClose: () => {},
  };
  const server = net.createServer({ pauseOnConnect: true }, (socket) => {
    conn = acceptConn(socket, handler);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const client = net.connect(portOf(server), "127.0.0.1");
  client.write(Buffer.alloc(SENT_BYTES));
  await until(() => used === SENT_BYTES);
  expect(most).toBeLessThan(130_000);
  client.destroy();
  server.close();
});

it("input through TLS gets no buffers of its own, waits during pauses, and precedes the end", async () => {
  const sent = Buffer.alloc(3 * SENT_BYTES, "abcdefg");
  const received: Buffer[] = [];
  const ended = Promise.withResolvers<void>();
  let conn: Conn | undefined;
  let most = 0;
  let chunks = 0;
  const handler: ConnHandler = {
    ...ignore,
    onData: (at, end) => {
      const next = Math.min(end, at + STEP_BYTES);
      received.push(Buffer.from(buffer.subarray(at, next)));
      most = Math.max(most, end - at);
      conn?.pause();
      setImmediate(() => conn?.resume());
      return next;
    },
    onEnd: () => ended.resolve(),
    onClose: ended.reject,
  };
  const options = { cert: EXAMPLE_CERT, key: EXAMPLE_KEY, allowHalfOpen: true };
  const server = tls.createServer(options, (socket) => {
    conn = acceptConn(socket, handler);
    socket.on("data", () => {
      chunks += 1;
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const client = tls.connect({
    port: portOf(server),
    host: "127.0.0.1",
    rejectUnauthorized: false,
  });
  client.end(sent);
  await ended.promise;
  expect(Buffer.concat(received).equals(sent)).toBe(true);
  expect(most).toBeLessThan(200_000);
  expect(chunks).toBe(0);
  conn?.close();
  client.destroy();
  server.close();
});

it("a connection that is closed before it was accepted sends nothing", async () => {
  const received: string[] = [];
  const server = net.createServer((socket) => {
    socket.on("data", (data) => received.push(String(data)));
    socket.on("error", () => {});
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const port = portOf(server);
  const dial = () =>
    dialConn((options) => net.connect({ port, host: "127.0.0.1", ...options }), ignore);
  const send = (conn: Conn, text: string) =>
    conn.write(SCRATCH, writeText(text, SCRATCH) - SCRATCH);
  const canceled = dial();
  send(canceled, "canceled");
  canceled.close();
  const next = dial();
  send(next, "next");
  await until(() => received.includes("next"));
  expect(received).toEqual(["next"]);
  next.close();
  server.close();
});

it.each(["net", "auto"] as const)(
  "what the peer sends before it closes the connection is read, although more was to be sent (%s)",
  async (loop) => {
    await openDataLoop(loop);
    const server = net.createServer((socket) => {
      socket.on("error", () => {});
      // What it has not read makes the kernel reset the connection.
      socket.once("data", () => socket.write("too large", () => socket.destroy()));
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const upload = () =>
      new Promise<string>((resolve) => {
        let received = "";
        const handler: ConnHandler = {
          onConnect: () => send(),
          onData: (at, end) => {
            received += readText(at, end);
            return end;
          },
          onEnd: () => {},
          onDrain: () => send(),
          onClose: () => resolve(received),
        };
        const { port } = server.address() as net.AddressInfo;
        const open = (options: object) => net.connect({ port, host: "127.0.0.1", ...options });
        const conn = dialConn(open, handler);
        const send = () => {
          if (conn.isClosed) return;
          conn.write(SCRATCH, SCRATCH_BYTES / 4);
          if (conn.queuedBytes === 0) setImmediate(send);
        };
      });
    const answers = await Promise.all(Array.from({ length: 50 }, upload));
    expect(new Set(answers)).toEqual(new Set(["too large"]));
    server.close();
  },
);

it.each([
  ["net", "a reset is not", true],
  ["auto", "a reset is not", true],
  ["net", "an end followed by a reset is", false],
  ["auto", "an end followed by a reset is", false],
] as const)("with %s, %s taken for the end of the input", async (loop, _what, isReset) => {
  await openDataLoop(loop);
  const events: string[] = [];
  const SENT = 30_000;
  let bytes = 0;
  const server = net.createServer({ allowHalfOpen: true }, (socket) => {
    socket.on("error", () => {});
    socket.write(Buffer.alloc(SENT));
    if (!isReset) socket.end();
    setTimeout(() => socket.resetAndDestroy(), 50);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as net.AddressInfo;
  const handler: ConnHandler = {
    onConnect: () => {
      conn.pause();
      const writing = setInterval(() => conn.write(SCRATCH, 1), 5);
      setTimeout(() => clearInterval(writing), 250);
      setTimeout(() => conn.resume(), 300);
    },
    onData: (at, end) => {
      bytes += end - at;
      return end;
    },
    onEnd: () => void events.push("end"),
    onDrain: () => {},
    onClose: (error) => void events.push(`closed ${error?.code}`),
  };
  const open = (options: object) => net.connect({ port, host: "127.0.0.1", ...options });
  const conn = dialConn(open, handler);
  await until(() => events.some((event) => event.startsWith("closed")));
  expect(events).toEqual(isReset ? ["closed ECONNRESET"] : ["end", "closed EPIPE"]);
  expect(bytes).toBe(SENT);
  server.close();
});

it.each(["net", "auto"] as const)(
  "a peer that is gone is noticed by the next write (%s)",
  async (loop) => {
    await openDataLoop(loop);
    const server = net.createServer((socket) => {
      socket.on("error", () => {});
      socket.destroy();
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    let isClosed = false;
    const handler: ConnHandler = {
      onConnect: () => {},
      onData: (_at, end) => end,
      onEnd: () => {
        const writing = setInterval(() => {
          if (isClosed) clearInterval(writing);
          else conn.write(SCRATCH, 1);
        }, 20);
      },
      onDrain: () => {},
      onClose: () => {
        isClosed = true;
      },
    };
    const port = portOf(server);
    const conn = dialConn(
      (options) => net.connect({ port, host: "127.0.0.1", ...options }),
      handler,
    );
    await until(() => isClosed);
    server.close();
  },
);

it("a connection to an instance reports a part of a window that waits", async () => {
  const server = net.createServer({ pauseOnConnect: true });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  // Nothing leaves before the connection is open.
  const conn = createNetDialer().dial({ host: "127.0.0.1", port: portOf(server) }, ignore);
  conn.write(SCRATCH, STEP_BYTES);
  expect(conn.queuedBytes).toBe(STEP_BYTES);
  conn.reset();
  server.close();
});

it("nothing is queued once a peer has read everything up to the end", async () => {
  let bytes = 0;
  const server = net.createServer({ pauseOnConnect: true }, (socket) => {
    socket.on("data", (data) => {
      bytes += data.length;
    });
    setTimeout(() => socket.resume(), 50);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const port = portOf(server);
  const conn = dialConn((own) => net.connect({ port, host: "127.0.0.1", ...own }), ignore);
  const times = 40;
  for (let time = 0; time < times; time += 1) conn.write(SCRATCH, SCRATCH_BYTES / 4);
  conn.end();
  expect(conn.queuedBytes).toBeGreaterThan(0);
  await until(() => bytes === (times * SCRATCH_BYTES) / 4 && conn.queuedBytes === 0);
  conn.reset();
  server.close();
});

it.runIf(process.platform === "linux")("urgent data does not hold up what follows it", async () => {
  await openDataLoop("epoll");
  let received = "";
  const server = net.createServer({ pauseOnConnect: true }, (socket) => {
    acceptConn(socket, {
      onConnect: () => {},
      onData: (at, end) => {
        received += readText(at, end);
        return end;
      },
      onEnd: () => {},
      onDrain: () => {},
      onClose: () => {},
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const client = net.connect(portOf(server), "127.0.0.1");
  await new Promise((resolve) => client.once("connect", resolve));
  const { koffi, find } = loadKoffi();
  const send = find("send", "int", "int", "uint64_t", "int", "int");
  const { fd } = (client as unknown as { readonly _handle: { readonly fd: number } })._handle;
  const put = (text: string, flags: number) => {
    const length = writeText(text, SCRATCH) - SCRATCH;
    send(fd, Number(koffi.address(buffer)) + SCRATCH, length, flags);
  };
  put("before", 0);
  put("!", MSG_OOB);
  put("after", 0);
  await until(() => received === "beforeafter");
  client.destroy();
  server.close();
});

it.each([
  ["close", false],
  ["close", true],
  ["reset", true],
] as const)("output that %s discards never looks complete (ended: %s)", async (how, isEnded) => {
  const { server, conn, near, far } = await dialPaused();
  while (conn.queuedBytes === 0) conn.write(SCRATCH, SCRATCH_BYTES);
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  if (isEnded) conn.end();
  conn[how]();
  vi.runAllTimers();
  vi.useRealTimers();
  await once(near, "close");
  // Node's reads may mistake a reset for the end; its writes do not.
  far.on("error", () => {});
  const error = await new Promise((resolve) => far.write("?", resolve));
  expect(error).toMatchObject({ code: "ECONNRESET" });
  server.close();
});

it.each([
  ["net", 0],
  ["auto", 0],
  ["net", 16],
  ["auto", 16],
] as const)(
  "tiny writes are merged, and keep their order (%s, behind %i MiB)",
  async (loop, longWrites) => {
    await openDataLoop(loop);
    const { server, conn, near, far } = await dialPaused();
    const spies = [vi.spyOn(near, "write"), vi.spyOn(Epoll.prototype, "write")];
    for (let at = 0; at < longWrites; at += 1) conn.write(SCRATCH, SCRATCH_BYTES);
    let expected = "";
    for (let at = 0; at < 2_000; at += 1) {
      conn.write(SCRATCH, writeText(`${at} `, SCRATCH) - SCRATCH);
      expected += `${at} `;
      // Behind a queue, writes of different turns are merged as well.
      if (longWrites > 0) await new Promise<void>(flushAtTurnEnd);
    }
    const chunks: Buffer[] = [];
    far.on("data", (chunk: Buffer) => chunks.push(chunk)).resume();
    const first = longWrites * SCRATCH_BYTES;
    await until(() => far.bytesRead === first + expected.length && conn.queuedBytes === 0, 5_000);
    expect(Buffer.concat(chunks).toString("latin1", first)).toBe(expected);
    expect(spies.reduce((sum, { mock }) => sum + mock.calls.length, 0)).toBeLessThan(50);
    vi.restoreAllMocks();
    conn.close();
    server.close();
  },
);

it("after the end, even a few bytes that the kernel has not accepted count as queued", async () => {
  const { server, conn, near, far } = await dialPaused();
  while (near.writableLength === 0) conn.write(SCRATCH, 5_000);
  conn.end();
  expect(conn.queuedBytes).toBeGreaterThan(0);
  far.resume();
  await until(() => conn.queuedBytes === 0);
  conn.close();
  server.close();
});
