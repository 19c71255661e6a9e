/** Values as OTLP writes them in JSON: 64-bit numbers are text. */
import { memoize } from "../../../core/collections/memoize.ts";
import type { AttributeLimits } from "../../config/otlp.ts";
import { VERSION } from "../../version.ts";

export interface Attribute {
  readonly key: string;
  readonly value: { readonly stringValue?: string; readonly [kind: string]: unknown };
}

export const SCOPE = { name: "grapevine", version: VERSION };

export function attribute(key: string, value: string | number | boolean): Attribute {
  if (typeof value === "string") return { key, value: { stringValue: value } };
  if (typeof value === "boolean") return { key, value: { boolValue: value } };
  return Number.isSafeInteger(value)
    ? { key, value: { intValue: String(value) } }
    : { key, value: { doubleValue: double(value) } };
}

/** An attribute that many spans have. It keeps its encodings, which cost more than the rest of a span. */
export class SharedAttribute implements Attribute {
  readonly key: string;
  readonly value: Attribute["value"];
  #json: string | undefined;
  #protobuf: Uint8Array | undefined;

  constructor(key: string, value: string | number) {
    this.key = key;
    this.value = attribute(key, value).value;
  }

  get json(): string {
    this.#json ??= JSON.stringify(this);
    return this.#json;
  }

  get protobuf(): Uint8Array | undefined {
    return this.#protobuf;
  }

  set protobuf(bytes: Uint8Array) {
    this.#protobuf = bytes;
  }
}

/** For a key whose values are few. */
export function sharedAttribute(key: string): (text: string) => Attribute {
  return memoize((text) => new SharedAttribute(key, text));
}

/** JSON has no numbers for NaN and the infinities, so protobuf's mapping spells them out. */
export function double(value: number): number | string {
  return Number.isFinite(value) ? value : String(value);
}

/** Unix milliseconds with their fraction, as nanoseconds. */
export function nanos(unixMs: number): string {
  const whole = Math.floor(unixMs);
  const rest = Math.min(999_999, Math.round((unixMs - whole) * 1e6));
  // Small integers become text several times faster than a double does.
  const seconds = Math.floor(whole / 1_000);
  return `${seconds}${String(((whole - seconds * 1_000) * 1e6 + rest) | 0).padStart(9, "0")}`;
}

/** The first attributes, with their texts cut to the limit. */
export function limited(
  attributes: readonly Attribute[],
  { countMax, valueCharsMax }: AttributeLimits,
): readonly Attribute[] {
  const kept = attributes.length > countMax ? attributes.slice(0, countMax) : attributes;
  if (valueCharsMax === Number.POSITIVE_INFINITY) return kept;
  return kept.map((each) => {
    const text = each.value.stringValue ?? "";
    if (text.length <= valueCharsMax) return each;
    return attribute(each.key, [...text].slice(0, valueCharsMax).join(""));
  });
}

/** The value of droppedAttributesCount, which is left out if it is 0. */
export function droppedOf(
  attributes: readonly Attribute[],
  { countMax }: AttributeLimits,
): number | undefined {
  return attributes.length > countMax ? attributes.length - countMax : undefined;
}
