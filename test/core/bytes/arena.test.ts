import fc from "fast-check";
import { expect, it } from "vitest";
import {
  copyBytes,
  copyVisible,
  findLineEnd,
  literal,
  memory,
  readInternedText,
  readText,
  SCRATCH,
  writeBytes,
  writeHex32,
  writeLiteral,
  writeText,
} from "../../../core/bytes/arena.ts";

it("reads interned strings correctly, even if their hashes collide", () => {
  const text = fc.oneof(
    fc.string({ maxLength: 80 }).map((given) => Buffer.from(given).toString("latin1")),
    // Only a few different strings, so that some are repeated.
    fc.nat(3_000).map((number) => `/orders/${number}`),
  );
  fc.assert(
    fc.property(text, (given) => {
      const end = writeText(given, SCRATCH);
      expect(readInternedText(SCRATCH, end)).toBe(given);
      expect(readText(SCRATCH, end)).toBe(given);
    }),
    { numRuns: 5_000 },
  );
});

it("copies bytes of any length between any offsets, and nothing else", () => {
  const offset = fc.nat(7);
  fc.assert(
    fc.property(
      fc.uint8Array({ maxLength: 150, size: "max" }),
      offset,
      offset,
      (bytes, from, to) => {
        const [source, target] = [SCRATCH + from, SCRATCH + 500 + to];
        const end = target + bytes.length;
        memory.fill(1, SCRATCH, SCRATCH + 700);
        expect(writeBytes(bytes, source)).toBe(source + bytes.length);
        copyBytes(source, target, bytes.length);
        expect(memory.slice(target, end)).toEqual(bytes);
        expect([memory[target - 1], memory[end]]).toEqual([1, 1]);
      },
    ),
  );
});

it("copies visible text as far as it can tell, and never a character that is not", () => {
  const usual = fc.stringMatching(/^[ -~]{0,40}$/);
  const other = fc.constantFrom("\t", "\r", "\0", "\x1f", "\x7f", "\x80", "ÿ", "");
  fc.assert(
    fc.property(usual, other, usual, fc.nat(3), (before, character, after, from) => {
      const start = SCRATCH + from;
      const end = writeText(before + character + after, start);
      const stop = copyVisible(start, end, SCRATCH + 500);
      const limit = character === "" ? end : start + before.length;
      expect(stop).toBeLessThanOrEqual(limit);
      expect(stop).toBeGreaterThan(limit - 4);
      expect(readText(SCRATCH + 500, SCRATCH + 500 + stop - start)).toBe(readText(start, stop));
    }),
  );
});

it("writes numbers with eight hexadecimal digits", () => {
  fc.assert(
    fc.property(fc.integer(), (value) => {
      const text = readText(SCRATCH, writeHex32(value, SCRATCH));
      expect(text).toBe((value >>> 0).toString(16).padStart(8, "0"));
    }),
  );
});

it("writes literals of any length, and nothing else", () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 20, size: "max" }), (bytes) => {
      memory.fill(1, SCRATCH, SCRATCH + 30);
      const end = writeLiteral(literal(Buffer.from(bytes).toString("latin1")), SCRATCH + 1);
      expect([...memory.subarray(SCRATCH, end + 1)]).toEqual([1, ...bytes, 1]);
    }),
  );
});

it("finds the end of a line", () => {
  const byte = fc.constantFrom(0, 10, 12, 13, 14, 97, 98, 141, 255);
  fc.assert(
    fc.property(fc.array(byte, { maxLength: 30, size: "max" }), (bytes) => {
      const end = writeBytes(Uint8Array.from(bytes), SCRATCH);
      expect(findLineEnd(SCRATCH, end) - SCRATCH).toBe([...bytes, 13].indexOf(13));
    }),
  );
});
