/** A few seeds of `grapevine sim trust`, in which the operator makes each kind of mistake. */
import { expect, it } from "vitest";
import { withoutAmbient } from "../../lab/ambient.ts";
import { createKeyRing } from "../../lab/keys.ts";
import { runTrust } from "../../sim/trust/run.ts";

it("no revoked host returns, whatever the operator skips, repeats or restores", () => {
  const reports = [2, 6, 7].map((seed) => withoutAmbient(() => runTrust(seed, createKeyRing())));
  expect(reports.flatMap(({ violations }) => violations)).toEqual([]);
  expect(reports.flatMap(({ marks }) => Object.keys(marks))).toEqual(
    expect.arrayContaining([
      "authority restored",
      "data directory restored",
      "step repeated",
      "step skipped",
      "stolen host renewed",
    ]),
  );
});
