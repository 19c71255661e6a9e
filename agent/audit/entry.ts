/**
 * The lines of the audit log. Each is a JSON object with the format's version, its number, and the
 * SHA-256 of the line before it, without the line feed. Every version keeps these three fields.
 */
import { hash } from "node:crypto";
import { isRecord, isWhole } from "../../core/trust/fields.ts";

const FORMAT_VERSION = 1;
/** What the first line of a log names as its predecessor. */
export const NO_HASH = "0".repeat(64);
const TEXT_CHARS_MAX = 1_024;

/** Names, numbers and reasons. Never a request's path, query or header, and never a secret. */
export type AuditDetails = Readonly<Record<string, string | number | boolean | null>>;

/** Adds an entry, such as `("certificate.renewed", { serial })`. It never throws and never waits. */
export type RecordEntry = (type: string, details?: AuditDetails) => void;

export interface Entry {
  /** Unix milliseconds. */
  readonly at: number;
  readonly type: string;
  readonly details: AuditDetails;
}

/** A place in the chain: a line's number, from 1, and its hash. */
export interface Link {
  readonly seq: number;
  readonly hash: string;
}

export interface ParsedLine {
  readonly seq: number;
  readonly prev: string;
  readonly type: unknown;
  /** NaN if it has no time. */
  readonly at: number;
}

export function formatLine({ at, type, details }: Entry, previous: Link): string {
  const [seq, time] = [previous.seq + 1, new Date(at).toISOString()];
  const line = { v: FORMAT_VERSION, seq, time, type, details, prev: previous.hash };
  return JSON.stringify(line, (_, value: unknown) =>
    typeof value === "string" ? value.slice(0, TEXT_CHARS_MAX) : value,
  );
}

export function hashOf(line: string | Uint8Array): string {
  return hash("sha256", line);
}

/** Undefined if it is not a line of an audit log. */
export function parseLine(line: Buffer): ParsedLine | undefined {
  try {
    const fields: unknown = JSON.parse(line.toString());
    const { seq, prev, type, time } = isRecord(fields) ? fields : {};
    if (!isWhole(seq, Number.MAX_SAFE_INTEGER) || typeof prev !== "string") return undefined;
    return { seq, prev, type, at: Date.parse(String(time)) };
  } catch {
    return undefined;
  }
}
