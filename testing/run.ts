/** One run of a scenario: a mesh forms, the scenario meets faults, and its last messages arrive. */
import { setImmediate } from "node:timers";
import type { AnyActorDefinition } from "../core/actors/definition.ts";
import type { PromiseCall } from "../core/actors/promise-call.ts";
import type { GrapevineError } from "../core/errors.ts";
import { SeededRandom } from "../core/random.ts";
import type { Random, Timer } from "../core/seams.ts";
import { disagreements, looksSettled } from "../sim/convergence.ts";
import { streamKey } from "../sim/engine/draws.ts";
import { WALL_START } from "../sim/engine/local-clock.ts";
import type { World } from "../sim/engine/world.ts";
import { describeDuration } from "../sim/faults/phrases.ts";
import type { KeyRing } from "../sim/keys.ts";
import { Fleet } from "../sim/node/fleet.ts";
import { Gossip } from "../sim/node/gossip.ts";
import type { TraceEvent } from "../sim/trace.ts";
import type { RunReport, Scenario } from "./api.ts";
import type { ClientWorld } from "./client.ts";
import { awaitDelivery } from "./delivery.ts";
import { FaultSchedule } from "./fault-schedule.ts";
import { FaultyStore } from "./faulty-store.ts";
import { History } from "./history.ts";
import { HostProgram, type Stage } from "./host-program.ts";
import { meshPlan } from "./mesh-plan.ts";
import type { RunName, Settings } from "./options.ts";
import { describeCall, describeThrown, type Line, type Narrate, type Violation } from "./story.ts";
import { createMesh, type MeshWorld } from "./test-mesh.ts";
import { type Environment, environments } from "./virtual-globals.ts";

export interface RunOptions {
  readonly settings: Settings;
  readonly ring: KeyRing;
  readonly name: RunName;
  readonly isNarrated: boolean;
}

export interface RunResult {
  readonly name: RunName;
  readonly report: RunReport;
  readonly violation: Violation | undefined;
  readonly faults: readonly (Line & { readonly id: string })[];
  readonly story: readonly Line[];
}

/** Taken before they are virtual, or faked by a test. */
const [realImmediate, realNextTick] = [setImmediate, process.nextTick];
/** After this many events, real timers and I/O get a turn, such as the timeout of the test. */
const EVENTS_IN_ROW_MAX = 2_000;
const AGREEMENT_POLL_MS = 250;
const AGREEMENT_MS_MAX = 120_000;
/** Once nodes agree on the hosts, these still have to hand over keys. */
const HANDOVER_MS = 2_000;
const SCENARIO_DRAWS = 0x5ce0;

export class Run implements Environment, Stage, ClientWorld, MeshWorld {
  readonly world: World;
  readonly random: Random;
  readonly actors: readonly AnyActorDefinition[];
  readonly history = new History((violation) => this.#fail(violation));
  readonly store: FaultyStore;
  readonly waiting = new Set<PromiseCall>();
  readonly problems: Error[] = [];
  dateOffsetMs = 0;
  readonly #options: RunOptions;
  readonly #fleet: Fleet;
  readonly #schedule: FaultSchedule;
  /** The latest on each machine. */
  readonly #programs: HostProgram[] = [];
  readonly #faults: RunResult["faults"][number][] = [];
  readonly #story: Line[] = [];
  #violation: Violation | undefined;
  #startedAtMs = 0;
  #calls = 0;
  #isOver = false;

  constructor(options: RunOptions) {
    const { settings, ring, name } = options;
    this.#options = options;
    this.actors = settings.actors;
    this.random = new SeededRandom(streamKey(name.seed, SCENARIO_DRAWS));
    this.#fleet = new Fleet(
      meshPlan(name.seed, settings.nodes),
      ring,
      (world, paths) => new Gossip(world, paths),
      (event) => this.#onTrace(event),
    );
    this.#fleet.createProgram = (agent) => {
      const program = new HostProgram(agent, this);
      this.#programs[agent.host.index] = program;
      return program;
    };
    this.world = this.#fleet.world;
    this.store = new FaultyStore(this.world, () => this.wall(), this.history, this.narrate);
    this.#schedule = new FaultSchedule({
      fleet: this.#fleet,
      store: this.store,
      kinds: settings.faults,
      only: name.only,
      onFault: (id, text) => {
        this.#faults.push({ id, text, atMs: this.#elapsedMs() });
        this.narrate(() => text);
      },
    });
  }

  async play(scenario: Scenario): Promise<RunResult> {
    await environments.run(this, async () => {
      for (const host of this.#fleet.hosts) this.#fleet.start(host);
      void this.#direct(scenario);
      await this.#drive();
    });
    const { name } = this.#options;
    const faults = this.#faults;
    const report = {
      seed: name.seed,
      hash: this.world.hash,
      virtualMs: Math.round(this.#elapsedMs()),
      calls: this.history.calls.length,
      faults: faults.map(({ text }) => text),
    };
    return { name, report, violation: this.#violation, faults, story: this.#story };
  }

  readonly narrate: Narrate = (text, actor) => {
    if (!this.#options.isNarrated || this.#isOver) return;
    this.#story.push({ atMs: this.#elapsedMs(), text: this.#fleet.named(text()), actor });
  };

  now(): number {
    return this.world.now / 1_000;
  }

  wall(): number {
    return WALL_START + this.now() + this.dateOffsetMs;
  }

  after(delayMs: number, callback: () => void): Timer {
    const { world } = this;
    const event = world.plan(world.now + Math.ceil(delayMs * 1_000), undefined, "timer", callback);
    return {
      cancel: () => {
        event.run = undefined;
      },
    };
  }

  sleep(durationMs: number): Promise<void> {
    return new Promise((resolve) => this.after(durationMs, resolve));
  }

  entrances(): readonly HostProgram[] {
    return this.#programs.filter(({ isOpen }) => isOpen);
  }

  nextCallNumber(): number {
    this.#calls += 1;
    return this.#calls;
  }

  onCall(number: number, arrivalUs: number): void {
    this.#schedule.onCall(number, arrivalUs);
  }

  onProblem(problem: Error, source: string): void {
    this.problems.push(problem);
    // Every node keeps reporting a store in trouble, which the story has told already.
    if ((problem as GrapevineError).short === "store_unavailable") return;
    this.narrate(() => `${source} reports ${describeThrown(problem)}`);
  }

  async settle(): Promise<void> {
    this.narrate(() => "all faults end");
    this.#schedule.end();
    await this.#awaitAgreement();
    this.#fail(await awaitDelivery(this));
  }

  async #direct(scenario: Scenario): Promise<void> {
    const { timeLimitMs } = this.#options.settings;
    await this.#awaitAgreement();
    this.#startedAtMs = this.now();
    this.#story.length = 0;
    this.#schedule.start();
    this.after(timeLimitMs / 2, () => this.#schedule.end());
    const limit = this.after(timeLimitMs, () => this.#fail(this.#overdue()));
    try {
      await scenario(createMesh(this));
    } catch (cause) {
      const rule = `threw ${(cause as Error | undefined)?.name}`;
      this.#fail({ rule, text: `the scenario threw ${describeThrown(cause)}`, cause });
      return;
    }
    limit.cancel();
    this.#schedule.end();
    this.#fail(await awaitDelivery(this));
    this.#isOver = true;
  }

  /** Promises settle after each event, so that what it sets off happens at its time, in its process. */
  async #drive(): Promise<void> {
    const { world } = this;
    try {
      for (let events = 1; !this.#isOver && world.step(); events += 1) {
        // A tick that a microtask asks for comes after all microtasks.
        const wait = events % EVENTS_IN_ROW_MAX === 1 ? realImmediate : realNextTick;
        do await new Promise((resolve) => wait(resolve));
        while (world.endTurn());
      }
    } catch (cause) {
      const text = `a node cannot go on after the uncaught ${describeThrown(cause)}`;
      this.#fail({ rule: "uncaught", text, cause });
    }
  }

  async #awaitAgreement(): Promise<void> {
    const fleet = this.#fleet;
    const until = this.now() + AGREEMENT_MS_MAX;
    const isAgreed = () =>
      this.entrances().length === fleet.hosts.length &&
      looksSettled(fleet) &&
      disagreements(fleet).length === 0;
    do {
      while (!isAgreed() && this.now() < until) await this.sleep(AGREEMENT_POLL_MS);
      await this.sleep(HANDOVER_MS);
    } while (!isAgreed() && this.now() < until);
    if (isAgreed()) return;
    const what = `the nodes do not agree after ${describeDuration(AGREEMENT_MS_MAX)} without faults`;
    this.#fail({ rule: "disagreement", text: `${what}: ${disagreements(fleet).join("; ")}` });
  }

  #overdue(): Violation {
    const limit = describeDuration(this.#options.settings.timeLimitMs);
    const [call] = this.waiting;
    const why =
      call === undefined
        ? "No call is under way; if it needs longer, raise timeLimitMs."
        : `It waits for ${describeCall(call.method, call.args())} on the key ${call.target.key}.`;
    return { rule: "overdue", text: `the scenario has not ended after ${limit}. ${why}` };
  }

  #onTrace(event: TraceEvent): void {
    if (event.kind === "stop") {
      for (const listener of this.#programs[event.node]?.endListeners ?? []) listener();
    } else if (event.kind === "start") this.narrate(() => `n${event.node} starts`);
    else if (event.kind === "resumed") this.narrate(() => `n${event.node} runs again`);
    else if (event.kind === "belief" && event.belief === "dead") {
      this.narrate(() => `n${event.node} takes n${event.subject} for dead`);
    }
  }

  #fail(violation: Violation | undefined): void {
    if (violation === undefined || this.#isOver) return;
    this.#violation = violation;
    this.#isOver = true;
  }

  #elapsedMs(): number {
    return this.now() - this.#startedAtMs;
  }
}
