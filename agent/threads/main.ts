/** Runs in each data thread: opens its ports, and connects it with the main thread. */
import { flushCompileCache } from "node:module";
import { parentPort, workerData } from "node:worker_threads";
import { keyFromRaw } from "../../transport/identity/node-identity.ts";
import { createLinkTransport } from "../../transport/link/link-transport.ts";
import { openDataLoop } from "../../transport/loop/data-loop.ts";
import { DataThread } from "./data-thread.ts";
import { failureOf, type ThreadSetup, type ToData, type ToMain } from "./messages.ts";
import { ThreadClock } from "./thread-clock.ts";
import { ThreadTrust } from "./thread-trust.ts";

const setup = workerData as ThreadSetup;
const post = (message: ToMain): void => parentPort?.postMessage(message);

// As in the main thread, a bug in the handling of one request must not end the others.
const report = (error: unknown): void => {
  const cause = error instanceof Error ? error : new Error(String(error));
  post({ kind: "event", event: { kind: "exception", error: cause } });
};
process.on("uncaughtException", report);
process.on("unhandledRejection", report);

try {
  await start();
} catch (error) {
  post({ kind: "failed", ...failureOf(error) });
}

async function start(): Promise<void> {
  const clock = new ThreadClock(setup.now, setup.monotonicNs);
  const dataLoop = await openDataLoop(setup.dataLoop);
  const trust = new ThreadTrust(setup.trust);
  const links = await createLinkTransport({
    privateKey: keyFromRaw(setup.privateKey),
    certificate: trust.certificate,
    trustDomain: setup.mesh,
    bind: setup.link,
    listening: setup.isShared ? "shared" : "alone",
    check: trust.check,
    report: (event) => post({ kind: "event", event: { kind: "transport", event } }),
  });
  const thread = new DataThread({ setup, clock, trust, links, post });
  for (const listener of setup.listeners) await thread.listen(listener);
  parentPort?.on("message", (message: ToData) => void thread.handle(message));
  post({ kind: "ready", dataLoop });
  thread.reportState();
  // Node writes the cache on exit, which an agent that is killed never reaches.
  flushCompileCache();
}
