/**
 * A caller outside the mesh, which no fault kills. Its calls enter at any node; while some are under
 * way, further ones follow them, so that they keep their order.
 */
import type { ActorCaller } from "../core/actors/idempotent-call.ts";
import type { PromiseCall } from "../core/actors/promise-call.ts";
import { GrapevineError } from "../core/errors.ts";
import { Draws } from "../sim/engine/draws.ts";
import type { World } from "../sim/engine/world.ts";
import type { HostProgram } from "./host-program.ts";

export interface ClientWorld {
  readonly world: World;
  /** The nodes that take calls. */
  entrances(): readonly HostProgram[];
  /** Calls that have not ended. */
  readonly waiting: Set<PromiseCall>;
  nextCallNumber(): number;
  /** The call with this number will reach its node at this time. */
  onCall(number: number, arrivalUs: number): void;
  onProblem(problem: Error, source: string): void;
}

/** Most calls are quick, and some slow enough to be overtaken by several others. */
const LATENCIES_US_MAX = [500, 500, 3_000, 20_000];
const LATENCY_US_MIN = 50;
/** A node that is running explains a missed deadline within this time. */
const GRACE_MS = 250;
const CLIENT_DRAWS = 0xc11e;

export class Client implements ActorCaller {
  readonly #run: ClientWorld;
  #entrance: HostProgram | undefined;
  #underWay = 0;
  #lastArrivalUs = 0;

  constructor(run: ClientWorld) {
    this.#run = run;
  }

  now(): number {
    return this.#run.world.now / 1_000;
  }

  after(delayMs: number, callback: () => void): void {
    const { world } = this.#run;
    world.plan(world.now + Math.ceil(delayMs * 1_000), undefined, "workload", callback);
  }

  report(problem: Error): void {
    this.#run.onProblem(problem, "the scenario");
  }

  start(call: PromiseCall): void {
    const { world } = this.#run;
    const number = this.#run.nextCallNumber();
    const draws = new Draws(world.seed, CLIENT_DRAWS, number);
    const latencyUs = () => draws.between(LATENCY_US_MIN, draws.pick(LATENCIES_US_MAX));
    const arrivalUs = Math.max(world.now + latencyUs(), this.#lastArrivalUs + 1);
    this.#lastArrivalUs = arrivalUs;
    if (this.#underWay === 0 || this.#entrance?.isOpen !== true) {
      this.#entrance = draws.pick(this.#run.entrances());
    }
    const node = this.#entrance as HostProgram | undefined;
    const deliver = (answer: () => void) =>
      void world.plan(world.now + latencyUs(), undefined, "workload", answer);
    this.#run.onCall(number, arrivalUs);
    if (node === undefined) {
      deliver(() => call.fail(unreachable("no node is running", "no")));
      return;
    }
    const leftMs = call.dueAt - this.now();
    let copy: PromiseCall | undefined;
    this.#watch(call, node, deliver);
    call.hops = [];
    call.holder = {
      onGivenUp: () => {
        const cancel = () => copy?.giveUp("the caller's signal was aborted");
        world.plan(arrivalUs + 1, node.lane, "application", cancel);
      },
    };
    world.plan(arrivalUs, node.lane, "application", () => {
      copy = node.relay(call, node.now() + leftMs, deliver);
    });
  }

  /** Ends the call if its node dies or stays silent. */
  #watch(call: PromiseCall, node: HostProgram, deliver: (answer: () => void) => void): void {
    const { world, waiting } = this.#run;
    const onEnd = () =>
      deliver(() => call.fail(unreachable(`${node.name} stopped during the call`, "unknown")));
    const timer = world.plan(
      Math.ceil((call.dueAt + GRACE_MS) * 1_000),
      undefined,
      "workload",
      () =>
        call.fail(new GrapevineError("deadline_exceeded", `${node.name} did not answer in time`)),
    );
    this.#underWay += 1;
    waiting.add(call);
    node.endListeners.add(onEnd);
    call.tracker = {
      onSettled: () => {
        this.#underWay -= 1;
        waiting.delete(call);
        node.endListeners.delete(onEnd);
        timer.run = undefined;
      },
    };
  }
}

function unreachable(why: string, executed: "no" | "unknown"): GrapevineError {
  return new GrapevineError("agent_unreachable", why, { executed, retryable: true });
}
