/** The program on each simulated node: it hosts the actors, and sends calls into the mesh. */
import { referenceTo } from "../agent/actors/reference.ts";
import { createScope } from "../agent/actors/scope.ts";
import { turnSoon } from "../agent/actors/turns.ts";
import { CallTarget } from "../core/actors/call.ts";
import { type AnyActorDefinition, actorService, actorTypeOf } from "../core/actors/definition.ts";
import type { ActorCaller } from "../core/actors/idempotent-call.ts";
import { PromiseCall } from "../core/actors/promise-call.ts";
import type { RemoteError } from "../core/actors/remote-error.ts";
import type { GrapevineError } from "../core/errors.ts";
import { SeededRandom } from "../core/random.ts";
import type { Random, Timer } from "../core/seams.ts";
import type { Millis } from "../core/types.ts";
import type { ActorSeams } from "../node/contract.ts";
import { streamKey } from "../sim/engine/draws.ts";
import type { Lane } from "../sim/engine/lane.ts";
import type { Program, SimAgent } from "../sim/node/agent.ts";
import { type FaultyStore, labelOf, type StoreClient } from "./faulty-store.ts";
import type { ActivationRecord, History, Version } from "./history.ts";
import { observed, tagOf } from "./observed-actor.ts";
import { describeCall, describeThrown, describeValue, type Narrate } from "./story.ts";
import { type Environment, environments } from "./virtual-globals.ts";

/** What the programs of a run share. */
export interface Stage {
  readonly actors: readonly AnyActorDefinition[];
  readonly store: FaultyStore;
  readonly history: History;
  readonly narrate: Narrate;
  /** How far the scenario has set the date forward. */
  readonly dateOffsetMs: number;
  onProblem(problem: Error, source: string): void;
}

const PROGRAM_DRAWS = 0x960c;

export class HostProgram implements Program, Environment, StoreClient, ActorCaller {
  readonly name: string;
  readonly lane: Lane;
  readonly random: Random;
  readonly actorSeams: ActorSeams;
  readonly loaded = new Map<string, Version>();
  readonly activations = new Map<string, ActivationRecord>();
  /** Called if the process ends. */
  readonly endListeners = new Set<() => void>();
  readonly #agent: SimAgent;
  readonly #stage: Stage;
  #hasJoined = false;

  constructor(agent: SimAgent, stage: Stage) {
    this.#agent = agent;
    this.#stage = stage;
    this.name = agent.host.name;
    this.lane = agent.lane;
    this.random = new SeededRandom(streamKey(agent.fleet.world.seed, PROGRAM_DRAWS, this.lane.id));
    this.actorSeams = {
      soon: turnSoon,
      createScope: (activation) => environments.run(this, createScope, activation),
      reference: (definition, key) => referenceTo(this, definition, key, "context"),
    };
  }

  /** Whether clients would choose it. They cannot tell that it is frozen. */
  get isOpen(): boolean {
    return this.#hasJoined && !this.lane.isOver && !this.#agent.node.isLeaving;
  }

  onJoined(): void {
    const { node } = this.#agent;
    if (node.isLeaving) return;
    const { actors, store } = this.#stage;
    const isDurable = actors.some(({ durability }) => durability !== undefined);
    const defer = <Value>() => Promise.withResolvers<Value>();
    const hosted = actors.map((definition) => this.#observed(definition));
    node.actors.host(hosted, this.name, "simulated", {
      durable: isDurable ? { store: store.connect(this), defer } : undefined,
      onProblem: (problem) => this.report(problem),
    });
    this.#hasJoined = true;
  }

  now(): number {
    return this.#agent.clock.now();
  }

  wall(): number {
    return this.#agent.clock.wall() + this.#stage.dateOffsetMs;
  }

  after(delayMs: number, callback: () => void): Timer {
    return this.#agent.clock.at((this.now() + delayMs) as Millis, callback);
  }

  report(problem: Error): void {
    this.#stage.onProblem(problem, this.name);
  }

  /** A call of an actor. */
  start(call: PromiseCall): void {
    const copy = this.relay(call, call.dueAt, (answer) => answer());
    call.holder = { onGivenUp: () => copy.giveUp("the caller's signal was aborted") };
  }

  /** Routes a copy of the call that the history follows. `deliver` takes the answer to the caller. */
  relay(call: PromiseCall, dueAt: number, deliver: (answer: () => void) => void): PromiseCall {
    if (call.isPull) return this.#relayPull(call, dueAt, deliver);
    const { history, narrate } = this.#stage;
    const { target, method, oneWay, idempotencyKey } = call;
    const actor = labelOf({ type: actorTypeOf(target.service), key: target.key });
    const args = call.args();
    const what = describeCall(method, args);
    const record = history.onCall({ actor, what, oneWay, idempotencyKey });
    const subject = `${actor}.${what} through ${this.name}`;
    const resolve = (value: unknown) => {
      if (!oneWay) narrate(() => `${subject} returns ${describeValue(value)}`, actor);
      history.onAnswer(record, undefined);
      deliver(() => call.succeed(value));
    };
    const reject = (thrown: unknown) => {
      const error = thrown as GrapevineError | RemoteError;
      narrate(
        () => `${subject} fails (saved: ${error.saved}) with ${describeThrown(error)}`,
        actor,
      );
      history.onAnswer(record, error);
      deliver(() => call.fail(error));
    };
    // A tag would differ between the tries of one key, which must have equal arguments.
    const sent = idempotencyKey === undefined ? [...args, tagOf(record.id)] : args;
    const to = new CallTarget(target.service, target.key);
    return this.#route(call, new PromiseCall(to, method, sent, oneWay, dueAt, resolve, reject));
  }

  /** Reading a stream is no turn, so the history has nothing to judge. */
  #relayPull(call: PromiseCall, dueAt: number, deliver: (answer: () => void) => void): PromiseCall {
    const to = new CallTarget(call.target.service, call.target.key);
    const resolve = (items: unknown) => deliver(() => call.succeed(items));
    const reject = (error: unknown) => deliver(() => call.fail(error as GrapevineError));
    return this.#route(
      call,
      new PromiseCall(to, call.method, call.args(), false, dueAt, resolve, reject),
    );
  }

  #route(call: PromiseCall, copy: PromiseCall): PromiseCall {
    copy.idempotencyKey = call.idempotencyKey;
    copy.isForLatest = call.isForLatest;
    copy.opener = call.opener;
    copy.startedAt = this.now();
    // From now on, canceling the original cannot promise that nothing has run.
    call.hops = [];
    if (!this.lane.isOver) this.#agent.node.actors.router.call(copy);
    return copy;
  }

  #observed(definition: AnyActorDefinition): AnyActorDefinition {
    const { history, narrate } = this.#stage;
    const type = actorTypeOf(actorService(definition.name));
    const onActivation = (key: string) => {
      const actor = labelOf({ type, key });
      const record = { actor, node: this.name, version: this.loaded.get(actor), writes: [] };
      this.activations.set(actor, record);
      narrate(() => `${actor} is activated on ${this.name}`, actor);
      return record;
    };
    return observed(definition, { history, narrate, onActivation, wall: () => this.wall() });
  }
}
