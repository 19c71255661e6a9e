import fc from "fast-check";
import { expect, it } from "vitest";
import { nameBytes, readName, writeName } from "../../../core/actors/name-bytes.ts";

it("writes names as UTF-8", () => {
  const names = fc.oneof(
    fc.string({ maxLength: 100, size: "max" }),
    fc.string({ unit: "grapheme", maxLength: 40 }),
  );
  fc.assert(
    fc.property(names, (name) => {
      const bytes = Buffer.alloc(2_000);
      const end = writeName(name, nameBytes(name), bytes, 3);
      expect(bytes.subarray(3, end)).toEqual(Buffer.from(name));
      expect(end - 3).toBe(nameBytes(name));
    }),
  );
});

it("reads any bytes as UTF-8, whichever names came before", () => {
  const wrong: string[] = [];
  for (let pair = 0; pair <= 0xffff; pair += 1) {
    const bytes = Buffer.of(pair >> 8, pair & 0xff);
    for (const from of [0, 0, 1]) {
      if (readName(bytes, from, 2) !== bytes.toString("utf8", from))
        wrong.push(bytes.toString("hex"));
    }
  }
  expect(wrong).toEqual([]);
});
