/** Ends threads whose TLS clients are busy, some of them with handshakes. Prints what has served TLS in each. */
import { once } from "node:events";
import { connect } from "node:tls";
import { fileURLToPath } from "node:url";
import { isMainThread, parentPort, Worker } from "node:worker_threads";
import { openDataLoop } from "../../../transport/loop/data-loop.ts";
import { tlsLoop } from "../../../transport/tls/openssl.ts";
import { serveEcho } from "./echo-server.ts";

const THREADS = 4;
const CLIENTS = 8;
const ANSWERS_PER_THREAD = 100;

if (isMainThread) {
  const loops = await Promise.all(Array.from({ length: THREADS }, endThread));
  process.stdout.write(JSON.stringify(loops));
} else {
  await openDataLoop("epoll");
  parentPort?.postMessage({ port: (await serveEcho()).port, loop: tlsLoop().loop });
}

/** Returns what has served TLS in it. */
async function endThread(): Promise<string> {
  const worker = new Worker(fileURLToPath(import.meta.url));
  const [{ port, loop }] = (await once(worker, "message")) as [{ port: number; loop: string }];
  let answers = 0;
  const ask = (isKept: boolean) => {
    const options = { host: "127.0.0.1", port, rejectUnauthorized: false, ALPNProtocols: ["echo"] };
    const client = connect(options).on("error", () => {});
    client.write("first");
    client.on("data", () => {
      answers += 1;
      if (answers === ANSWERS_PER_THREAD) void worker.terminate();
      if (isKept) client.write("again");
      else client.end(() => ask(false));
    });
  };
  for (let client = 0; client < CLIENTS; client += 1) ask(client % 4 === 0);
  await once(worker, "exit");
  return loop;
}
