/**
 * A process on a machine whose CPU is used up by others: it gets the CPU only occasionally, for a
 * short slice in which it can do only so much. Between two slices nothing in it runs; packets queue
 * in its sockets and its timers expire. The waits are drawn from an exponential distribution with a
 * counter-based key, so that two programs with the same key and settings are starved at the same
 * times.
 */
import { drawExponential } from "./draws.ts";
import type { Lane, ResumeOrder } from "./lane.ts";
import type { World } from "./world.ts";

/** Identifies the draws of starvation; combined with the seed and the node, it yields their key. */
export const STARVATION = 0x57a2;

export interface Starvation {
  /** Mean time without the CPU. */
  readonly blockMs: number;
  /** Length of a slice with the CPU. */
  readonly runMs: number;
  /** The cost of each event; events that do not fit into a slice wait for the next one. */
  readonly costUs: number;
  /** What runs first in a slice. */
  readonly resume: ResumeOrder;
}

export class Starver {
  readonly #world: World;
  readonly #lane: Lane;
  readonly #key: number;
  readonly #shape: Starvation;
  readonly #onBlock: () => void;
  #blocks = 0;
  #isBlocking = false;
  #isOver = false;

  /** `onBlock` is called before the CPU is taken away. */
  constructor(
    world: World,
    lane: Lane,
    key: number,
    shape: Starvation,
    onBlock: () => void = () => {},
  ) {
    this.#world = world;
    this.#lane = lane;
    this.#key = key;
    this.#shape = shape;
    this.#onBlock = onBlock;
    lane.costUs = shape.costUs;
    this.#block();
  }

  end(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#lane.costUs = 0;
    this.#give();
  }

  #block(): void {
    if (this.#isOver || this.#lane.isOver) return;
    // Another fault has paused the process and will also resume it.
    if (this.#lane.isPaused) {
      this.#later(this.#shape.runMs * 1_000, () => this.#block());
      return;
    }
    this.#blocks += 1;
    this.#onBlock();
    this.#world.pause(this.#lane);
    const forUs = drawExponential(this.#key, this.#blocks, this.#shape.blockMs * 1_000);
    this.#isBlocking = true;
    this.#later(forUs, () => {
      this.#give();
      this.#later(this.#shape.runMs * 1_000, () => this.#block());
    });
  }

  #later(afterUs: number, callback: () => void): void {
    this.#world.plan(this.#world.now + afterUs, undefined, "fault", () => {
      if (!this.#isOver) callback();
    });
  }

  #give(): void {
    if (!this.#isBlocking) return;
    this.#isBlocking = false;
    if (!this.#lane.isOver) this.#world.resume(this.#lane, this.#shape.resume);
  }
}
