import fc from "fast-check";
import { expect, it } from "vitest";
import { IdTable } from "../../../core/collections/id-table.ts";

/** Close together, as ids are, or anywhere up to the largest of 32 bits. */
const id = fc.oneof(fc.nat(40), fc.nat(3_000), fc.nat(0xffff_ffff));

it("an IdTable behaves like a Map that is sorted by its keys", () => {
  fc.assert(
    fc.property(fc.array(fc.tuple(fc.constantFrom("set", "delete"), id)), (steps) => {
      const table = new IdTable<{ step: number }>();
      const map = new Map<number, { step: number }>();
      for (const [step, [what, key]] of steps.entries()) {
        if (what === "set") {
          table.set(key, { step });
          map.set(key, { step });
        } else expect(table.delete(key)).toBe(map.delete(key));
        expect(table.size).toBe(map.size);
        expect(table.get(key)).toEqual(map.get(key));
      }
      const sorted = [...map].sort(([one], [other]) => one - other).map(([, value]) => value);
      expect(table.list()).toEqual(sorted);
      for (const [key, value] of map) expect(table.get(key)).toEqual(value);
    }),
    { numRuns: 500 },
  );
});

it("an IdTable grows with its contents, and stays correct after a burst", () => {
  const table = new IdTable<{ key: number }>();
  for (let key = 0; key < 5_000; key += 1) table.set(key * 3, { key });
  for (let key = 0; key < 5_000; key += 1) expect(table.get(key * 3)?.key).toBe(key);
  for (let key = 0; key < 5_000; key += 1) expect(table.delete(key * 3)).toBe(true);
  expect([table.size, table.get(3), table.list()]).toEqual([0, undefined, []]);
  table.set(7, { key: 7 });
  expect(table.list()).toEqual([{ key: 7 }]);
});
