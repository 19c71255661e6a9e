import fc from "fast-check";
import { expect, it } from "vitest";
import { slipsOf } from "../../../policies/documents/slips.ts";

it("accepts blank fields that widen nothing", () => {
  expect(slipsOf({ spec: { deny: null, allow: [], rules: [{ filters: null }] } })).toEqual([]);
});

it("finds a blank condition, whatever stands beside it", () => {
  fc.assert(
    fc.property(fc.jsonValue(), (other) => {
      const slips = slipsOf({ spec: { other, allow: [{ from: null }] } });
      expect(slips.at(-1)?.path).toEqual(["spec", "allow", 0, "from"]);
    }),
    { seed: 1 },
  );
});
