import { expect, it } from "vitest";
import { haveSameItems, reusing } from "../../../core/collections/reuse.ts";

it("computes again only for other objects, and after a failure", () => {
  const joined = reusing((one: readonly number[], other: readonly number[]) => {
    if (other.length === 0) throw new Error("empty");
    return [...one, ...other];
  });
  const [one, other, none] = [[1], [2], []];
  const first = joined(one, other);
  expect(joined(one, other)).toBe(first);
  expect(joined(one, [2])).not.toBe(first);
  expect(joined(other, one)).toEqual([2, 1]);
  expect(() => joined(one, none)).toThrow("empty");
  expect(() => joined(one, none)).toThrow("empty");
});

it("compares lists item by item", () => {
  expect(haveSameItems([1, 2], [1, 2])).toBe(true);
  expect(haveSameItems([1, 2], [2, 1])).toBe(false);
  expect(haveSameItems([1], [1, 2])).toBe(false);
  expect(haveSameItems(["a"], ["A"], (one, other) => one === other.toLowerCase())).toBe(true);
});
