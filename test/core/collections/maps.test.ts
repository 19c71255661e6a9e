import { describe, expect, it } from "vitest";
import {
  append,
  evictOldest,
  getOrCreate,
  makeRoom,
  sortedRecord,
} from "../../../core/collections/maps.ts";

describe("updates of a map", () => {
  it("creates a value once, even a falsy one", () => {
    const map = new Map<string, number>();
    expect(getOrCreate(map, "a", () => 0)).toBe(0);
    expect(getOrCreate(map, "a", () => 1)).toBe(0);
  });

  it("appends to the list of each key", () => {
    const lists = new Map<string, number[]>();
    append(lists, "a", 1);
    append(lists, "b", 2);
    append(lists, "a", 3);
    expect(Object.fromEntries(lists)).toEqual({ a: [1, 3], b: [2] });
  });

  it("evicts the oldest entry only above the bound", () => {
    const map = new Map(Object.entries({ b: 1, a: 2 }));
    evictOldest(map, 2);
    expect([...map.keys()]).toEqual(["b", "a"]);
    evictOldest(map, 1);
    expect([...map.keys()]).toEqual(["a"]);
    makeRoom(map, 1);
    expect(map.size).toBe(0);
  });

  it("orders a record by key", () => {
    expect(Object.keys(sortedRecord(new Map(Object.entries({ b: 1, a: 2 }))))).toEqual(["a", "b"]);
  });
});
