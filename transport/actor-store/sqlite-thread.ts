/** The thread of an SQLite store. It waits for the disk while the program's actors go on. */
import { parentPort, workerData } from "node:worker_threads";
import { type Request, SqliteSession } from "./sqlite-session.ts";

const port = parentPort as NonNullable<typeof parentPort>;
const session = new SqliteSession(workerData as string);

port.on("message", (request: Request) => {
  port.postMessage(session.answer(request));
  if (request[0] === "close") port.close();
});
