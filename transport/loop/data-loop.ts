/**
 * Chooses what reads and writes the sockets of applications, instances and links: Node's `net`, or
 * epoll. Connections that are dialled with TLS always use `net`.
 */
import net from "node:net";
import { SCRATCH, writeText } from "../../core/bytes/arena.ts";
import { GrapevineError } from "../../core/errors.ts";
import type { ConnHandler } from "../../core/sockets.ts";
import { Epoll, useEpoll } from "./epoll.ts";
import { acceptConn, dialConn } from "./net-conn.ts";
import { loadNodeLoop } from "./node-loop.ts";
import { loadSystemCalls } from "./system-calls.ts";

export interface DataLoop {
  readonly loop: "net" | "epoll";
  /** Why epoll cannot be used, or "". */
  readonly problem: string;
}

/** One per thread, because it waits in place of the thread's event loop. */
let epoll: Epoll | undefined;

const TEST_MS = 2_000;
const WORD = "grapevine";

/** For the connections that are opened from now on. Rejects if epoll was demanded and does not work. */
export async function openDataLoop(choice: "auto" | "net" | "epoll"): Promise<DataLoop> {
  useEpoll(undefined);
  if (choice === "net") return { loop: "net", problem: "" };
  try {
    epoll ??= new Epoll(loadSystemCalls(), loadNodeLoop);
    useEpoll(epoll);
    await testConnections();
    return { loop: "epoll", problem: "" };
  } catch (cause) {
    useEpoll(undefined);
    epoll?.stop();
    epoll = undefined;
    const message = cause instanceof Error ? cause.message : String(cause);
    const problem = message.split("\n", 1)[0] ?? "";
    if (choice === "auto") return { loop: "net", problem };
    const remedy = "install the package koffi, or set the data loop to auto";
    const what = `the data loop epoll cannot be used: ${problem}; ${remedy}`;
    throw new GrapevineError("config_invalid", what, { cause });
  }
}

/** Sends a word through a connection and back, and lets both sides end. */
async function testConnections(): Promise<void> {
  const server = net.createServer({ allowHalfOpen: true, pauseOnConnect: true });
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const timer = setTimeout(() => reject(new Error("its self-test has timed out")), TEST_MS);
  const isOver = { client: false, server: false };
  const endOf = (side: "client" | "server", end: () => void): ConnHandler => ({
    onConnect: () => {},
    onData: (at, stop) => {
      if (stop - at < WORD.length) return at;
      if (side === "server") accepted?.write(at, stop - at);
      end();
      return stop;
    },
    onEnd: () => {},
    onDrain: () => {},
    onClose: (error) => {
      isOver[side] = true;
      if (error !== undefined) reject(error);
      else if (isOver.client && isOver.server) resolve();
    },
  });
  let accepted: ReturnType<typeof acceptConn> | undefined;
  server.on("connection", (socket) => {
    accepted = acceptConn(
      socket,
      endOf("server", () => accepted?.end()),
    );
  });
  server.on("error", reject);
  let dialled: ReturnType<typeof dialConn> | undefined;
  server.on("listening", () => {
    const { port } = server.address() as net.AddressInfo;
    dialled = dialConn((options) => net.connect({ ...options, port, host: "127.0.0.1" }), {
      ...endOf("client", () => dialled?.end()),
      onConnect: () => dialled?.write(SCRATCH, writeText(WORD, SCRATCH) - SCRATCH),
    });
  });
  try {
    server.listen(0, "127.0.0.1");
    await promise;
  } finally {
    clearTimeout(timer);
    server.close();
    dialled?.reset();
    accepted?.reset();
  }
}
