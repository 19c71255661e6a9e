/**
 * Decides when faults happen. Nobody knows how long a scenario takes, so they follow its progress:
 * each call, and each second, may set one off. What it is depends only on the seed and its id ("c3":
 * with the third call; "t5": in the fifth second), so leaving one out does not change the others.
 */
import { Draws } from "../sim/engine/draws.ts";
import { FaultSite } from "../sim/faults/fault-site.ts";
import { MachineFaults } from "../sim/faults/machine-faults.ts";
import { PathFaults } from "../sim/faults/network-faults.ts";
import { describeFault, type NamedFault } from "../sim/faults/phrases.ts";
import type { Fleet } from "../sim/node/fleet.ts";
import type { FaultKind } from "./api.ts";
import type { FaultyStore } from "./faulty-store.ts";

export interface ScheduleOptions {
  readonly fleet: Fleet;
  readonly store: FaultyStore;
  readonly kinds: readonly FaultKind[];
  /** Undefined for all ids. */
  readonly only: readonly string[] | undefined;
  readonly onFault: (id: string, text: string) => void;
}

const FAULT_DRAWS = 0xfa17;
const CHANCE_PER_SECOND = 0.1;
const CHANCE_PER_CALL_MIN = 0.02;
/** About as long as a call takes, so that a fault hits any of its steps. */
const CALL_US = 6_000;
/** The mesh rides out a short fault; during a long one, other nodes take over the keys. */
const SHORT_MS = [100, 3_000] as const;
const LONG_MS = [7_000, 15_000] as const;
const RESTART_MS = [2_000, 8_000] as const;

export class FaultSchedule {
  readonly #options: ScheduleOptions;
  readonly #site: FaultSite;
  readonly #machines: MachineFaults;
  readonly #paths: PathFaults;
  /** When each machine recovers from its crash, restart or freeze. */
  readonly #busyUntilUs = new Map<number, number>();
  #isOver = false;

  constructor(options: ScheduleOptions) {
    this.#options = options;
    this.#site = new FaultSite(options.fleet);
    this.#machines = new MachineFaults(this.#site);
    this.#paths = new PathFaults(this.#site);
  }

  start(second = 1): void {
    if (this.#isOver) return;
    const { world } = this.#options.fleet;
    const draws = new Draws(world.seed, FAULT_DRAWS, 0, second);
    if (draws.chance(CHANCE_PER_SECOND)) {
      this.#plan(`t${second}`, world.now + draws.between(0, 1_000_000), draws);
    }
    world.plan(world.now + 1_000_000, undefined, "fault", () => this.start(second + 1));
  }

  onCall(number: number, arrivalUs: number): void {
    const draws = new Draws(this.#options.fleet.world.seed, FAULT_DRAWS, 1, number);
    // Early calls are hit more often, so that short scenarios meet faults too.
    if (!draws.chance(Math.max(CHANCE_PER_CALL_MIN, 1.5 / (number + 2)))) return;
    // Some precede the call, which then finds a store that is in trouble already.
    this.#plan(`c${number}`, arrivalUs + draws.between(-CALL_US / 2, CALL_US), draws);
  }

  /** Ends the faults that last, and begins no more. */
  end(): void {
    this.#isOver = true;
    this.#site.endAll();
  }

  #plan(id: string, atUs: number, draws: Draws): void {
    const { fleet, kinds, only, onFault } = this.#options;
    if (kinds.length === 0) return;
    // One that is left out is an event too, because the order of simultaneous events depends on all.
    fleet.world.plan(atUs, undefined, "fault", () => {
      if (this.#isOver || only?.includes(id) === false) return;
      const fault = this.#begin(draws.pick(kinds), draws);
      if (fault !== undefined) onFault(id, describeFault(fault));
    });
  }

  /** Returns undefined if the machine is down or frozen already. */
  #begin(kind: FaultKind, draws: Draws): NamedFault | undefined {
    const { hosts, world } = this.#options.fleet;
    const { index: node, name, version } = draws.pick(hosts);
    const [least, most] = kind === "restart" ? RESTART_MS : draws.pick([SHORT_MS, LONG_MS]);
    const forMs = draws.between(least, most);
    if (kind === "partition") return this.#partition(forMs, draws);
    if (kind === "store")
      return this.#troubleStore(draws.chance(0.3) ? node : undefined, forMs, draws);
    if ((this.#busyUntilUs.get(node) ?? -1) >= world.now) return undefined;
    this.#busyUntilUs.set(node, world.now + forMs * 1_000);
    const [event, named] = [
      { atMs: 0, node, forMs },
      { nodes: [name], forMs },
    ];
    if (kind === "crash") {
      const how = draws.pick(["kill", "power"] as const);
      this.#machines.crash({ ...event, kind, how, disk: "kept" });
      return { ...named, kind, how };
    }
    if (kind === "restart") this.#machines.leave({ ...event, kind: "leave", version });
    else this.#machines.pause({ ...event, kind: "pause", resume: draws.pick(["timers", "io"]) });
    return { ...named, kind };
  }

  #partition(forMs: number, draws: Draws): NamedFault {
    const { length } = this.#options.fleet.hosts;
    const left = draws.distinct(draws.between(1, length >> 1), length);
    const oneWay = draws.chance(0.2);
    this.#paths.partition({ kind: "partition", atMs: 0, left, forMs, oneWay });
    return { kind: "partition", nodes: this.#namesOf(left), forMs, oneWay };
  }

  #troubleStore(node: number | undefined, forMs: number, draws: Draws): NamedFault {
    const { troubles } = this.#options.store;
    const trouble = { node, how: draws.pick(["down", "loses answers", "late"] as const) };
    const nodes = node === undefined ? [] : [node];
    troubles.add(trouble);
    this.#site.during("store", forMs, nodes, undefined, () => troubles.delete(trouble));
    return { kind: "store", nodes: this.#namesOf(nodes), forMs, how: trouble.how };
  }

  #namesOf(nodes: readonly number[]): string[] {
    return nodes.map((node) => this.#site.host(node).name);
  }
}
