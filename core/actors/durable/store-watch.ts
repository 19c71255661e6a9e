/** Passes requests on to a store, and notes how it and the types in it are doing. */
import { GrapevineError } from "../../errors.ts";
import type { Clock } from "../../seams.ts";
import type { ActorStore, Commit, Done, Input, Operation, Output } from "../store/contract.ts";
import { noVitals, type Vitals } from "../vitals.ts";

/** A store that is silent for this long is failing. */
const SILENCE_MS = 3_000;
/** An operation that has failed, and has not been tried again for this long, no longer counts. */
const FAILURE_MEMORY_MS = 10_000;

interface Counts {
  /** By duration, rounded to two digits. */
  readonly commits: Map<number, number>;
  conflicts: number;
  failedMessages: number;
}

interface Failure {
  readonly code: string;
  readonly since: number;
  readonly lastAt: number;
}

export class StoreWatch implements ActorStore {
  readonly identity: string;
  readonly #store: ActorStore;
  readonly #clock: Clock;
  #counts = new Map<string, Counts>();
  /** By operation, because a full store still answers reads. */
  readonly #failures = new Map<Operation, Failure>();
  /** In the order in which they were sent. */
  readonly #unanswered = new Set<{ readonly sentAt: number }>();
  #dueMs = new Map<string, number>();
  /** The types to which each has sent. Nobody else sees messages to one without a host on this store. */
  readonly #receivers = new Map<string, Set<string>>();
  #isAsking = false;

  constructor(store: ActorStore, clock: Clock) {
    this.identity = store.identity;
    this.#store = store;
    this.#clock = clock;
  }

  request<Name extends Operation>(name: Name, input: Input<Name>, done: Done<Output<Name>>): void {
    const request = { sentAt: this.#clock.now() };
    this.#unanswered.add(request);
    this.#store.request(name, input, (output) => {
      this.#unanswered.delete(request);
      const now = this.#clock.now();
      if (output instanceof GrapevineError) {
        const since = this.#failures.get(name)?.since ?? request.sentAt;
        this.#failures.set(name, { code: output.short, since, lastAt: now });
      } else {
        this.#failures.delete(name);
        if (name === "commit") this.#onCommitted(input as readonly Commit[], now - request.sentAt);
      }
      done(output);
    });
  }

  onConflict(type: string): void {
    this.#countsOf(type).conflicts += 1;
  }

  onMessageFailed(type: string): void {
    this.#countsOf(type).failedMessages += 1;
  }

  /** The ages of messages are those that the store has given since the last time. */
  takeVitals(types: readonly string[]): Vitals[] {
    const store = this.#trouble();
    const vitals = types.map((type): Vitals => {
      const { commits, ...counts } = this.#countsOf(type);
      const elsewhere = [...(this.#receivers.get(type) ?? [])].filter((to) => !types.includes(to));
      const dueMs = Math.max(...[type, ...elsewhere].map((each) => this.#dueMs.get(each) ?? 0));
      return { ...noVitals(type), ...counts, ...store, commits: [...commits], dueMs };
    });
    this.#counts = new Map();
    this.#askForAges([
      ...new Set([types, ...this.#receivers.values()].flatMap((some) => [...some])),
    ]);
    return vitals;
  }

  #askForAges(types: readonly string[]): void {
    if (this.#isAsking) return;
    this.#isAsking = true;
    this.request("oldestDue", types, (ages) => {
      this.#isAsking = false;
      if (ages instanceof GrapevineError) return;
      this.#dueMs = new Map(types.map((type, at) => [type, ages[at] ?? 0]));
    });
  }

  #trouble(): Pick<Vitals, "storeError" | "storeFailingMs"> {
    const now = this.#clock.now();
    for (const [name, { lastAt }] of this.#failures) {
      if (now - lastAt > FAILURE_MEMORY_MS) this.#failures.delete(name);
    }
    const [{ sentAt } = { sentAt: now }] = this.#unanswered;
    const silence = now - sentAt < SILENCE_MS ? [] : [{ code: "store_unavailable", since: sentAt }];
    const [first] = [...this.#failures.values(), ...silence].sort((a, b) => a.since - b.since);
    return {
      storeError: first?.code ?? "",
      storeFailingMs: Math.round(now - (first?.since ?? now)),
    };
  }

  #onCommitted(commits: readonly Commit[], durationMs: number): void {
    const rounded = Number(durationMs.toPrecision(2));
    for (const { type, sent } of commits) {
      for (const message of sent) {
        this.#receivers.set(
          type,
          (this.#receivers.get(type) ?? new Set<string>()).add(message.type),
        );
      }
      const counts = this.#countsOf(type).commits;
      counts.set(rounded, (counts.get(rounded) ?? 0) + 1);
    }
  }

  #countsOf(type: string): Counts {
    let counts = this.#counts.get(type);
    if (counts === undefined) {
      counts = { commits: new Map(), conflicts: 0, failedMessages: 0 };
      this.#counts.set(type, counts);
    }
    return counts;
  }
}
