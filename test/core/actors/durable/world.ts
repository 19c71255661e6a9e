/** Hosts that share a store whose requests a test can lose or delay. Any host may run any key. */
import { CallTarget } from "../../../../core/actors/call.ts";
import { type AnyActorDefinition, actorService } from "../../../../core/actors/definition.ts";
import { type ActorCaller, callIdempotently } from "../../../../core/actors/idempotent-call.ts";
import type { ActorStore, MessageRow, Operation } from "../../../../core/actors/store/contract.ts";
import { MemoryStore } from "../../../../core/actors/store/memory-store.ts";
import { decodeValue } from "../../../../core/actors/values.ts";
import { GrapevineError } from "../../../../core/errors.ts";
import { ACTIVATIONS_MAX } from "../../../../core/limits.ts";
import { SeededRandom } from "../../../../core/random.ts";
import type { Millis } from "../../../../core/types.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";
import { HostFixture } from "../fixture.ts";

/** "late": the request arrives after its sender has given up on it. */
export type Fate = "ok" | "lost request" | "lost answer" | "late" | GrapevineError;

const LATE_MS = 300;

export class World {
  readonly clock = new VirtualClock();
  readonly memory = new MemoryStore({ clock: this.clock, later: queueMicrotask });
  readonly hosts: HostFixture[] = [];
  /** The requests of actors, without the scans. */
  readonly requests: Operation[] = [];
  activationsMax = ACTIVATIONS_MAX;
  fateOf: (name: Operation) => Fate = () => "ok";
  /** Chooses the host for wake-ups and for calls with idempotency keys. */
  route: () => HostFixture = () => this.hosts.at(-1) as HostFixture;

  readonly caller: ActorCaller = {
    now: () => this.clock.now(),
    start: (call) => {
      call.target.activation = undefined;
      this.route().host.deliver(call);
    },
    after: (delayMs, callback) => this.after(delayMs, callback),
    report: () => undefined,
  };

  readonly #store: ActorStore = {
    identity: "memory",
    request: (name, input, done) => {
      if (name !== "takeDue" && name !== "sweep") this.requests.push(name);
      const fate = this.fateOf(name);
      const silence = new GrapevineError("store_unavailable", "no answer", { saved: "unknown" });
      if (fate === "late") this.after(LATE_MS, () => this.memory.perform(name, input));
      this.after(1, () => {
        if (fate === "lost answer") this.memory.perform(name, input);
        if (fate === "ok") done(this.memory.perform(name, input));
        else done(fate instanceof GrapevineError ? fate : silence);
      });
    },
  };

  host(...definitions: readonly AnyActorDefinition[]): HostFixture {
    const fixture = new HostFixture(definitions, {
      clock: this.clock,
      store: this.#store,
      activationsMax: this.activationsMax,
      random: new SeededRandom(this.hosts.length + 1),
      later: (callback) => this.after(0, callback),
      call: (call) => this.route().host.deliver(call),
      onHomeless: (call) => call.fail(new GrapevineError("not_owner", "the host has stopped")),
    });
    this.hosts.push(fixture);
    return fixture;
  }

  after(delayMs: number, callback: () => void): void {
    this.clock.at((this.clock.now() + delayMs) as Millis, callback);
  }

  /** Lets time pass until the promise has settled. */
  async until<Value>(promise: Promise<Value>): Promise<Value> {
    let isSettled = false;
    const note = () => {
      isSettled = true;
    };
    promise.then(note, note);
    while (!isSettled) await this.clock.pass(5);
    return promise;
  }

  /** Calls with an idempotency key. */
  once(
    idempotencyKey: string,
    [type = "", key = ""]: readonly string[],
    method: string,
    ...args: unknown[]
  ) {
    const [target, dueAt] = [new CallTarget(actorService(type), key), this.clock.now() + 30_000];
    return new Promise<unknown>((resolve, reject) => {
      callIdempotently(this.caller, {
        target,
        method,
        args,
        idempotencyKey,
        dueAt,
        resolve,
        reject,
      });
    });
  }

  stateOf(type: string, key: string): unknown {
    const state = this.memory.tables.load([{ type, key }])[0]?.state;
    return state ? decodeValue(state) : undefined;
  }

  messages(): MessageRow[] {
    return this.memory.tables.page({ table: "messages", limit: 10_000 }) as MessageRow[];
  }
}
