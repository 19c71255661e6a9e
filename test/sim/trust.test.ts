/** `npm run mutants` shows that these runs find faults; `grapevine sim trust` runs more of them. */
import { expect, it } from "vitest";
import { withoutAmbient } from "../../lab/ambient.ts";
import { createKeyRing } from "../../lab/keys.ts";
import { runTrust } from "../../sim/trust/run.ts";

it("a run of enrolment and rotation violates nothing, and is the same each time", () => {
  const [first, second] = [1, 1].map((seed) =>
    withoutAmbient(() => runTrust(seed, createKeyRing())),
  );
  expect(first?.violations).toEqual([]);
  expect(first?.marks["drop accepted"]).toBeGreaterThan(0);
  expect(first?.marks["signed by renewal"]).toBeGreaterThan(10);
  expect(second).toEqual(first);
});
