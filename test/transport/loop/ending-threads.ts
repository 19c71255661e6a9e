/**
 * Starts threads that serve connections through epoll, and ends each while its clients are busy:
 * every other one by exhausting its memory. Prints how many answers the clients received, and how
 * many descriptors are left over.
 */
import { once } from "node:events";
import { readdirSync, readlinkSync } from "node:fs";
import net from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { isMainThread, parentPort, Worker } from "node:worker_threads";
import type { Conn } from "../../../core/sockets.ts";
import { Acceptor, SERVER_OPTIONS } from "../../../transport/loop/acceptor.ts";
import type { AcceptedSocket } from "../../../transport/loop/bare-socket.ts";
import { openDataLoop } from "../../../transport/loop/data-loop.ts";
import { acceptConn } from "../../../transport/loop/net-conn.ts";

const THREADS = 6;
const CLIENTS = 4;
const BUSY_MS = 50;
const SMALL_HEAP = { maxOldGenerationSizeMb: 30, maxYoungGenerationSizeMb: 4 };

if (isMainThread) {
  let answers = 0;
  const before = countDescriptors();
  for (let thread = 0; thread < THREADS; thread += 1) answers += await endThread(thread % 2 === 0);
  const leaked = countDescriptors() - before;
  process.stdout.write(JSON.stringify({ answers, leaked }));
} else await serve();

function countDescriptors(): number {
  const links = readdirSync("/proc/self/fd").map((fd) => {
    try {
      return readlinkSync(`/proc/self/fd/${fd}`);
    } catch {
      return "";
    }
  });
  return links.filter((link) => /eventpoll|socket/.test(link)).length;
}

async function endThread(isExhausted: boolean): Promise<number> {
  const worker = new Worker(fileURLToPath(import.meta.url), { resourceLimits: SMALL_HEAP });
  worker.on("error", () => {});
  const [port] = (await once(worker, "message")) as [number];
  let answers = 0;
  const connect = () => {
    const client = net.connect(port, "127.0.0.1").on("error", () => {});
    client.on("data", () => {
      answers += 1;
      client.write("again");
    });
    client.write("first");
    return client;
  };
  // Node accepts only the first.
  const first = connect();
  await once(first, "data");
  const clients = [first, ...Array.from({ length: CLIENTS - 1 }, connect)];
  await pause(BUSY_MS);
  // The function `once` would reject with the thread's error.
  const exit = new Promise((resolve) => worker.once("exit", resolve));
  if (isExhausted) worker.postMessage("exhaust");
  else void worker.terminate();
  await exit;
  for (const client of clients) client.destroy();
  return answers;
}

async function serve(): Promise<void> {
  await openDataLoop("epoll");
  const echo = (socket: AcceptedSocket) => {
    const conn: Conn = acceptConn(socket, {
      onConnect: () => {},
      onData: (at, stop) => {
        conn.write(at, stop - at);
        return stop;
      },
      onEnd: () => {},
      onDrain: () => {},
      onClose: () => {},
    });
  };
  const server = net.createServer(SERVER_OPTIONS, echo);
  new Acceptor(server, false, echo);
  server.listen(0, "127.0.0.1", () => {
    parentPort?.postMessage((server.address() as net.AddressInfo).port);
  });
  parentPort?.on("message", () => {
    const heap: unknown[] = [];
    for (;;) heap.push(Array.from({ length: 1_000 }, () => ({})));
  });
}
