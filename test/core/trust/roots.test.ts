import { describe, expect, it } from "vitest";
import type { Signer } from "../../../core/seams.ts";
import { extendHistory, Roots, readHistory } from "../../../core/trust/roots.ts";
import { idOf, signerOf, realVerifier as verifier } from "./authorities.ts";

const [first, second, third, thief] = [..."1234"].map((digit) => signerOf(idOf(digit))) as [
  Signer,
  Signer,
  Signer,
  Signer,
];

function extend(history: Uint8Array | undefined, by: Signer, signedAt: number, ...keys: Signer[]) {
  const list = { trustDomain: "example.org", roots: keys.map(({ id }) => id), signedAt };
  return extendHistory(history && readHistory(history), list, by);
}

const anchoredAt = (...keys: Signer[]) =>
  new Roots(
    "example.org",
    keys.map(({ id }) => id),
    verifier,
  );

describe("the roots of a node", () => {
  const begun = extend(undefined, first, 10, first, second);
  const finished = extend(begun, second, 20, second);

  it("follow a rotation, and never go back", () => {
    const roots = anchoredAt(first);
    expect(roots.take(begun)).toBe(true);
    expect(roots.current).toEqual([first.id, second.id]);
    expect([first, second].map(({ id }) => roots.isSuperseded(id))).toEqual([true, false]);
    expect(roots.take(finished)).toBe(true);
    expect(roots.take(begun)).toBe(false);
    expect(roots.current).toEqual([second.id]);
    expect([...roots.retired]).toEqual([[first.id, 20]]);
  });

  it("follow two rotations at once, from the first root or the last", () => {
    const twice = extend(extend(finished, second, 30, second, third), third, 40, third);
    for (const roots of [anchoredAt(first), anchoredAt(third)]) {
      expect(roots.take(twice)).toBe(true);
      expect(roots.current).toEqual([third.id]);
      expect([...roots.retired.values()]).toEqual([20, 40]);
    }
  });

  it("keep another authority", () => {
    const roots = anchoredAt(first, third);
    roots.take(finished);
    expect(roots.current).toEqual([third.id, second.id]);
  });

  it("date a drop by its last repetition", () => {
    expect(readHistory(extend(finished, second, 25, second))?.retired.get(first.id)).toBe(25);
  });

  it("cannot be changed by a stranger, a forger or a dropped root", () => {
    const roots = anchoredAt(first);
    expect(roots.take(extend(undefined, thief, 10, thief, first))).toMatch(/not signed by a root/);
    const forger = { ...thief, id: first.id };
    expect(roots.take(extend(undefined, forger, 10, first, thief))).toMatch(/forged/);
    roots.take(finished);
    expect(roots.take(extend(finished, first, 30, thief))).toMatch(/not a list/);
    const fork = extend(extend(begun, first, 30, thief), thief, 40, thief);
    expect(roots.take(fork)).toMatch(/contradicts/);
    expect(anchoredAt(second).take(fork)).toMatch(/not signed by a root/);
    expect(roots.current).toEqual([second.id]);
  });
});
