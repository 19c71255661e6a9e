/** One process of a service: its workers, the queue in front of them, and what is wrong with it. */
import { Mailbox } from "../../core/actors/mailbox.ts";

/** Something that a fault does to an instance. Faults may overlap. */
export interface Trouble {
  readonly verb: "slow" | "fail" | "hang" | "kill";
  readonly by: number;
}

export interface Job {
  start(): void;
  /** The process has been killed. */
  abort(): void;
}

export interface Condition {
  readonly slowness: number;
  /** The share of requests that fail. */
  readonly failing: number;
  readonly isHanging: boolean;
  readonly isDown: boolean;
}

export function conditionOf(troubles: readonly Trouble[]): Condition {
  const amounts = (verb: string) =>
    troubles.filter((each) => each.verb === verb).map(({ by }) => by);
  return {
    slowness: amounts("slow").reduce((product, by) => product * by, 1),
    failing: Math.max(0, ...amounts("fail")),
    isHanging: amounts("hang").length > 0,
    isDown: amounts("kill").length > 0,
  };
}

export class Instance implements Condition {
  slowness = 1;
  failing = 0;
  isHanging = false;
  isDown = false;
  readonly #workers: number;
  readonly #running = new Set<Job>();
  readonly #queue = new Mailbox<Job>();
  #waiting = 0;

  constructor(workers: number) {
    this.#workers = workers;
  }

  /** Requests that it has, running or waiting. */
  get load(): number {
    return this.#running.size + this.#waiting;
  }

  setTroubles(troubles: readonly Trouble[]): void {
    Object.assign(this, conditionOf(troubles));
    if (this.isDown) this.#abortAll();
    else this.#startNext();
  }

  add(job: Job): void {
    this.#queue.push(job);
    this.#waiting += 1;
    this.#startNext();
  }

  finish(job: Job): void {
    this.#running.delete(job);
    this.#startNext();
  }

  /** A process that hangs accepts requests, and gets to them when it runs again. */
  #startNext(): void {
    while (this.#waiting > 0 && !this.isHanging && this.#running.size < this.#workers) {
      const job = this.#queue.shift() as Job;
      this.#waiting -= 1;
      this.#running.add(job);
      job.start();
    }
  }

  #abortAll(): void {
    const jobs = [...this.#running];
    this.#running.clear();
    for (; this.#waiting > 0; this.#waiting -= 1) jobs.push(this.#queue.shift() as Job);
    for (const job of jobs) job.abort();
  }
}
