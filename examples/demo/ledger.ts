/** Compares what each cart holds with what its shopper has added. */

export type CartOutcome =
  | {
      readonly key: string;
      readonly added: number;
      readonly quantity: number;
      readonly pid: number;
    }
  | { readonly error: string };

export class Ledger {
  #added = 0;
  #repeated = 0;
  #moves = 0;
  /** The process that last answered for each cart. */
  readonly #hosts = new Map<string, number>();
  readonly #wrongCarts = new Set<string>();

  get isRight(): boolean {
    return this.#added > 0 && this.#wrongCarts.size === 0;
  }

  take(outcome: CartOutcome): void {
    if ("error" in outcome) {
      this.#repeated += 1;
      return;
    }
    const { key, added, quantity, pid } = outcome;
    this.#added += 1;
    if (quantity !== added) this.#wrongCarts.add(key);
    if ((this.#hosts.get(key) ?? pid) !== pid) this.#moves += 1;
    this.#hosts.set(key, pid);
  }

  /** The summary at the end of the demo. */
  describe(): string {
    const { size } = this.#wrongCarts;
    const verdict = size === 0 ? "no item was lost or doubled" : `${size} CARTS ARE WRONG`;
    return (
      `${this.#added} items in ${this.#hosts.size} carts, which changed hosts ${this.#moves} times; ` +
      `${this.#repeated} calls had to be repeated; ${verdict}`
    );
  }
}
