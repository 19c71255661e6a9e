/**
 * The bounded run: the whole corpus, then about a second of new inputs per target. The inputs are
 * the same each time, so that only a change can make it fail. `npm run fuzz` looks for new ones.
 */
import { afterAll, describe, expect, it } from "vitest";
import { corpusOf } from "../fuzz/corpus.ts";
import { checkInTime, type FuzzFailure, fuzz } from "../fuzz/run.ts";
import { TARGETS } from "../fuzz/targets.ts";

const TARGET_MS = 1_000;
const SEED = 20_261_122;
/** Time limit for all of it on a busy machine. */
const PATIENCE_MS = 60_000;

/** Inputs and errors may have 100 KB; `npm run fuzz` saves the whole input. */
function described({ error, input }: FuzzFailure): string {
  const hex = Buffer.from(input).toString("hex");
  return `${error.slice(0, 4_000)}\n${input.length} bytes: ${hex.slice(0, 4_000)}`;
}

describe.each(TARGETS.map((target) => [target.name, target] as const))("%s", (_name, target) => {
  afterAll(() => target.close?.(), PATIENCE_MS);

  it(
    "holds for its seeds and the corpus, whole and byte by byte",
    async () => {
      const seeds = target.seeds();
      const inputs = [...seeds, ...corpusOf(target.name).map(({ input }) => input)];
      expect(seeds.length).toBeGreaterThan(0);
      for (const input of inputs) {
        await checkInTime(target, input, []);
        await checkInTime(
          target,
          input,
          Array.from(input.subarray(0, 2_000), (_byte, at) => at),
        );
      }
    },
    PATIENCE_MS,
  );

  it(
    "holds for inputs made from them",
    async () => {
      const { runs, failure } = await fuzz(target, TARGET_MS, SEED);
      expect(failure && described(failure)).toBeUndefined();
      expect(runs).toBeGreaterThan(0);
    },
    PATIENCE_MS,
  );
});
