/** Makes batches of runs: in this thread if they are small, and otherwise on all cores. */
import { once } from "node:events";
import { createRequire } from "node:module";
import { Worker } from "node:worker_threads";
import { tuneV8 } from "../agent/v8-flags.ts";
import { threadEnvironment } from "../transport/thread-environment.ts";
import { costOf } from "./cost.ts";
import { inputError } from "./files/mesh-file.ts";
import { type RunOrder, type RunResult, run } from "./run.ts";
import type { WorkerAnswer } from "./worker.ts";

export interface RunnerOptions {
  readonly threads: number;
  /** Before a batch. `seconds` is an estimate. */
  onBatch?(what: string, runs: number, seconds: number): void;
  onProgress?(what: string, done: number, runs: number): void;
}

/** Below this, a thread would take longer to start and to compile the code than it saves. */
const THREADED_SECONDS_MIN = 4;
const CLIENT_REQUESTS_MAX = 10_000_000;
const RUN_SECONDS_MAX = 86_400;
/** Requests outlive a small young generation, and would be copied twice. */
const LIMITS = { maxYoungGenerationSizeMb: 192, maxOldGenerationSizeMb: 8_192 };

function startWorker(): Worker {
  // V8 would take requests for long-lived objects, as it does in an agent, and lose a fifth of its speed.
  tuneV8();
  const script = createRequire(import.meta.url).resolve("#rehearsal-worker");
  return new Worker(script, { resourceLimits: LIMITS, env: threadEnvironment() });
}

export class Runner implements AsyncDisposable {
  readonly #options: RunnerOptions;
  readonly #workers: Worker[] = [];

  constructor(options: RunnerOptions) {
    this.#options = options;
  }

  /** Throws if a run is beyond the limits. */
  secondsFor(orders: readonly RunOrder[]): number {
    const costs = orders.map(costOf);
    for (const { clientRequests, cpuSeconds } of costs) {
      if (clientRequests <= CLIENT_REQUESTS_MAX && cpuSeconds <= RUN_SECONDS_MAX) continue;
      const what = `${Math.round(clientRequests)} requests of clients and ${Math.round(cpuSeconds)} s`;
      const limits = `the limits are ${CLIENT_REQUESTS_MAX} and ${RUN_SECONDS_MAX} s`;
      throw inputError(`a run would take ${what}; ${limits}. Shorten it, or check rate and times`);
    }
    const threads = Math.max(1, Math.min(this.#options.threads, orders.length));
    return costs.reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0) / threads;
  }

  /** The results are in the order of `orders`, and do not depend on the number of threads. */
  async runAll(what: string, orders: readonly RunOrder[]): Promise<RunResult[]> {
    const { threads, onBatch, onProgress } = this.#options;
    const seconds = this.secondsFor(orders);
    const lanes = Math.min(threads, orders.length);
    const isThreaded = seconds * lanes >= THREADED_SECONDS_MIN || this.#workers.length > 0;
    onBatch?.(what, orders.length, seconds);
    const results: RunResult[] = [];
    let [next, done] = [0, 0];
    const work = async (lane: number) => {
      for (let at = next++; at < orders.length; at = next++) {
        const order = orders[at] as RunOrder;
        results[at] = isThreaded ? await this.#onThread(lane, order) : run(order);
        done += 1;
        onProgress?.(what, done, orders.length);
      }
    };
    await Promise.all(Array.from({ length: isThreaded ? lanes : 1 }, (_, lane) => work(lane)));
    return results;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#workers.map((worker) => worker.terminate()));
  }

  async #onThread(lane: number, order: RunOrder): Promise<RunResult> {
    const worker = this.#workers[lane] ?? startWorker();
    this.#workers[lane] = worker;
    worker.postMessage(order);
    const [answer] = (await once(worker, "message")) as [WorkerAnswer];
    if (typeof answer === "string") throw inputError(answer);
    return answer;
  }
}
