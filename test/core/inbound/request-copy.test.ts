import { expect, it } from "vitest";
import { READ } from "../../../core/bytes/arena.ts";
import { RequestCopy } from "../../../core/inbound/request-copy.ts";

const clock = {};

it("copies share a budget, which is free again once they are dropped", () => {
  const keptOf = (count: number) => {
    const copies = Array.from({ length: count }, () => new RequestCopy(clock));
    for (const copy of copies) copy.add(READ, 64 * 1024);
    const kept = copies.filter(({ isWhole }) => isWhole).length;
    for (const copy of copies) copy.drop();
    return kept;
  };
  const kept = keptOf(1_000);
  expect(kept).toBeGreaterThan(0);
  expect(kept).toBeLessThanOrEqual(256);
  expect(keptOf(1_000)).toBe(kept);
});

it("each node has a budget of its own", () => {
  const busy = {};
  const copies = [...Array.from({ length: 300 }, () => busy), {}].map((of) => new RequestCopy(of));
  for (const copy of copies) copy.add(READ, 64 * 1024);
  expect(copies.slice(-2).map(({ isWhole }) => isWhole)).toEqual([false, true]);
  for (const copy of copies) copy.drop();
});
