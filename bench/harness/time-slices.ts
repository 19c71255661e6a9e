/**
 * Lets processes run in turns that are far shorter than the changes in a shared machine's speed. Each then sees the
 * same machine, which measurements in a row of a second each do not.
 */
import type { ChildProcess } from "node:child_process";

export const SLICE_MS = 50;

export class TimeSlices implements Disposable {
  /** The first is running, and the others are stopped. */
  #queue: ChildProcess[] = [];
  readonly #timer = setInterval(() => this.#next(), SLICE_MS);

  add(child: ChildProcess): void {
    if (this.#queue.length > 0) child.kill("SIGSTOP");
    this.#queue.push(child);
    child.once("exit", () => {
      this.#queue = this.#queue.filter((other) => other !== child);
      this.#queue[0]?.kill("SIGCONT");
    });
  }

  /** A stopped process would not even end. */
  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    for (const child of this.#queue) child.kill("SIGCONT");
  }

  #next(): void {
    const [running, next, ...others] = this.#queue;
    if (running === undefined || next === undefined) return;
    running.kill("SIGSTOP");
    next.kill("SIGCONT");
    this.#queue = [next, ...others, running];
  }
}
