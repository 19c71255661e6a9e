import fc from "fast-check";
import { it } from "vitest";
import { internalize } from "../../../core/collections/internalize.ts";

it("an internalized string has the same characters", () => {
  const text = fc.oneof(fc.string({ unit: "binary" }), fc.constantFrom("", "7", "__proto__"));
  fc.assert(fc.property(text, (any) => internalize(any) === any));
});
