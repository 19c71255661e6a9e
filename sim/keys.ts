/**
 * Signatures in a simulation: real keys derived from the seed, but each signature is verified at
 * most once. What a process of this run has signed is known to be genuine, so a thousand receivers
 * need not verify it again; anything else goes to the real verifier.
 */

import { isEqual } from "../core/collections/byte-arrays.ts";
import { makeRoom } from "../core/collections/maps.ts";
import type { Signer, Verifier } from "../core/seams.ts";
import type { NodeId } from "../core/types.ts";

/** Real cryptography, passed in because the simulator may not implement it. */
export interface KeyRing {
  /** The signer whose key is derived from the label alone. */
  signer(label: string): Signer;
  readonly verifier: Verifier;
}

/** Signatures kept; enough for the last minutes of a large run. */
const REMEMBERED_MAX = 200_000;

interface Signed {
  readonly id: NodeId;
  readonly bytes: Uint8Array;
  readonly signature: Uint8Array;
}

export class Signatures implements Verifier {
  readonly #ring: KeyRing;
  readonly #genuine = new Map<number, Signed>();
  /** Number of signatures not found here, which had to be verified. */
  verified = 0;

  constructor(ring: KeyRing) {
    this.#ring = ring;
  }

  /** `onSign` is called with everything that is signed. */
  signer(label: string, onSign: (bytes: Uint8Array) => void): Signer {
    const signer = this.#ring.signer(label);
    return {
      id: signer.id,
      sign: (bytes) => {
        const copy = new Uint8Array(bytes);
        const signature = signer.sign(copy);
        this.#remember({ id: signer.id, bytes: copy, signature });
        onSign(copy);
        return signature;
      },
    };
  }

  verify(id: NodeId, bytes: Uint8Array, signature: Uint8Array): boolean {
    const known = this.#genuine.get(keyOf(signature));
    if (known !== undefined && known.id === id && isEqual(known.signature, signature)) {
      return isEqual(known.bytes, bytes);
    }
    this.verified += 1;
    return this.#ring.verifier.verify(id, bytes, signature);
  }

  #remember(signed: Signed): void {
    makeRoom(this.#genuine, REMEMBERED_MAX);
    this.#genuine.set(keyOf(signed.signature), signed);
  }
}

/** 48 bits of the signature, which are as good as random. */
function keyOf(signature: Uint8Array): number {
  let key = 0;
  for (let at = 0; at < 6; at += 1) key = key * 256 + (signature[at] ?? 0);
  return key;
}
