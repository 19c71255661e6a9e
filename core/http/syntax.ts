/**
 * The syntax of HTTP/1.x text (RFC 9110 §5, RFC 9112 §2 to §4). All text is Latin-1: one byte is
 * one character, so that field values are forwarded byte for byte.
 */
import type { RequestErrorCode } from "../errors.ts";
import type { RawHeaders } from "./message.ts";

/** Why a message was refused: an error code and a description. */
export interface HttpProblem {
  readonly code: RequestErrorCode;
  readonly message: string;
}

export const NO_FIELDS: RawHeaders = Object.freeze([]) as RawHeaders;

const LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
const DIGITS = "0123456789";

function table(characters: string): Uint8Array {
  const marks = new Uint8Array(256);
  for (let at = 0; at < characters.length; at += 1) marks[characters.charCodeAt(at)] = 1;
  return marks;
}

/** The characters of a reg-name; brackets and ports are handled separately. */
const HOST = table(`${LETTERS}${DIGITS}-._~!$&'()*+,;=%`);

function isMadeOf(marks: Uint8Array, text: string, from: number, to: number): boolean {
  if (from >= to) return false;
  for (let at = from; at < to; at += 1) {
    const character = text.charCodeAt(at);
    if (character > 255 || marks[character] === 0) return false;
  }
  return true;
}

export function isRegName(text: string): boolean {
  return isMadeOf(HOST, text, 0, text.length);
}

/** Parses digits without a sign; undefined for anything else and beyond the safe integers. */
export function parseDecimal(text: string): number | undefined {
  if (text.length === 0 || text.length > 16) return undefined;
  let value = 0;
  for (let at = 0; at < text.length; at += 1) {
    const digit = text.charCodeAt(at) - 48;
    if (digit < 0 || digit > 9) return undefined;
    value = value * 10 + digit;
  }
  return value <= Number.MAX_SAFE_INTEGER ? value : undefined;
}

/** The value of the first field named `lowerName`, if any. */
export function fieldValue(fields: RawHeaders, lowerName: string): string | undefined {
  for (let at = 0; at < fields.length; at += 2) {
    const name = fields[at] as string;
    if (name.length === lowerName.length && name.toLowerCase() === lowerName) return fields[at + 1];
  }
  return undefined;
}

/** How heads represent text: the bytes of its UTF-8 form, each as one character. */
export function fieldText(text: string): string {
  return Buffer.from(text).toString("latin1");
}

const HIGH_BYTE = /[\x80-\xff]/;

/** The reverse of `fieldText`. Bytes that are not UTF-8 stay as they are, which reads them as Latin-1. */
export function decodedText(bytes: string): string {
  if (!HIGH_BYTE.test(bytes)) return bytes;
  const text = Buffer.from(bytes, "latin1").toString();
  return fieldText(text) === bytes ? text : bytes;
}

/** Percent-encodes the bytes of a target that are outside ASCII. */
export function asciiTarget(target: string): string {
  if (!HIGH_BYTE.test(target)) return target;
  return target.replace(
    /[\x80-\xff]/g,
    (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

/** Percent-encodes the characters of a path that a request target cannot contain. */
export function targetText(path: string): string {
  return path.toWellFormed().replace(/[^!"$-~]+/g, encodeURIComponent);
}
