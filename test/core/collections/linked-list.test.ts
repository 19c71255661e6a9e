import fc from "fast-check";
import { expect, it } from "vitest";
import { LinkedList, type ListEntry } from "../../../core/collections/linked-list.ts";

it("keeps the order of a Set, however often entries are removed", () => {
  fc.assert(
    fc.property(fc.array(fc.option(fc.nat(8), { freq: 2 }), { size: "medium" }), (steps) => {
      const list = new LinkedList<number>();
      const model = new Set<number>();
      const entries: ListEntry<number>[] = [];
      const isOdd = (value: number) => value % 2 === 1;
      for (const removed of steps) {
        if (removed === null) {
          model.add(entries.length);
          entries.push(list.add(entries.length));
        } else {
          model.delete(removed);
          entries[removed]?.remove();
        }
        expect([list.list(), list.find(isOdd)]).toEqual([[...model], [...model].find(isOdd)]);
      }
    }),
  );
});
