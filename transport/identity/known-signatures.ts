/**
 * Remembers signatures that were valid. The same few certificates accompany thousands of documents and
 * policies, and verifying one takes a tenth of a millisecond.
 */

import { evictOldest } from "../../core/collections/maps.ts";
import type { Verifier } from "../../core/seams.ts";
import type { NodeId } from "../../core/types.ts";

const KNOWN_MAX = 1_024;

interface Known {
  readonly id: NodeId;
  readonly bytes: Uint8Array;
}

export class KnownSignatures implements Verifier {
  readonly #verifier: Verifier;
  /** By signature, the oldest first. */
  readonly #known = new Map<string, Known>();

  constructor(verifier: Verifier) {
    this.#verifier = verifier;
  }

  verify(id: NodeId, bytes: Uint8Array, signature: Uint8Array): boolean {
    const name = Buffer.from(signature).toString("latin1");
    const known = this.#known.get(name);
    if (known?.id === id && Buffer.compare(known.bytes, bytes) === 0) return true;
    if (!this.#verifier.verify(id, bytes, signature)) return false;
    // The bytes may be part of a larger buffer.
    this.#known.set(name, { id, bytes: Uint8Array.from(bytes) });
    evictOldest(this.#known, KNOWN_MAX);
    return true;
  }
}
