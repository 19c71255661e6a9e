/** The files of an audit log. Each is named after the number of its first line, and only grows. */
import { createReadStream } from "node:fs";
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { type ParsedLine, parseLine } from "./entry.ts";

export type Retention = Readonly<typeof AUDIT_RETENTION>;

const DAY_MS = 86_400_000;

export const AUDIT_RETENTION = {
  segmentBytes: 4 * 1024 * 1024,
  /** A file is also closed at this age, so that a quiet agent's old entries expire. */
  segmentMs: 7 * DAY_MS,
  bytesMax: 128 * 1024 * 1024,
  ageMsMax: 400 * DAY_MS,
};

const NAME = /^\d{12,16}\.ndjson$/;
const LINE_FEED = 0x0a;

export interface Segment {
  readonly name: string;
  readonly bytes: number;
}

export interface RawLine {
  /** Without the line feed. */
  readonly bytes: Buffer;
  /** False for the end of a file that has no line feed. */
  readonly isWhole: boolean;
}

export function segmentName(firstSeq: number): string {
  return `${String(firstSeq).padStart(12, "0")}.ndjson`;
}

/** The oldest first; none if the folder does not exist. */
export async function listSegments(folder: string): Promise<Segment[]> {
  const names = await readdir(folder).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return [];
    throw error;
  });
  const segments = names
    .filter((name) => NAME.test(name))
    .sort((one, other) => Number.parseInt(one, 10) - Number.parseInt(other, 10))
    .map(async (name) => ({ name, bytes: (await stat(join(folder, name))).size }));
  return await Promise.all(segments);
}

/** The bytes as they are: readline would hide a carriage return that someone has added. */
export async function* linesOf(folder: string, { name, bytes }: Segment): AsyncIterable<RawLine> {
  if (bytes === 0) return;
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of createReadStream(join(folder, name), { end: bytes - 1 })) {
    rest = Buffer.concat([rest, chunk as Buffer]);
    for (let end = rest.indexOf(LINE_FEED); end >= 0; end = rest.indexOf(LINE_FEED)) {
      yield { bytes: rest.subarray(0, end), isWhole: true };
      rest = rest.subarray(end + 1);
    }
  }
  if (rest.length > 0) yield { bytes: rest, isWhole: false };
}

export async function firstLineOf(
  folder: string,
  segment: Segment,
): Promise<ParsedLine | undefined> {
  for await (const { bytes } of linesOf(folder, segment)) return parseLine(bytes);
  return undefined;
}

/**
 * Whether the limits explain why a log has nothing before its first line. The agent deletes a file
 * only if this holds afterwards, so a log for which it does not hold has been shortened.
 */
export function mayBeginAt(
  firstAt: number,
  bytes: number,
  nowMs: number,
  { bytesMax, segmentBytes, ageMsMax }: Retention,
): boolean {
  return bytes >= bytesMax - segmentBytes || nowMs - firstAt >= ageMsMax;
}
