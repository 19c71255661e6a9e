/** A store in an SQLite file, which the processes of one machine may share. */
import { createRequire } from "node:module";
import { Worker } from "node:worker_threads";
import { GrapevineError } from "../../core/errors.ts";
import { threadEnvironment } from "../thread-environment.ts";
import type { Driver, NewStore } from "./contract.ts";
import type { Answer, Request } from "./sqlite-session.ts";

type Send = (request: Request) => Promise<Answer>;

/** With `fresh`, creates the store unless it exists. */
export async function openSqlite(path: string, fresh: NewStore | undefined): Promise<Driver> {
  const file = threadFile();
  const send = file === undefined ? await inThisThread(path) : inThread(file, path);
  let isClosed = false;
  const ask = async (request: Request) => {
    if (isClosed)
      throw new GrapevineError("store_unavailable", `${path} has been closed`, {
        retryable: false,
      });
    isClosed = request[0] === "close";
    const answer = await send(request);
    if ("output" in answer) return answer.output;
    throw new GrapevineError(answer.error.short, answer.error.message, answer.error);
  };
  const close = async () => void (await ask(["close", null]).catch(() => undefined));
  try {
    const { id, place } = (await ask(["open", fresh])) as Pick<Driver, "id" | "place">;
    return {
      name: path,
      id,
      place,
      run: (name, input) => ask([name, input]) as never,
      async risks() {
        await ask(["verify", null]);
        return [];
      },
      freeze: async () => void (await ask(["freeze", null])),
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}

function inThread(file: string, path: string): Send {
  const worker = new Worker(file, {
    workerData: path,
    name: "actor store",
    env: threadEnvironment(),
    // Those of `node -e` do not fit a thread.
    execArgv: [],
  });
  const waiting: ((answer: Answer) => void)[] = [];
  let why = "it has ended";
  let failure: Answer | undefined;
  worker.on("message", (answer: Answer) => waiting.shift()?.(answer));
  worker.on("error", (error: Error) => {
    why = error.message;
  });
  worker.on("exit", () => {
    const message = `the thread of ${path} has failed: ${why}; restart the program`;
    failure = {
      error: { short: "store_unavailable", message, saved: "unknown", retryable: false },
    };
    for (const resolve of waiting.splice(0)) resolve(failure);
  });
  return (request) =>
    new Promise((resolve) => {
      if (failure !== undefined) return resolve(failure);
      worker.postMessage(request);
      waiting.push(resolve);
    });
}

/** For programs that bundle Grapevine into one file. Each commit blocks their event loop. */
async function inThisThread(path: string): Promise<Send> {
  const { SqliteSession } = await import("./sqlite-session.ts");
  const session = new SqliteSession(path);
  return (request) =>
    new Promise((resolve) => setImmediate(() => resolve(session.answer(request))));
}

function threadFile(): string | undefined {
  try {
    return createRequire(import.meta.url).resolve("#actor-store-thread");
  } catch {
    return undefined;
  }
}
