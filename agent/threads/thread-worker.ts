/** One data thread as the main thread sees it. */
import { createRequire } from "node:module";
import { Worker } from "node:worker_threads";
import { GrapevineError, isLocalErrorCode } from "../../core/errors.ts";
import { threadEnvironment } from "../../transport/thread-environment.ts";
import type { Failure, Step, ThreadSetup, ThreadState, ToData, ToMain } from "./messages.ts";

type Ready = Extract<ToMain, { kind: "ready" }>;

export interface ThreadListener {
  onMessage(message: ToMain): void;
  /** Called once if the thread ends by itself after it was ready. */
  onEnded(error: Error | undefined): void;
}

export class ThreadWorker {
  readonly thread: number;
  /** Resolves once it listens; rejects if it cannot. */
  readonly ready: Promise<Ready>;
  /** The last one that it has reported. */
  state: ThreadState | undefined;
  readonly #worker: Worker;
  readonly #pending = new Map<number, (failure?: Error) => void>();
  #lastId = 0;
  #isReady = false;
  #isOver = false;

  constructor(setup: ThreadSetup, listener: ThreadListener) {
    this.thread = setup.thread;
    const file = createRequire(import.meta.url).resolve("#data-thread");
    this.#worker = new Worker(file, {
      workerData: setup,
      name: `data ${setup.thread}`,
      env: threadEnvironment(),
    });
    const { promise, resolve, reject } = Promise.withResolvers<Ready>();
    this.ready = promise;
    let failure: Error | undefined;
    this.#worker.on("error", (error) => {
      failure = error;
    });
    this.#worker.on("exit", () => {
      reject(failure ?? new Error("a data thread has ended"));
      for (const settle of this.#pending.values()) settle();
      this.#pending.clear();
      if (this.#isReady && !this.#isOver) listener.onEnded(failure);
      this.#isOver = true;
    });
    this.#worker.on("message", (message: ToMain) => {
      if (message.kind === "ready") {
        this.#isReady = true;
        resolve(message);
      } else if (message.kind === "failed") reject(errorOf(message));
      else if (message.kind === "done") this.#settle(message);
      else {
        if (message.kind === "state") this.state = message.state;
        listener.onMessage(message);
      }
    });
  }

  tell(message: ToData): void {
    this.#worker.postMessage(message);
  }

  /** Resolves once the thread has done it or has ended, with the error if the step failed. */
  ask(step: Step): Promise<Error | undefined> {
    if (this.#isOver) return Promise.resolve(undefined);
    this.#lastId += 1;
    const id = this.#lastId;
    return new Promise((resolve) => {
      this.#pending.set(id, resolve);
      this.tell({ ...step, id });
    });
  }

  async terminate(): Promise<void> {
    this.#isOver = true;
    await this.#worker.terminate();
  }

  #settle({ id, failure }: Extract<ToMain, { kind: "done" }>): void {
    this.#pending.get(id)?.(failure && errorOf(failure));
    this.#pending.delete(id);
  }
}

function errorOf({ code, message }: Failure): Error {
  if (isLocalErrorCode(code)) return new GrapevineError(code, message);
  return Object.assign(new Error(message), { code });
}
