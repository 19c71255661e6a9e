/**
 * The simulator's own test: deliberate faults in the protocol, each of which it must find. A few
 * run here; `npm run mutants` runs them all.
 */
import { transformSync } from "esbuild";
import { describe, expect, it } from "vitest";
import { readMutant, readMutants } from "./mutants/mutant.ts";
import { applyHunks, readPatch } from "./mutants/patch.ts";
import { mutated } from "./mutants/tree.ts";

const HEADER = "Breaks: the second line\nFailure mode: none\nProfile: mixed\nSeeds: 4\n";
const DIFF = "--- a/x.ts\n+++ b/x.ts\n@@ -1,3 +1,3 @@\n a\n-b\n+B\n c\n";

describe("a mutant's patch", () => {
  const [file] = readPatch(HEADER + DIFF);

  it("changes its target, wherever that has moved", () => {
    expect(applyHunks("0\na\nb\nc\n", file as never)).toBe("0\na\nB\nc\n");
  });

  it.each([
    ["nowhere", "a\nx\nc\n"],
    ["more than once", "a\nb\nc\na\nb\nc\n"],
  ])("is refused if it matches %s, showing the expected lines", (places, source) => {
    expect(() => applyHunks(source, file as never)).toThrow(
      `the patch matches ${places} in x.ts: it expects\na\nb\nc`,
    );
  });

  it.each([
    [
      "without a failure mode",
      HEADER.replace("mode", "mood") + DIFF,
      'has no line "Failure mode: …"',
    ],
    ["without seeds", HEADER.replace("4", "few") + DIFF, '"Seeds" is not a number'],
    ["without a change", HEADER, "changes nothing"],
  ])("is refused %s, with its name", (_what, text, message) => {
    expect(() => readMutant("odd", text)).toThrow(`mutant odd`);
    expect(() => readMutant("odd", text)).toThrow(message);
  });
});

describe("every mutant", () => {
  const mutants = readMutants();

  it("is one of twenty or more", () => {
    expect(mutants.length).toBeGreaterThanOrEqual(20);
  });

  it.each(mutants.map(({ name, files }) => [name, files] as const))(
    "%s applies, and parses",
    (_name, files) => {
      for (const file of files)
        expect(transformSync(mutated(file), { loader: "ts" }).code).not.toBe("");
    },
  );
});
