/**
 * Lets all actors of a process share round trips to the store. What has gathered is sent as soon as
 * a lane is free; there is no timer, so a lone request never waits. A request never joins one that
 * is under way, whose answer could be older than the question.
 */
import { GrapevineError } from "../../errors.ts";
import {
  type ActorStore,
  type Commit,
  type Done,
  type Input,
  nameOf,
  type Output,
} from "./contract.ts";

/** The operations that take and return lists. */
export type Batched =
  | "load"
  | "tokens"
  | "receipts"
  | "entries"
  | "inboxes"
  | "reminders"
  | "noteTries"
  | "commit";

const LANES = 2;
const BATCH_BYTES_MAX = 4 * 1024 * 1024;
/** Fewer where each answer may be large. */
const BATCH_SIZES: Readonly<Record<Batched, number>> = {
  load: 128,
  tokens: 512,
  receipts: 512,
  entries: 32,
  inboxes: 64,
  reminders: 64,
  noteTries: 512,
  commit: 512,
};
/** Errors that a single row can cause. */
const ROW_ERRORS: ReadonlySet<string> = new Set(["store_damaged", "store_full", "internal"]);

interface Request {
  readonly input: unknown;
  readonly done: Done<unknown>;
}

export class Batches {
  readonly #queues: Readonly<Record<Batched, Queue>>;

  constructor(store: ActorStore, later: (callback: () => void) => void) {
    const queue = (name: Batched) => new Queue(store, name, later);
    this.#queues = {
      load: queue("load"),
      tokens: queue("tokens"),
      receipts: queue("receipts"),
      entries: queue("entries"),
      inboxes: queue("inboxes"),
      reminders: queue("reminders"),
      noteTries: queue("noteTries"),
      commit: queue("commit"),
    };
  }

  request<Name extends Batched>(
    name: Name,
    input: Input<Name>[number],
    done: Done<Output<Name>[number]>,
  ): void {
    this.#queues[name].add({ input, done: done as Done<unknown> });
  }
}

class Queue {
  readonly #store: ActorStore;
  readonly #name: Batched;
  readonly #later: (callback: () => void) => void;
  readonly #waiting: Request[] = [];
  #busyLanes = 0;
  #isPlanned = false;

  constructor(store: ActorStore, name: Batched, later: (callback: () => void) => void) {
    this.#store = store;
    this.#name = name;
    this.#later = later;
  }

  add(request: Request): void {
    this.#waiting.push(request);
    this.#plan();
  }

  #plan(): void {
    if (this.#isPlanned || this.#busyLanes >= LANES || this.#waiting.length === 0) return;
    this.#isPlanned = true;
    this.#later(() => {
      this.#isPlanned = false;
      while (this.#busyLanes < LANES && this.#waiting.length > 0) {
        this.#send(this.#waiting.splice(0, this.#nextSize()));
      }
    });
  }

  #nextSize(): number {
    const size = Math.min(this.#waiting.length, BATCH_SIZES[this.#name]);
    if (this.#name !== "commit") return size;
    // The commit of an activation that has ended may still be waiting beside that of the next.
    const actors = new Set<string>();
    let bytes = 0;
    for (let at = 0; at < size; at += 1) {
      const commit = (this.#waiting[at] as Request).input as Commit;
      if (bytes >= BATCH_BYTES_MAX || actors.add(nameOf(commit)).size === at) return at;
      bytes += bytesOf(commit);
    }
    return size;
  }

  #send(batch: readonly Request[]): void {
    this.#busyLanes += 1;
    const inputs = batch.map(({ input }) => input);
    this.#store.request(this.#name, inputs as never, (outputs) => {
      this.#busyLanes -= 1;
      if (!(outputs instanceof GrapevineError)) {
        for (const [at, { done }] of batch.entries()) done(outputs[at]);
      } else if (batch.length > 1 && outputs.saved === "no" && ROW_ERRORS.has(outputs.short)) {
        const half = batch.length >> 1;
        this.#send(batch.slice(0, half));
        this.#send(batch.slice(half));
      } else for (const { done } of batch) done(outputs);
      this.#plan();
    });
  }
}

function bytesOf({ state, entries, sent, receipts }: Commit): number {
  let bytes = state?.length ?? 0;
  for (const { id, value } of entries) bytes += id.length + (value?.length ?? 0);
  for (const { args } of sent) bytes += args.length;
  for (const { result } of receipts) bytes += result.length;
  return bytes;
}
