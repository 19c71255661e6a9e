/**
 * Splits requests by weight. A cycle has as many requests as the weights add up to in lowest terms,
 * and gives each choice exactly its share. The order within each cycle is random: a fixed one would
 * send the same kind of request to the same choice whenever a client repeats a sequence.
 */
import type { Random } from "../../core/seams.ts";

export class Split<Choice> {
  readonly #choices: readonly Choice[];
  readonly #weights: readonly number[];
  readonly #random: Random;
  /** What each choice has yet to get in this cycle. Drawing from these shuffles a cycle of any length. */
  readonly #owed: number[];
  #left = 0;

  constructor(choices: readonly Choice[], weights: readonly number[], random: Random) {
    const used = choices.map((_, at) => at).filter((at) => (weights[at] ?? 0) > 0);
    const given = used.map((at) => weights[at] as number);
    const divisor = given.reduce(greatestCommonDivisor, 0);
    this.#choices = used.map((at) => choices[at] as Choice);
    this.#weights = given.map((weight) => weight / divisor);
    this.#owed = given.map(() => 0);
    this.#random = random;
  }

  /** Returns undefined if all weights are 0. */
  next(): Choice | undefined {
    if (this.#choices.length < 2) return this.#choices[0];
    if (this.#left === 0) this.#beginCycle();
    const owed = this.#owed;
    let at = 0;
    for (let draw = this.#random.below(this.#left); draw >= (owed[at] as number); at += 1) {
      draw -= owed[at] as number;
    }
    (owed[at] as number) -= 1;
    this.#left -= 1;
    return this.#choices[at];
  }

  #beginCycle(): void {
    for (let at = 0; at < this.#weights.length; at += 1) {
      const weight = this.#weights[at] as number;
      this.#owed[at] = weight;
      this.#left += weight;
    }
  }
}

function greatestCommonDivisor(one: number, other: number): number {
  return other === 0 ? one : greatestCommonDivisor(other, one % other);
}
