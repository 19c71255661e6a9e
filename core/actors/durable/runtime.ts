/**
 * What the durable actors of one process share: round trips to the store, and the search for due
 * messages. There is no scheduler: each host takes due rows of its types, and wakes their receivers
 * through the router, wherever they run.
 */

import { GrapevineError } from "../../errors.ts";
import { ACTOR_CALL_TIMEOUT_MS } from "../../limits.ts";
import type { Clock, Random, Timer } from "../../seams.ts";
import type { Millis, ServiceKey } from "../../types.ts";
import type { Activation, ActivationOwner } from "../activation.ts";
import { CallTarget, WAKE_METHOD } from "../call.ts";
import { type AnyActorDefinition, parseActorType } from "../definition.ts";
import { PromiseCall } from "../promise-call.ts";
import { Batches } from "../store/batches.ts";
import { type ActorId, type ActorStore, nameOf, type Token } from "../store/contract.ts";
import type { Vitals } from "../vitals.ts";
import { DurableActivation } from "./activation.ts";
import type { AnyDurableDefinition } from "./api.ts";
import { Pacer } from "./pacer.ts";
import { StoreWatch } from "./store-watch.ts";
import { startFailuresOf } from "./tries.ts";

/** What a process must provide to host durable types. */
export interface DurableSeams {
  readonly store: ActorStore;
  /** Creates a promise, for the reads of collections. */
  readonly defer: <Value>() => PromiseWithResolvers<Value>;
}

export interface DurableRuntimeOptions extends DurableSeams {
  readonly clock: Clock;
  readonly random: Random;
  readonly later: (callback: () => void) => void;
  /** Routes a call that starts in this process. */
  readonly call: (call: PromiseCall) => void;
  readonly report: (problem: GrapevineError) => void;
}

const SCAN_INTERVAL_MS = 250;
const SCAN_MESSAGES_MAX = 1_000;
/** A message that has not been consumed by then wakes its receiver again. */
const REST_MS = 2_000;
/** Looking past a backlog reads all of it, and so takes at most this share of the time. */
const LOOK_SHARE = 0.1;
const SWEEP_INTERVAL_MS = 10_000;
const SWEEP_ROWS_MAX = 5_000;
/** After this many failures within FAILURE_WINDOW_MS, a key's factory rests for as long. */
const FAILURES_MAX = 3;
const FAILURE_WINDOW_MS = 5_000;
const FAILING_KEYS_MAX = 10_000;

interface Failures {
  readonly times: readonly number[];
  readonly error: GrapevineError;
}

export class DurableRuntime {
  readonly batches: Batches;
  readonly watch: StoreWatch;
  readonly identity: string;
  readonly defer: DurableSeams["defer"];
  readonly #options: DurableRuntimeOptions;
  readonly #types: string[] = [];
  readonly #failures = new Map<string, Failures>();
  #timer: Timer | undefined;
  #isScanning = false;
  #isPaused = true;
  #isFailing = false;
  readonly #pacers = new Map<string, Record<"reads" | "messages", Pacer>>();
  #isSuspectRunning = () => false;
  #sweepAt = 0;
  #lookAt = 0;

  constructor(options: DurableRuntimeOptions) {
    this.watch = new StoreWatch(options.store, options.clock);
    this.#options = { ...options, store: this.watch };
    this.identity = options.store.identity;
    this.defer = options.defer;
    this.batches = new Batches(this.watch, options.later);
  }

  addType(type: string): void {
    this.#types.push(type);
  }

  takeVitals(): readonly Vitals[] {
    return this.#isPaused ? [] : this.watch.takeVitals(this.#types);
  }

  /** Returns undefined unless the type is durable. */
  activate(
    service: ServiceKey,
    definition: AnyActorDefinition,
    key: string,
    owner: ActivationOwner,
  ): Activation | undefined {
    if (definition.durability === undefined) return undefined;
    return new DurableActivation(service, definition as AnyDurableDefinition, key, owner, this);
  }

  /** Begins to look for due messages. */
  resume(): void {
    this.#isPaused = false;
    if (!this.#isScanning) this.#planScan();
  }

  pause(): void {
    this.#isPaused = true;
    this.#timer?.cancel();
  }

  /** 53 bits. The time separates processes whose generators happen to have the same seed. */
  newToken(): Token {
    const { random, clock } = this.#options;
    return random.below(2 ** 21) * 2 ** 32 + ((random.word() ^ clock.wall()) >>> 0) || 1;
  }

  /** Tells the receiver that it has messages. If this is lost, a scan makes up for it. */
  wake({ type, key }: ActorId, isForLatest = false): void {
    const service = parseActorType(type);
    if (service === undefined) return;
    const now = this.#options.clock.now();
    const onFailed = (thrown: unknown) => {
      const { short, message, retryable } = thrown as GrapevineError;
      if (retryable && short !== "not_hosted") return;
      const what = `a message for ${type}/${key} waits in the store: ${message}`;
      this.#options.report(new GrapevineError(short ?? "internal", what, { cause: thrown }));
    };
    const [target, dueAt] = [new CallTarget(service, key), now + ACTOR_CALL_TIMEOUT_MS];
    const args = [this.identity];
    const call = new PromiseCall(target, WAKE_METHOD, args, false, dueAt, ignore, onFailed);
    call.startedAt = now;
    call.isForLatest = isForLatest;
    this.#options.call(call);
  }

  /** For an activation that has ended before its messages have. Otherwise they would wait for a scan. */
  wakeSuccessor(actor: ActorId): void {
    this.#options.later(() => {
      if (!this.#isPaused) this.wake(actor);
    });
  }

  pacersOf(type: string): Record<"reads" | "messages", Pacer> {
    let pacers = this.#pacers.get(type);
    if (pacers === undefined) {
      const { clock, later } = this.#options;
      pacers = { reads: new Pacer(clock, later), messages: new Pacer(clock, later) };
      this.#pacers.set(type, pacers);
    }
    return pacers;
  }

  /** Lets one message that may end the process run at a time. Returns false while another does. */
  isolate(isRunning: () => boolean): boolean {
    if (this.#isSuspectRunning()) return false;
    this.#isSuspectRunning = isRunning;
    return true;
  }

  onStartFailed(actor: ActorId, error: GrapevineError): void {
    const now = this.#options.clock.now();
    const former = this.#failures.get(nameOf(actor))?.times ?? [];
    const times = [...former.filter((time) => now - time < FAILURE_WINDOW_MS), now];
    if (this.#failures.size >= FAILING_KEYS_MAX) this.#failures.clear();
    this.#failures.set(nameOf(actor), { times, error });
  }

  onMessageFailed({ type }: ActorId, problem: GrapevineError): void {
    this.watch.onMessageFailed(type);
    this.#options.report(problem);
  }

  /** Counts a try for the due messages of an actor that cannot start. */
  failMessages(actor: ActorId, cause: GrapevineError): void {
    this.batches.request("inboxes", actor, (inbox) => {
      if (inbox instanceof GrapevineError) {
        this.#options.report(cause);
        return;
      }
      for (const { note, problem } of startFailuresOf(inbox.messages, cause, inbox.nowMs)) {
        this.batches.request("noteTries", note, (isNoted) => {
          if (isNoted !== false) this.onMessageFailed(actor, problem ?? cause);
        });
      }
    });
  }

  /** The error for calls to an actor whose factory must not run yet. */
  whyResting(actor: ActorId): GrapevineError | undefined {
    const failures = this.#failures.get(nameOf(actor));
    if (failures === undefined || failures.times.length < FAILURES_MAX) return undefined;
    const leftMs = (failures.times.at(-1) ?? 0) + FAILURE_WINDOW_MS - this.#options.clock.now();
    if (leftMs <= 0) return undefined;
    const why = `after ${FAILURES_MAX} failures, it is not tried again for ${Math.ceil(leftMs)} ms`;
    return new GrapevineError("actor_failed", `${failures.error.message}; ${why}`);
  }

  #planScan(): void {
    const { clock } = this.#options;
    this.#timer?.cancel();
    if (this.#isPaused) return;
    this.#timer = clock.at((clock.now() + SCAN_INTERVAL_MS) as Millis, () => this.#scan());
  }

  #scan(): void {
    const { store, clock, report } = this.#options;
    const query = { types: this.#types, limit: SCAN_MESSAGES_MAX, restMs: REST_MS };
    this.#isScanning = true;
    store.request("takeDue", query, (actors) => {
      this.#isScanning = false;
      if (this.#isPaused) return;
      const hasFailed = actors instanceof GrapevineError;
      if (hasFailed && !this.#isFailing) report(actors);
      this.#isFailing = hasFailed;
      if (!hasFailed) for (const actor of actors) this.wake(actor);
      if (!hasFailed) this.#lookPastBacklog(actors);
      if (!hasFailed && clock.now() >= this.#sweepAt) this.#sweep();
      this.#planScan();
    });
  }

  /** A scan takes the oldest messages, which may all be those of a few keys. This finds the others. */
  #lookPastBacklog(taken: readonly ActorId[]): void {
    const { store, clock } = this.#options;
    const startedAt = clock.now();
    const isFew = (type: string) => {
      const count = taken.filter((actor) => actor.type === type).length;
      return count > 0 && count < SCAN_MESSAGES_MAX / 2;
    };
    const types = startedAt < this.#lookAt ? [] : this.#types.filter(isFew);
    if (types.length === 0) return;
    this.#lookAt = Number.POSITIVE_INFINITY;
    store.request("dueActors", { types, limit: SCAN_MESSAGES_MAX }, (actors) => {
      this.#lookAt = startedAt + (clock.now() - startedAt) / LOOK_SHARE;
      if (actors instanceof GrapevineError || this.#isPaused) return;
      const woken = new Set(taken.map(nameOf));
      for (const actor of actors) if (!woken.has(nameOf(actor))) this.wake(actor);
    });
  }

  #sweep(): void {
    const { store, clock, report } = this.#options;
    this.#sweepAt = clock.now() + SWEEP_INTERVAL_MS;
    store.request("sweep", SWEEP_ROWS_MAX, (count) => {
      if (typeof count === "number" && count >= SWEEP_ROWS_MAX) this.#sweepAt = 0;
      if (count instanceof GrapevineError && !count.retryable && !this.#isPaused) report(count);
    });
  }
}

function ignore(): void {}
