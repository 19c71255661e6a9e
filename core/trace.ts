/**
 * Ids of requests and traces (W3C Trace Context, level 1). Requests without a traceparent get one,
 * so that the logs of instances can be joined with the decision record. Whether it is marked as
 * sampled decides for all applications downstream that respect the flag.
 */
import {
  literal,
  memory,
  readText,
  SCRATCH,
  SCRATCH_BYTES,
  writeHex32,
  writeLiteral,
} from "./bytes/arena.ts";
import type { Random } from "./seams.ts";

const ID_BYTES = 16;
/** Placed after any message that is being built. */
const ID = SCRATCH + SCRATCH_BYTES - ID_BYTES;
const VERSION = literal("00-");
const SAMPLED = literal("-01");
const NOT_SAMPLED = literal("-00");
const DASH = 45;
export const TRACEPARENT_BYTES = 55;
/** The value of each lower-case digit; -1 for all other bytes. */
const HEX = new Int8Array(256).fill(-1);
for (let digit = 0; digit < 16; digit += 1) HEX["0123456789abcdef".charCodeAt(digit)] = digit;

/** What an agent does with the trace fields of requests, besides starting traces. */
export interface Propagation {
  /** The agent exports a span for each request, which the next hop must name as its parent. */
  readonly isExporting: boolean;
  /** The agent's sampler also decides for traces that began elsewhere. */
  readonly overridesParent: boolean;
  /** Forms of B3 that requests get even if their clients did not send them. */
  readonly addsB3Single: boolean;
  readonly addsB3Multi: boolean;
}

/** 16 hexadecimal digits. */
export function createRequestId(random: Random): string {
  // Stored plans keep their hashes only while the draws come in this order.
  const low = random.word();
  return requestIdOf(random.word(), low);
}

/** The reverse of `halfOfId`. */
export function requestIdOf(high: number, low: number): string {
  writeHex32(low, writeHex32(high, ID));
  return readText(ID, ID + ID_BYTES);
}

/** Whether a traceparent begins at `at`, of whatever version. */
export function isTraceparent(at: number, end: number): boolean {
  return (
    end - at >= TRACEPARENT_BYTES &&
    memory[at + 2] === DASH &&
    memory[at + 35] === DASH &&
    memory[at + 52] === DASH &&
    bitsOfHex(at, 2) >= 0 &&
    bitsOfHex(at + 3, 32) > 0 &&
    bitsOfHex(at + 36, 16) > 0 &&
    bitsOfHex(at + 53, 2) >= 0 &&
    (end - at === TRACEPARENT_BYTES || HEX[memory[at + 55] as number] === -1)
  );
}

/** The bits that are set in any of these digits; negative if one is no lower-case digit. */
function bitsOfHex(first: number, digits: number): number {
  let bits = 0;
  for (let at = first; at < first + digits; at += 1) bits |= HEX[memory[at] as number] as number;
  return bits;
}

/** The 32 digits of a trace id as four signed numbers; all 0 without a trace. */
export type TraceId = [number, number, number, number];

/** Reads the id out of the valid traceparent at `at`; 0 stands for none. */
export function readTraceId(at: number, into: TraceId): void {
  for (let word = 0; word < into.length; word += 1) {
    into[word] = at === 0 ? 0 : readHex32(at + VERSION.length + 8 * word);
  }
}

/** Reads eight digits, which must be valid. */
function readHex32(first: number): number {
  let value = 0;
  for (let at = first; at < first + 8; at += 1) {
    value = (value << 4) | (HEX[memory[at] as number] as number);
  }
  return value;
}

/** Whether a ratio sampler takes the trace with this id of 32 digits, by the rule of `writeTraceparent`. */
export function isWithinShare(traceId: string, sampledShare: number): boolean {
  return Number.parseInt(traceId.slice(16, 24), 16) < sampledShare * 2 ** 32;
}

/** Half of a request id: its first eight digits, or those after them. */
export function halfOfId(id: string, first: 0 | 8): number {
  let value = 0;
  for (let at = first; at < first + 8; at += 1) {
    // A table, because no processor can predict whether a random digit is a letter.
    value = (value << 4) | (HEX[id.charCodeAt(at)] as number);
  }
  return value;
}

/**
 * Writes the traceparent of a new trace, whose first span has the id of the request. It is sampled
 * if the lower half of its id is small enough, as in OpenTelemetry's TraceIdRatioBased samplers.
 * Returns the offset after it.
 */
export function writeTraceparent(
  requestId: string,
  random: Random,
  sampledShare: number,
  to: number,
): number {
  const upper = writeHex32(random.word(), writeHex32(random.word(), writeLiteral(VERSION, to)));
  const low = random.word();
  const span = writeHex32(random.word() | 1, writeHex32(low, upper));
  memory[span] = DASH;
  const high = halfOfId(requestId, 0);
  const rest = halfOfId(requestId, 8);
  const end = writeHex32(high === 0 && rest === 0 ? 1 : rest, writeHex32(high, span + 1));
  return writeLiteral(low >>> 0 < sampledShare * 2 ** 32 ? SAMPLED : NOT_SAMPLED, end);
}
