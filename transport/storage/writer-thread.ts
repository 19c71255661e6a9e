/**
 * The thread that changes the state database. While a disk is busy, a write can take seconds, and the
 * main thread must answer probes and requests meanwhile.
 */
import { accessSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { parentPort, workerData } from "node:worker_threads";
import { BUSY_TIMEOUT_MS } from "./database.ts";
import { perform, type Task } from "./write-task.ts";

const port = parentPort as NonNullable<typeof parentPort>;
// SQLite would create an empty database in place of a deleted one.
accessSync(workerData as string);
const database = new DatabaseSync(workerData as string, { timeout: BUSY_TIMEOUT_MS });

port.on("message", (task: Task | "close") => {
  if (task !== "close") port.postMessage(perform(database, task));
  else {
    database.close();
    port.close();
  }
});
port.postMessage("ready");
