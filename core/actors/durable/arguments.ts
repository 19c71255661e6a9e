/** Validates what an actor passes to the functions of its context. */
import { GrapevineError } from "../../errors.ts";
import { encodeValue } from "../values.ts";
import { ITEM_BYTES_MAX, NAME_BYTES_MAX } from "./limits.ts";

export function invalid(message: string): GrapevineError {
  return new GrapevineError("invalid_argument", message);
}

export function checkText(what: string, text: unknown, bytesMax: number): string {
  if (typeof text === "string" && text.isWellFormed() && Buffer.byteLength(text) <= bytesMax) {
    return text;
  }
  throw invalid(`${what} must be a well-formed string of at most ${bytesMax} bytes`);
}

export function checkName(what: string, name: unknown): string {
  if (name === "") throw invalid(`${what} must not be empty`);
  return checkText(what, name, NAME_BYTES_MAX);
}

/**
 * Options that earlier releases took with any further fields must go on doing so. Only a field that
 * differs from one of `names` in its case or punctuation gets a warning, since that one is surely meant.
 */
export function misspelling(
  what: string,
  options: object,
  names: readonly string[],
): string | undefined {
  for (const field of Object.keys(options)) {
    if (names.includes(field)) continue;
    const letters = field.replace(/[_-]/g, "").toLowerCase();
    const meant = names.find((name) => name.toLowerCase() === letters);
    if (meant !== undefined) return `${what} ignores the option "${field}"; write "${meant}"`;
  }
  return undefined;
}

export function checkFields(what: string, options: object, known: readonly string[]): void {
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown === undefined) return;
  throw invalid(`${what} has no option "${unknown}"; it has ${known.join(", ")}`);
}

/** Returns bytes of their own, which the store may keep. */
export function encodeItem(what: string, value: unknown): Uint8Array {
  let bytes: Uint8Array;
  try {
    bytes = encodeValue(value, true);
  } catch (thrown) {
    throw invalid(`${what} cannot be saved: ${thrown instanceof Error ? thrown.message : thrown}`);
  }
  if (bytes.length <= ITEM_BYTES_MAX) return new Uint8Array(bytes);
  const why = `${bytes.length} bytes are more than the limit of ${ITEM_BYTES_MAX}`;
  throw new GrapevineError("too_large", `${what} cannot be saved: ${why}`);
}
