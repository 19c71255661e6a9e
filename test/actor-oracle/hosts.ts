/** The program as a durable actor, on hosts that share a real store. Any host may get any call. */
import { setTimeout as sleep } from "node:timers/promises";
import { createScope } from "../../agent/actors/scope.ts";
import { durableSeams } from "../../agent/actors/store.ts";
import { type ActorCall, CallTarget } from "../../core/actors/call.ts";
import { actorService, defineActor } from "../../core/actors/definition.ts";
import type { DurableContext } from "../../core/actors/durable/api.ts";
import { ActorHost } from "../../core/actors/host.ts";
import { PromiseCall } from "../../core/actors/promise-call.ts";
import type { ActorStore } from "../../core/actors/store/contract.ts";
import { GrapevineError } from "../../core/errors.ts";
import type { Random } from "../../core/seams.ts";
import { SystemClock } from "../../transport/clock.ts";
import { initialState, look, run, type State, type Surroundings } from "./program.ts";
import type { Script } from "./scripts.ts";

const CALL_TIMEOUT_MS = 30_000;

export interface Variant {
  readonly type: string;
  readonly batch: boolean;
  /** What the factory does with `ctx.state`. */
  readonly factory: "ignores" | "reads" | "keeps";
}

interface Host {
  readonly actors: ActorHost;
  readonly version: number;
}

export class Hosts {
  /** Sleeps that have not ended. */
  readonly pending = new Set<unknown>();
  readonly #variant: Variant;
  readonly #store: ActorStore;
  readonly #random: Random;
  readonly #clock = new SystemClock();
  readonly #hosts: Host[] = [];
  #owner: Host | undefined;

  constructor(variant: Variant, store: ActorStore, random: Random) {
    this.#variant = variant;
    this.#store = store;
    this.#random = random;
  }

  /** Replaces a host. Its commits under way may still arrive, as those of a killed process do. */
  restart(place: number, version: number): void {
    const former = this.#hosts[place];
    const host = { actors: this.#start(version), version };
    this.#hosts[place] = host;
    if (this.#owner === former) this.#owner = host;
    former?.actors.stop();
  }

  /** Sends calls to another host, without telling the former. */
  move(place: number): void {
    this.#owner = this.#hosts[place];
  }

  reload(key: string): void {
    const service = actorService(this.#variant.type);
    for (const { actors } of this.#hosts) actors.release(service, key, () => undefined);
  }

  call(key: string, method: string, ...args: unknown[]): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const target = new CallTarget(actorService(this.#variant.type), key);
      const now = this.#clock.now();
      const dueAt = now + CALL_TIMEOUT_MS;
      const call = new PromiseCall(target, method, args, false, dueAt, resolve, reject);
      call.startedAt = now;
      this.#route(call);
    });
  }

  stop(): void {
    this.#owner = undefined;
    for (const { actors } of this.#hosts.splice(0)) actors.stop();
  }

  #route(call: ActorCall): void {
    const host = call.isForLatest ? this.#hosts.find(({ version }) => version > 1) : this.#owner;
    call.target.activation = undefined;
    if (host === undefined) call.fail(new GrapevineError("not_hosted", "no host is left"));
    else host.actors.deliver(call);
  }

  #start(version: number): ActorHost {
    const actors = new ActorHost({
      clock: this.#clock,
      random: this.#random.fork(`host ${this.#random.next()}`),
      soon: queueMicrotask,
      later: setImmediate,
      createScope,
      reference: () => undefined,
      onTimerFailed: () => undefined,
      onProblem: () => undefined,
      call: (call) => this.#route(call),
      onHomeless: (call) => this.#route(call),
      onOutdated: (call) => {
        call.isForLatest = true;
        this.#route(call);
      },
    });
    actors.useStore(durableSeams(this.#store));
    actors.add(actorService(this.#variant.type), this.#define(version));
    actors.reopen();
    return actors;
  }

  #define(version: number) {
    const { type, batch } = this.#variant;
    const create = (ctx: DurableContext<State>) => {
      const around = this.#surroundingsOf(ctx);
      return {
        run: (script: Script) => run(script, around),
        end: async () => ({ journal: ctx.state.journal, found: await look(around) }),
      };
    };
    const state = () => ({ ...initialState(), [`v${version}`]: version });
    const migrate = ({ v1, ...rest }: State) => rest;
    const later = version > 1 ? { version, migrate } : {};
    return defineActor(type, create, { state, batch, ...later });
  }

  #surroundingsOf(ctx: DurableContext<State>): Surroundings {
    const { type, factory } = this.#variant;
    if (factory === "reads") void ctx.state.journal.length;
    const entries = ctx.collection("entries");
    const around: Surroundings = {
      get state() {
        return ctx.state;
      },
      factoryState: factory === "keeps" ? ctx.state : undefined,
      sleep: async (ms) => {
        const sleeping = sleep(ms);
        this.pending.add(sleeping);
        await sleeping;
        this.pending.delete(sleeping);
      },
      list: () => entries.list(),
      put: entries.set,
      remove: entries.delete,
      send: (key, script) => Reflect.get(ctx.send(type, key), "run")(script),
      remind: (name, afterMs, script) => ctx.remind("run", { name, afterMs, args: [script] }),
      cancel: ctx.cancelReminder,
      after: (ms, script) => {
        ctx.after(ms, () => run(script, around));
        // This ends after the timer has queued its turn.
        void around.sleep(ms + 2);
      },
    };
    return around;
  }
}
