/**
 * Deliberate faults in the protocol, each of which the simulator must find. A few run here;
 * `npm run mutants` runs all.
 */
import { describe, expect, it } from "vitest";
import { hunt } from "../sim/mutants/hunt.ts";
import { readMutants } from "../sim/mutants/mutant.ts";
import { createTree } from "../sim/mutants/tree.ts";

const CONTROL_SEEDS = 2;

describe("the simulator", () => {
  const quick = readMutants().filter(({ isQuick }) => isQuick);

  it.each(quick.map((mutant) => [mutant.name, mutant] as const))(
    "finds %s by an invariant",
    { timeout: 300_000 },
    async (_name, { files, profile, seeds }) => {
      const tree = createTree(files);
      try {
        const { find } = await hunt(tree, profile, seeds);
        expect(find?.invariants).toMatch(/^[SL]-/);
      } finally {
        tree.remove();
      }
    },
  );

  it("finds nothing in the source as it is", { timeout: 300_000 }, async () => {
    const tree = createTree([]);
    try {
      expect((await hunt(tree, "mixed", CONTROL_SEEDS)).find).toBeUndefined();
    } finally {
      tree.remove();
    }
  });
});
