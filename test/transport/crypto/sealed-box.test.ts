import fc from "fast-check";
import { expect, it } from "vitest";
import { openSealed, sealFor } from "../../../transport/crypto/sealed-box.ts";
import { loadSodium } from "../../../transport/crypto/sodium.ts";
import { KeySigner, newSeed } from "../../../transport/identity/signing.ts";

function keys() {
  const seed = newSeed();
  const { publicKey } = new KeySigner(seed);
  return { publicKey, secretKey: Uint8Array.from([...seed, ...publicKey]) };
}

it.each(["best", "portable"] as const)("%s: only the recipient can open a box", (library) => {
  const [one, other] = [keys(), keys()];
  const plain = Uint8Array.of(1, 2, 3);
  const sealed = sealFor(one.publicKey, plain, library);
  expect(openSealed(sealed, one.secretKey, library)).toEqual(plain);
  expect(openSealed(sealed, other.secretKey, library)).toBeUndefined();
  expect(openSealed(sealed.subarray(1), one.secretKey, library)).toBeUndefined();
  expect(openSealed(new Uint8Array(51), one.secretKey, library)).toBeUndefined();
  expect(openSealed(new Uint8Array(3), one.secretKey, library)).toBeUndefined();
});

it.skipIf(loadSodium().sodium === undefined)("each library opens the boxes of the other", () => {
  const { publicKey, secretKey } = keys();
  const opens = (plain: Uint8Array) => {
    expect(openSealed(sealFor(publicKey, plain), secretKey, "portable")).toEqual(plain);
    expect(openSealed(sealFor(publicKey, plain, "portable"), secretKey)).toEqual(plain);
  };
  const plains = fc.uint8Array({ maxLength: 300, size: "max" });
  fc.assert(fc.property(plains, opens), { seed: 1, numRuns: 10, examples: [[new Uint8Array()]] });
});
