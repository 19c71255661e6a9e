/**
 * A digest of a message for the hash of a run: of all of a short message, and of both ends of a
 * long one.
 */
import { hashBytes32 } from "../../core/hash.ts";

const WHOLE_BYTES = 192;
const END_BYTES = 64;

export function digestOf(message: Uint8Array): number {
  const { length } = message;
  if (length <= WHOLE_BYTES) return hashBytes32(message, length);
  const first = hashBytes32(message, length, 0, END_BYTES);
  return hashBytes32(message, first, length - END_BYTES);
}
