import { expect, it } from "vitest";
import { fieldsAt, valueAt } from "../../../policies/documents/fields.ts";

const spec = { rules: [{ name: "a" }, null, { name: null }, "b", { name: false }] };

it("selects the fields of every item with their paths, and skips those that are absent", () => {
  expect(fieldsAt(spec, "rules.*.name", ["spec"])).toEqual([
    { path: ["spec", "rules", 0, "name"], value: "a" },
    { path: ["spec", "rules", 4, "name"], value: false },
  ]);
  expect(valueAt(spec, "rules.*.name")).toBe("a");
});

it("finds nothing where a list and a map are mixed up", () => {
  expect([fieldsAt(spec, "*"), fieldsAt(spec, "rules.length")]).toEqual([[], []]);
});
