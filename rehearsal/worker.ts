/** A thread that makes the runs that it receives, one at a time. */
import { parentPort } from "node:worker_threads";
import { GrapevineError } from "../core/errors.ts";
import { type RunOrder, type RunResult, run } from "./run.ts";

/** A string tells a mistake in the input. */
export type WorkerAnswer = RunResult | string;

function answer(order: RunOrder): WorkerAnswer {
  try {
    return run(order);
  } catch (error) {
    if (error instanceof GrapevineError && error.short === "usage") return error.message;
    throw error;
  }
}

parentPort?.on("message", (order: RunOrder) => parentPort?.postMessage(answer(order)));
