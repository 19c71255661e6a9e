/** Random programs for a durable actor. A script is the plan of one turn, as plain data. */
import type { Random } from "../../core/seams.ts";
import { ODD_VALUES } from "./values.ts";

export const KEYS = ["a", "b", "\u{1f347}"];
/** The first two are fields of state(), and the others are not. */
const FIELDS = ["left", "right", "extra", "constructor"];
const NAMES = ["x", "y", "z"];
/** How code that runs later reaches the state: through `ctx`, or through a reference taken earlier. */
const ROUTES = ["ctx", "root", "nested", "factory"] as const;

export type Route = (typeof ROUTES)[number];

/** Steps whose order does not matter, so that parallel branches may take them. */
export type Commuting =
  | { readonly op: "debit"; readonly cents: number; readonly route: Route }
  | { readonly op: "sleep"; readonly ms: number }
  | { readonly op: "after"; readonly ms: number; readonly script: Script };

export type Step =
  | Commuting
  | { readonly op: "set"; readonly field: string; readonly value: number; readonly route: Route }
  | { readonly op: "delete" | "grow"; readonly field: string; readonly route: Route }
  | { readonly op: "alias"; readonly field: string; readonly from: string }
  | { readonly op: "put"; readonly name: string; readonly value: number }
  | { readonly op: "remove" | "cancel"; readonly name: string }
  | { readonly op: "send"; readonly key: string; readonly script: Script }
  | { readonly op: "remind"; readonly name: string; readonly ms: number; readonly script: Script }
  | { readonly op: "parallel"; readonly branches: readonly (readonly Step[])[] }
  | { readonly op: "throw" };

export interface Script {
  readonly id: number;
  readonly steps: readonly Step[];
  readonly throws: boolean;
}

export class ScriptWriter {
  readonly #random: Random;
  #lastId = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.below(items.length)] as Item;
  }

  script(depth = 0): Script {
    this.#lastId += 1;
    const id = this.#lastId;
    const throws = this.#random.below(depth === 0 ? 3 : 8) === 0;
    const steps = this.#some(4, () => this.#step(depth));
    if (throws) steps.push(this.#failure(depth));
    else if (this.#random.below(3) === 0) {
      const branch = () => this.#some(3, () => this.#commuting(depth));
      steps.push({ op: "parallel", branches: [branch(), branch()] });
    }
    return { id, steps, throws };
  }

  /** One branch throws, and the others go on: between later turns, and during them. */
  #failure(depth: number): Step {
    const late = (): Step[] => [
      { op: "sleep", ms: 2 + this.#random.below(25) },
      ...this.#some(4, () => this.#step(depth)),
    ];
    const failing: Step[] = [{ op: "sleep", ms: this.#random.below(2) }, { op: "throw" }];
    return { op: "parallel", branches: [failing, ...this.#some(3, late)] };
  }

  #commuting(depth: number): Commuting {
    const random = this.#random;
    const kind = random.below(depth < 2 ? 4 : 3);
    if (kind === 0) return { op: "sleep", ms: random.below(8) };
    if (kind === 3) return { op: "after", ms: random.below(20), script: this.script(depth + 1) };
    return { op: "debit", cents: 1 + random.below(100), route: this.pick(ROUTES) };
  }

  #step(depth: number): Step {
    const random = this.#random;
    const field = this.pick(FIELDS);
    const name = this.pick(NAMES);
    const route = this.pick(ROUTES);
    const value = random.below(ODD_VALUES.length);
    const steps: (() => Step)[] = [
      () => this.#commuting(depth),
      () => this.#commuting(depth),
      () => ({ op: "set", field, value, route }),
      () => ({ op: "set", field, value, route }),
      () => ({ op: "grow", field, route }),
      () => ({ op: "delete", field, route }),
      () => ({ op: "alias", field, from: this.pick(FIELDS) }),
      () => ({ op: "put", name, value }),
      () => ({ op: this.pick(["remove", "cancel"] as const), name }),
      () => ({ op: "send", key: this.pick(KEYS), script: this.script(depth + 1) }),
      () => ({ op: "remind", name, ms: random.below(60), script: this.script(depth + 1) }),
    ];
    return this.pick(depth < 2 ? steps : steps.slice(0, -2))();
  }

  #some<Item>(most: number, create: () => Item): Item[] {
    return Array.from({ length: this.#random.below(most + 1) }, create);
  }
}
