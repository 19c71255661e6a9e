/** Counts the bytes that the requests of one node hold for one purpose, in one thread. */

export interface ByteBudget {
  usedBytes: number;
}

/**
 * Returns a function that finds the budget of a node. Its clock identifies it: each thread has one,
 * and so has each of the nodes that a simulation runs in the same thread.
 */
export function budgetPerNode(): (clock: object) => ByteBudget {
  const budgets = new WeakMap<object, ByteBudget>();
  return (clock) => {
    const known = budgets.get(clock);
    if (known !== undefined) return known;
    const budget = { usedBytes: 0 };
    budgets.set(clock, budget);
    return budget;
  };
}
