/**
 * Splits requests by weight with smooth weighted round robin: at any time, each share is exact to
 * within one request, and small shares are spread evenly. Each agent starts at a random position,
 * so that many agents do not send their first request to the same one.
 */
import type { Random } from "../../core/seams.ts";

const FIRST_STEPS_MAX = 1_024;

export class Split<Choice> {
  readonly #choices: readonly Choice[];
  readonly #weights: readonly number[];
  readonly #total: number;
  readonly #current: number[];

  constructor(choices: readonly Choice[], weights: readonly number[], random: Random) {
    const used = choices.map((_, at) => at).filter((at) => (weights[at] ?? 0) > 0);
    this.#choices = used.map((at) => choices[at] as Choice);
    this.#weights = used.map((at) => weights[at] as number);
    this.#total = this.#weights.reduce((sum, weight) => sum + weight, 0);
    this.#current = this.#weights.map(() => 0);
    if (this.#choices.length < 2) return;
    for (let left = random.below(FIRST_STEPS_MAX); left > 0; left -= 1) this.next();
  }

  /** Returns undefined if all weights are 0. */
  next(): Choice | undefined {
    if (this.#choices.length < 2) return this.#choices[0];
    const current = this.#current;
    let best = 0;
    for (let at = 0; at < current.length; at += 1) {
      const value = (current[at] as number) + (this.#weights[at] as number);
      current[at] = value;
      if (value > (current[best] as number)) best = at;
    }
    (current[best] as number) -= this.#total;
    return this.#choices[best];
  }
}
