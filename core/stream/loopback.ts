/** Carries streams from a node to its own instances. Runs are read back at the end of the turn. */

import { assert } from "../assert.ts";
import { buffer } from "../bytes/arena.ts";
import type { NodeId } from "../types.ts";
import { type AcceptStream, Carrier } from "./carrier.ts";
import type { Stream, StreamEnd } from "./stream.ts";

const ID_MAX = 0x7fff_ffff;

export class Loopback extends Carrier {
  readonly isFull = false;
  readonly #accept: AcceptStream;
  readonly #schedule: (callback: () => void) => void;
  readonly #runTurn = () => this.#turn();
  #runs: Buffer[] = [];
  #isScheduled = false;
  #lastId: number;
  #successor: Loopback | undefined;

  /** `schedule` runs the callback at the end of the event-loop turn. */
  constructor(
    self: NodeId,
    schedule: (callback: () => void) => void,
    accept: AcceptStream,
    lastId = 0,
  ) {
    super(self);
    this.#lastId = lastId;
    this.#schedule = schedule;
    this.#accept = accept;
  }

  /** A busy agent uses up the ids within days. Open streams stay here, and new ones go to a successor. */
  override open(end: StreamEnd): Stream {
    if (this.#lastId < ID_MAX) return super.open(end);
    if (this.#successor === undefined || this.#successor.#lastId === ID_MAX) {
      this.#successor = new Loopback(this.peer, this.#schedule, this.#accept);
    }
    return this.#successor.open(end);
  }

  protected takeStreamId(): number {
    this.#lastId += 1;
    return this.#lastId;
  }

  protected flushSoon(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#schedule(this.#runTurn);
  }

  protected sendRun(at: number, end: number): void {
    const run = Buffer.allocUnsafe(end - at);
    buffer.copy(run, 0, at, end);
    this.#runs.push(run);
  }

  protected accept(stream: Stream, word: number, at: number, end: number): void {
    this.#accept(stream, word, at, end);
  }

  protected throwLater(error: unknown): void {
    this.#schedule(() => {
      throw error;
    });
  }

  #turn(): void {
    this.flush();
    const runs = this.#runs;
    this.#runs = [];
    this.#isScheduled = false;
    for (const run of runs) {
      const rule = this.receive(run);
      assert(rule === undefined, `the loopback: ${rule}`);
    }
    this.beginTurn();
  }
}
