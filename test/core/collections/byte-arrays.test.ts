import { describe, expect, it } from "vitest";
import { batchesOf, isEqual, tagged } from "../../../core/collections/byte-arrays.ts";

describe("arrays of bytes", () => {
  it("are equal only with the same length and content", () => {
    const others = [Uint8Array.of(1, 2), Uint8Array.of(1, 3), Uint8Array.of(1, 2, 0)];
    expect(others.map((other) => isEqual(Uint8Array.of(1, 2), other))).toEqual([
      true,
      false,
      false,
    ]);
  });

  it("follow their tag", () => {
    expect(tagged(7, Uint8Array.of(1, 2))).toEqual(Uint8Array.of(7, 1, 2));
  });

  it("fill batches up to the bound, which only a single message exceeds", () => {
    const batches = batchesOf(
      [2, 2, 1, 9, 1].map((length) => new Uint8Array(length)),
      4,
    );
    expect(batches.map((batch) => batch.map(({ length }) => length))).toEqual([
      [2, 2],
      [1],
      [9],
      [1],
    ]);
  });
});
