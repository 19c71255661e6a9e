import fc from "fast-check";
import { describe, expect, it, vi } from "vitest";
import { KEPT_SLOT_COUNT, memory, SCRATCH } from "../../../core/bytes/arena.ts";
import { Kept } from "../../../core/bytes/kept.ts";

const TARGET = SCRATCH + 512 * 1024;

function add(kept: Kept, bytes: Uint8Array): void {
  memory.set(bytes, SCRATCH);
  kept.add(SCRATCH, bytes.length);
}

function written(kept: Kept): Buffer {
  return Buffer.from(memory.slice(TARGET, kept.writeTo(TARGET)));
}

describe("the kept part of a request", () => {
  it("equals what was added, in slots and beyond", () => {
    const pieces = fc.array(fc.uint8Array({ maxLength: 1_500 }), { maxLength: 8 });
    fc.assert(
      fc.property(pieces, (added) => {
        const kept = new Kept();
        for (const piece of added) add(kept, piece);
        expect(written(kept)).toEqual(Buffer.concat(added));
        kept.clear();
      }),
    );
  });

  it("does not mix up requests that take turns with the same buffers", () => {
    const step = fc.record({ of: fc.nat(2), length: fc.nat(9_000), isOver: fc.boolean() });
    fc.assert(
      fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
        const all = [0, 1, 2].map(() => ({ kept: new Kept(), added: [] as Buffer[] }));
        for (const [at, { of, length, isOver }] of steps.entries()) {
          const { kept, added } = all[of] as (typeof all)[number];
          if (isOver) {
            kept.clear();
            added.length = 0;
          }
          const piece = Buffer.alloc(length, at + 1);
          added.push(piece);
          add(kept, piece);
        }
        for (const { kept, added } of all) {
          expect(written(kept).equals(Buffer.concat(added))).toBe(true);
          kept.clear();
        }
      }),
      { seed: 1 },
    );
  });

  it("allocates no buffers for requests with bodies once it has enough", () => {
    const all = Array.from({ length: 64 }, () => new Kept());
    const round = () => {
      for (const kept of all) kept.add(SCRATCH, 200);
      for (const kept of all) kept.add(SCRATCH, 4_096);
      for (const kept of all) kept.clear();
    };
    round();
    const construct = vi.fn(Reflect.construct);
    vi.stubGlobal("Uint8Array", new Proxy(Uint8Array, { construct }));
    round();
    vi.unstubAllGlobals();
    expect(construct).not.toHaveBeenCalled();
  });

  it("is dropped beyond its limit", () => {
    const kept = new Kept();
    for (let count = 0; count < 4; count += 1) add(kept, new Uint8Array(40_000));
    expect(kept.isWhole).toBe(false);
  });

  it("works without slots when all are taken, and returns them", () => {
    const all = Array.from({ length: KEPT_SLOT_COUNT + 10 }, (_, at) => {
      const kept = new Kept();
      add(kept, Uint8Array.of(at, at >> 8));
      return kept;
    });
    all.forEach((kept, at) => {
      expect(written(kept)).toEqual(Buffer.of(at, at >> 8));
      kept.clear();
    });
    const again = new Kept();
    add(again, Uint8Array.of(7));
    expect(written(again)).toEqual(Buffer.of(7));
  });
});
