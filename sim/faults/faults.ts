/**
 * Executes the faults of the plan and ends each after its duration. Everything is reported to the
 * trace, so that checkers know what to excuse, and counted, so that a scenario can prove that its
 * faults occurred.
 */

import type { Fleet } from "../node/fleet.ts";
import type { PlanEvent } from "../plans/event.ts";
import type { Broken } from "../plans/plan.ts";
import type { Workload } from "../workload/workload.ts";
import { type EventOf, FaultSite, type Undo } from "./fault-site.ts";
import { MachineFaults } from "./machine-faults.ts";
import { PathFaults } from "./network-faults.ts";

export class Faults {
  readonly #site: FaultSite;
  readonly #machines: MachineFaults;
  readonly #paths: PathFaults;
  readonly #workload: Workload;
  #isHealed = false;

  constructor(fleet: Fleet, workload: Workload) {
    this.#site = new FaultSite(fleet);
    this.#machines = new MachineFaults(this.#site);
    this.#paths = new PathFaults(this.#site);
    this.#workload = workload;
    for (const event of fleet.plan.events) {
      if (event.kind !== "crash" || event.disk !== "rolled back") continue;
      this.#site.host(event.node).disk.keepsSnapshot = true;
    }
  }

  get counts(): ReadonlyMap<string, number> {
    return this.#site.counts;
  }

  /** Schedules all events of the plan, relative to `startUs`. */
  schedule(startUs: number): void {
    const { world, plan } = this.#site.fleet;
    for (const event of plan.events) {
      world.plan(startUs + event.atMs * 1_000, undefined, "fault", () => this.#begin(event));
    }
  }

  /**
   * Ends all active faults and starts every machine that is down. Then breaks, permanently, the
   * machines that the plan leaves broken.
   */
  heal(): void {
    this.#isHealed = true;
    const site = this.#site;
    const { hosts, plan } = site.fleet;
    site.endAll();
    const broken = new Set(plan.broken?.map(({ node }) => node));
    // Documents of a member that stays dead are kept until their lease ends by each node's clock.
    if (broken.size > 0) this.#machines.setClocksRight();
    for (const host of hosts) if (!broken.has(host.index)) site.powerUp(host);
    for (const each of plan.broken ?? []) this.#breakForGood(each);
  }

  #breakForGood({ node, how }: Broken): void {
    const site = this.#site;
    const host = site.host(node);
    host.isBroken = true;
    site.count(`left broken: ${how}`);
    const undo = this.#broken(node, how);
    site.during(`broken ${how}`, 0, [node], undefined, undo);
  }

  #broken(node: number, how: Broken["how"]): Undo {
    const site = this.#site;
    const host = site.host(node);
    if (how === "power") return host.agent === undefined ? () => {} : site.powerDown(host);
    if (how === "cut") return site.cut([node], undefined, false, "cut");
    if (how === "deaf") return site.cut([node], undefined, true, "cut");
    const { agent } = host;
    if (agent === undefined || agent.lane.isPaused) return () => {};
    site.fleet.world.pause(agent.lane);
    site.fleet.emit({ kind: "paused", node });
    return () => site.fleet.world.resume(agent.lane, "timers");
  }

  #begin(event: PlanEvent): void {
    // A plan may be longer than its run.
    if (this.#isHealed) return;
    switch (event.kind) {
      case "partition":
      case "path":
      case "swizzle":
      case "reset":
      case "half-open":
        this.#onPath(event);
        return;
      case "register":
      case "deregister":
        this.#workload.registration(event);
        return;
      case "apply":
      case "revoke":
        this.#operate(event);
        return;
      case "overload":
        this.#site.count("overload");
        this.#workload.overload(event);
        this.#site.during("overload", event.forMs, [event.node], undefined, () => {});
        return;
      default:
        this.#onMachine(event);
    }
  }

  /** A command to an agent that is down or leaving fails, and one to a paused agent waits. */
  #operate(event: EventOf<"apply" | "revoke">): void {
    const { world } = this.#site.fleet;
    const { agent } = this.#site.host(event.node);
    if (agent === undefined) return;
    world.plan(world.now, agent.lane, "application", () => {
      if (agent.node.isLeaving) return;
      this.#site.count(event.kind);
      if (event.kind === "revoke") agent.rules.revoke();
      else agent.rules.apply(event.policy, event.isDeletion);
    });
  }

  #onPath(event: PlanEvent): void {
    if (event.kind === "partition") this.#paths.partition(event);
    else if (event.kind === "path") this.#paths.path(event);
    else if (event.kind === "swizzle") this.#paths.swizzle(event);
    else if (event.kind === "reset") this.#paths.reset(event);
    else if (event.kind === "half-open") this.#paths.halfOpen(event);
  }

  #onMachine(event: PlanEvent): void {
    if (event.kind === "crash") this.#machines.crash(event);
    else if (event.kind === "zone") this.#machines.zone(event);
    else if (event.kind === "join") this.#machines.join(event);
    else if (event.kind === "leave") this.#machines.leave(event);
    else if (event.kind === "pause") this.#machines.pause(event);
    else if (event.kind === "slow") this.#machines.slow(event);
    else if (event.kind === "starve") this.#machines.starve(event);
    else if (event.kind === "swap") this.#machines.swap(event);
    else if (event.kind === "clock") this.#machines.clock(event);
    else if (event.kind === "disk") this.#machines.disk(event);
    else if (event.kind === "application") this.#machines.application(event);
    else if (event.kind === "sockets") this.#machines.sockets(event);
    else if (event.kind === "byzantine") this.#machines.byzantine(event);
    else if (event.kind === "clone") this.#machines.clone(event);
  }
}
