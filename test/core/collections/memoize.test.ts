import { expect, it } from "vitest";
import { memoize } from "../../../core/collections/memoize.ts";

function counted() {
  const asked: string[] = [];
  return { asked, lengthOf: memoize((text) => asked.push(text) && text.length) };
}

it("computes each result once", () => {
  const { asked, lengthOf } = counted();
  expect(["a", "bb", "a", "a", "bb"].map(lengthOf)).toEqual([1, 2, 1, 1, 2]);
  expect(asked).toEqual(["a", "bb"]);
});

it("keeps neither long strings nor any number of them", () => {
  const { asked, lengthOf } = counted();
  const long = "x".repeat(256);
  for (const text of [long, long, "first"]) lengthOf(text);
  for (let count = 0; count < 1_000; count += 1) lengthOf(String(count));
  lengthOf("first");
  expect(asked.filter((text) => text === long || text === "first")).toHaveLength(4);
});
