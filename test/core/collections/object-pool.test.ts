import { expect, it } from "vitest";
import { ObjectPool } from "../../../core/collections/object-pool.ts";

it("returns the newest object first, and keeps only some of a burst", () => {
  const pool = new ObjectPool<{ id: number }>();
  for (let id = 0; id < 1_000; id += 1) pool.give({ id });
  const ids = [];
  for (let item = pool.take(); item !== undefined; item = pool.take()) ids.push(item.id);
  expect([ids.length, ids[0], ids.at(-1)]).toEqual([512, 511, 0]);
});
