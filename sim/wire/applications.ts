/**
 * What the callers and instances of a machine share. They run in a process of their own, which goes
 * on while the agent is paused.
 */
import { hash32 } from "../../core/hash.ts";
import type { Random } from "../../core/seams.ts";
import { drawBelow, drawFloat, streamKey } from "../engine/draws.ts";
import type { Lane } from "../engine/lane.ts";
import type { World } from "../engine/world.ts";
import type { Fleet } from "../node/fleet.ts";
import type { Loop, SimSocket } from "./socket.ts";

/** Legal behaviour that is easy to get wrong. It must not cost any other request its response. */
export const QUIRKS = [
  ...["caller aborts", "caller stops sending", "caller stalls", "caller pipelines"],
  ...["caller half-closes", "caller closes", "caller uses CONNECT"],
  ...["caller upgrades", "caller expects 100", "caller sends late"],
  ...["instance answers early", "instance reads no more", "instance stalls", "instance hints"],
  ...["instance closes", "body until close"],
] as const;
export type Quirk = (typeof QUIRKS)[number];

const TURN_US_MAX = 200;
const STALL_MS_MAX = 400;
/** A shared connection is read most of the time. */
const STALL_EVERY_MS = 2_000;
const WINDOWS_BYTES = [4_000, 65_535, 1_000_000];

export function loopOf(world: World, lane: Lane, random: Random): Loop {
  return {
    after(ms, run) {
      const at = world.now + Math.round(ms * 1_000) + random.below(TURN_US_MAX);
      world.plan(at, lane, ms === 0 ? "socket" : "timer", run);
    },
  };
}

export class Applications {
  readonly fleet: Fleet;
  readonly node: number;
  readonly loop: Loop;
  readonly #random: Random;
  readonly #stalledAt = new WeakMap<SimSocket, number>();

  constructor(fleet: Fleet, lane: Lane, random: Random) {
    this.fleet = fleet;
    this.node = lane.host;
    this.loop = loopOf(fleet.world, lane, random);
    this.#random = random;
  }

  get nowMs(): number {
    return this.fleet.world.now / 1_000;
  }

  /** Depends on the request alone, so that it stays the same while a plan is shrunk. */
  has(quirk: Quirk, request: string): boolean {
    const isDrawn = drawFloat(this.#keyOf(request), hash32(quirk)) < this.#quirks;
    if (isDrawn) this.fleet.mark(quirk);
    return isDrawn;
  }

  /** The n-th draw for a request: an integer from 0 to bound - 1. */
  below(bound: number, request: string, counter: number): number {
    return drawBelow(this.#keyOf(request), counter, bound);
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.below(items.length)] as Item;
  }

  drawWindowBytes(): number {
    return this.pick(WINDOWS_BYTES);
  }

  readonly onInvalidResponse = (flaw: string): void => {
    const { fleet, node } = this;
    fleet.emit({ kind: "outcome", node, request: "?", status: 0, error: "invalid", flaw });
  };

  /** Reads nothing for a while. */
  stall(socket: SimSocket): void {
    if (this.nowMs - (this.#stalledAt.get(socket) ?? 0) < STALL_EVERY_MS) return;
    this.#stalledAt.set(socket, this.nowMs);
    socket.pause();
    this.loop.after(1 + this.#random.below(STALL_MS_MAX), () => socket.resume());
  }

  get #quirks(): number {
    return this.fleet.plan.wire?.quirks ?? 0;
  }

  #keyOf(request: string): number {
    return streamKey(this.fleet.plan.seed, this.node, hash32(request));
  }
}
