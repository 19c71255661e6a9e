/** The thread that changes the state database, as the main thread sees it. It takes 10 MB, and so ends when idle. */
import { createRequire } from "node:module";
import type { DatabaseSync } from "node:sqlite";
import { Worker } from "node:worker_threads";
import { orUndefined } from "../../core/errors.ts";
import { threadEnvironment } from "../thread-environment.ts";
import { type Change, change } from "./database.ts";
import { type Answer, perform, type Task } from "./write-task.ts";

const IDLE_MS = 10_000;

interface Waiting {
  readonly task: Task;
  readonly since: number;
  readonly resolve: (rows: number) => void;
  readonly reject: (error: Error) => void;
}

export class Writer {
  readonly #path: string;
  readonly #database: DatabaseSync;
  /** Undefined in programs that bundle Grapevine into a file: there, this thread writes. */
  readonly #file = orUndefined(() => createRequire(import.meta.url).resolve("#storage-thread"));
  /** In the order in which they are executed. */
  readonly #waiting = new Map<number, Waiting>();
  #worker: Worker | undefined;
  #idleTimer: NodeJS.Timeout | undefined;
  /** Resolves once the last thread that was told to end has closed the database. */
  #ended: Promise<unknown> | undefined;
  #lastId = 0;
  #isClosed = false;

  constructor(path: string, database: DatabaseSync) {
    this.#path = path;
    this.#database = database;
  }

  /** How long the oldest change has been waiting for the disk. */
  get delayMs(): number {
    const [oldest] = this.#waiting.values();
    return oldest === undefined ? 0 : performance.now() - oldest.since;
  }

  /**
   * Executes all changes or none, after those of earlier calls. Resolves with the number of changed
   * rows; if `isDurable`, once they are on disk.
   */
  async write(changes: readonly Change[], isDurable: boolean): Promise<number> {
    // Another agent may have the directory by now.
    if (this.#isClosed) throw new Error("the agent has stopped");
    if (this.#file === undefined) return change(this.#database, changes, isDurable);
    clearTimeout(this.#idleTimer);
    try {
      this.#worker ??= this.#start(this.#file);
    } catch {
      return change(this.#database, changes, isDurable);
    }
    this.#worker.ref();
    this.#lastId += 1;
    const id = this.#lastId;
    const task: Task = { id, changes, isDurable };
    return await new Promise((resolve, reject) => {
      this.#waiting.set(id, { task, since: performance.now(), resolve, reject });
      this.#worker?.postMessage(task);
    });
  }

  /** Resolves once everything is written. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#idleTimer);
    this.#end();
    await this.#ended;
  }

  #end(): void {
    const worker = this.#worker;
    if (worker === undefined) return;
    worker.ref();
    this.#ended = new Promise((resolve) => worker.once("exit", resolve));
    worker.postMessage("close");
    if (this.#waiting.size === 0) this.#worker = undefined;
  }

  #start(file: string): Worker {
    const worker = new Worker(file, {
      workerData: this.#path,
      name: "storage",
      env: threadEnvironment(),
      // Those of `node -e` do not fit a thread.
      execArgv: [],
    });
    let cause: unknown;
    let isReady = false;
    worker.on("message", (answer: Answer | "ready") => {
      if (answer === "ready") isReady = true;
      else this.#onAnswer(answer);
    });
    worker.on("error", (error) => {
      cause = error;
    });
    worker.on("exit", () => {
      if (this.#worker !== worker) return;
      this.#worker = undefined;
      // For lack of file descriptors, for example. Blocking this thread is better than failing.
      if (!isReady)
        for (const { task } of this.#waiting.values())
          this.#onAnswer(perform(this.#database, task));
      const message = cause instanceof Error ? cause.message : "its thread has ended";
      for (const { reject } of this.#waiting.values()) reject(new Error(message, { cause }));
      this.#waiting.clear();
    });
    return worker;
  }

  #onAnswer(answer: Answer): void {
    const waiting = this.#waiting.get(answer.id);
    this.#waiting.delete(answer.id);
    if (this.#waiting.size === 0 && !this.#isClosed) {
      // An idle thread does not keep the process running.
      this.#worker?.unref();
      this.#idleTimer = setTimeout(() => this.#end(), IDLE_MS).unref();
    }
    if ("rows" in answer) waiting?.resolve(answer.rows);
    else waiting?.reject(new Error(answer.failure));
  }
}
