/**
 * What was sent of a request to an HTTP/2 instance, in case it crosses a GOAWAY. Credit for these bytes has been
 * returned, so they have a budget of their own. A request without a copy is left to the retries of its caller.
 */
import { Kept } from "../bytes/kept.ts";
import { type ByteBudget, budgetPerNode } from "./byte-budget.ts";

/** For all copies of a thread. They may take twice as much memory. */
const COPIED_BYTES_MAX = 16 * 1024 * 1024;

const budgetOf = budgetPerNode();

export class RequestCopy extends Kept {
  readonly #budget: ByteBudget;

  constructor(clock: object) {
    super();
    this.#budget = budgetOf(clock);
  }

  override add(at: number, length: number): void {
    if (this.#budget.usedBytes + length > COPIED_BYTES_MAX) this.drop();
    else super.add(at, length);
    if (this.isWhole) this.#budget.usedBytes += length;
  }

  override clear(): void {
    if (this.isWhole) this.#budget.usedBytes -= this.length;
    super.clear();
  }
}
