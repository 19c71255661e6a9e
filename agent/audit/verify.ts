/** Checks an audit log: each line against the one before, and the chain against the heads that others hold. */
import { formatUtc } from "../../core/trust/utc.ts";
import type { Unheard } from "../../observe/contract.ts";
import { listNames } from "../../observe/format.ts";
import { hashOf, type Link, NO_HASH, type ParsedLine, parseLine } from "./entry.ts";
import { AUDIT_RETENTION, linesOf, listSegments, mayBeginAt, type Retention } from "./segments.ts";
import type { Testimony, WitnessedHead } from "./witnesses.ts";

const LISTED_MAX = 20;
/** How far a clock may have been set back between a head and the next line. */
const CLOCK_SLACK_MS = 86_400_000;

export interface Verification extends Unheard {
  /** "unwitnessed": the chain holds, but no other agent has a head for it. */
  readonly result: "intact" | "unwitnessed" | "broken";
  readonly entries: number;
  /** The numbers of the first and the last entry; 0 without entries. */
  readonly first: number;
  readonly last: number;
  /** The last entry that a head of another agent confirms. */
  readonly confirmed: WitnessedHead | null;
  readonly problems: readonly string[];
  /** The numbers of `audit.gap` entries: the agent itself has recorded that others may be missing. */
  readonly gaps: readonly number[];
}

export async function verifyLog(
  folder: string,
  { heads, silent, notAsked }: Testimony,
  nowMs: number,
  retention: Retention = AUDIT_RETENTION,
): Promise<Verification> {
  const chain = new Chain(heads);
  const segments = await listSegments(folder);
  for (const segment of segments) {
    let number = 0;
    for await (const { bytes, isWhole } of linesOf(folder, segment)) {
      number += 1;
      // A copy of a running agent's log may end in the middle of a line.
      if (isWhole || segment !== segments.at(-1)) chain.add(bytes, `${segment.name}:${number}`);
    }
  }
  const { start, end, entries, problems, gaps } = chain;
  const bytes = segments.reduce((sum, segment) => sum + segment.bytes, 0);
  if (start !== undefined && start.seq > 1 && !mayBeginAt(start.at, bytes, nowMs, retention)) {
    problems.unshift(`the entries before ${start.seq} were removed, although no limit required it`);
  }
  const refuted = heads.flatMap((head) => chain.objectionOf(head) ?? []);
  const isBroken = problems.length + refuted.length > 0;
  const confirmed = isBroken ? null : (heads.findLast((head) => chain.has(head)) ?? null);
  return {
    result: isBroken ? "broken" : confirmed === null ? "unwitnessed" : "intact",
    entries,
    first: start?.seq ?? 0,
    last: end?.seq ?? 0,
    confirmed,
    problems: [...problems.slice(0, LISTED_MAX), ...refuted.slice(0, LISTED_MAX)],
    gaps: gaps.slice(-LISTED_MAX),
    silent,
    notAsked,
  };
}

class Chain {
  readonly problems: string[] = [];
  readonly gaps: number[] = [];
  entries = 0;
  start: ParsedLine | undefined;
  end: Link | undefined;
  /** Of the entries that a head names. */
  readonly #hashes: Map<number, string | undefined>;

  constructor(heads: readonly Link[]) {
    this.#hashes = new Map(heads.map(({ seq }) => [seq, undefined]));
  }

  add(bytes: Buffer, place: string): void {
    const line = parseLine(bytes);
    const problem = this.#problemOf(line);
    if (problem !== undefined && this.problems.length < LISTED_MAX) {
      this.problems.push(`${place}: ${problem}`);
    }
    this.entries += 1;
    this.start ??= line;
    this.end = { seq: line?.seq ?? (this.end?.seq ?? 0) + 1, hash: hashOf(bytes) };
    if (this.#hashes.has(this.end.seq)) this.#hashes.set(this.end.seq, this.end.hash);
    if (line?.type === "audit.gap") this.gaps.push(line.seq);
  }

  has({ seq, hash }: Link): boolean {
    return this.#hashes.get(seq) === hash;
  }

  /** How the head contradicts the log, if it does. */
  objectionOf(head: WitnessedHead): string | undefined {
    const { seq, at, witnesses } = head;
    if (this.has(head)) return undefined;
    // It names an entry that has expired, unless the log pretends to be older than it is.
    if (this.start !== undefined && seq < this.start.seq && at <= this.start.at + CLOCK_SLACK_MS) {
      return undefined;
    }
    const evidence = `the head of ${formatUtc(at)}, kept by ${listNames(witnesses)},`;
    return this.#hashes.get(seq) === undefined
      ? `${evidence} names entry ${seq}, which is missing`
      : `${evidence} does not match: entry ${seq} or an earlier one was rewritten`;
  }

  #problemOf(line: ParsedLine | undefined): string | undefined {
    if (line === undefined) return "this is not an entry";
    const { end } = this;
    if (end === undefined) {
      return line.seq === 1 && line.prev !== NO_HASH ? "the first entry was changed" : undefined;
    }
    if (line.seq !== end.seq + 1) {
      return `entry ${line.seq} follows entry ${end.seq}: lines were removed, added or reordered`;
    }
    return line.prev === end.hash ? undefined : `entry ${end.seq} or ${line.seq} was changed`;
  }
}
