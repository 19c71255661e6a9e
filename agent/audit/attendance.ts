/**
 * Which agents were members on which days. Each agent keeps only its own daily totals, so this record is
 * how a report knows that those of a retired host, or of a lost or restored disk, are missing.
 */
import { isNodeId, isRecord, isText, isTime, isWhole } from "../../core/trust/fields.ts";
import { isListOf } from "../../core/trust/patterns.ts";
import type { NodeId } from "../../core/types.ts";
import type { MemberView } from "../../core/view.ts";
import { nameOfMember } from "../../observe/surroundings.ts";
import type { FileFolder } from "../../transport/storage/file-folder.ts";
import { DAY_MS, USAGE_DAYS_MAX } from "./usage.ts";

const FORMAT_VERSION = 1;
const FILE = "members.json";
/** Far more than a report asks. Beyond this, those that were seen longest ago are dropped. */
const ATTENDEES_MAX = 4_096;
/** The latest runs of a member that are remembered. */
const RUNS_MAX = 16;
/** The end of a run is rounded down to this, so that the file is rarely written. */
export const RUN_STEP_MS = 10 * 60_000;

/**
 * The time from one start of an agent: its epoch, which is the start by its own clock, and when it was
 * first and last seen, in Unix milliseconds.
 */
export type Run = readonly [epoch: number, from: number, until: number];

export interface Attendee {
  readonly id: NodeId;
  readonly name: string;
  /** When it was first seen, in Unix milliseconds. */
  readonly since: number;
  /** The days on which it was seen alive, in days since 1970, the earliest first. */
  readonly days: readonly number[];
  /** The earliest first. An agent's record of itself is lost or restored together with its totals. */
  readonly runs: readonly Run[];
}

export class Attendance {
  readonly #folder: FileFolder;
  readonly #attendees: Map<NodeId, Attendee>;
  #isChanged = false;

  constructor(folder: FileFolder) {
    this.#folder = folder;
    const stored = folder.readJson(FILE);
    const attendees = readAttendees(isRecord(stored) ? stored["members"] : undefined);
    this.#attendees = new Map(attendees.map((each) => [each.id, each]));
  }

  /** A member that is gone counts only if it is not known yet: it may have come and gone since the last call. */
  note(members: Iterable<MemberView>, nowMs: number): void {
    const today = Math.floor(nowMs / DAY_MS);
    for (const member of members) {
      const known = this.#attendees.get(member.id);
      const name = member.name || (known?.name ?? nameOfMember(member));
      const isNewDay =
        known === undefined || (member.state === "alive" && known.days.at(-1) !== today);
      const runs = withRun(known?.runs ?? [], member, Math.round(nowMs));
      if (!isNewDay && name === known.name && runs === known.runs) continue;
      const days = [...(known?.days ?? []), ...(isNewDay ? [today] : [])].slice(-USAGE_DAYS_MAX);
      const since = known?.since ?? Math.round(nowMs);
      this.#attendees.set(member.id, { id: member.id, name, since, days, runs });
      this.#isChanged = true;
    }
  }

  /** Those of the last days, today included, with only those days. The most recently seen come first. */
  within(days: number, nowMs: number): Attendee[] {
    const first = Math.floor(nowMs / DAY_MS) - days + 1;
    return [...this.#attendees.values()]
      .map((each) => ({ ...each, days: each.days.filter((day) => day >= first) }))
      .filter((each) => each.days.length > 0)
      .sort((one, other) => (other.days.at(-1) ?? 0) - (one.days.at(-1) ?? 0));
  }

  save(nowMs: number): void {
    if (!this.#isChanged) return;
    this.#isChanged = false;
    const members = this.within(USAGE_DAYS_MAX, nowMs).slice(0, ATTENDEES_MAX);
    this.#attendees.clear();
    for (const each of members) this.#attendees.set(each.id, each);
    this.#folder.writeJson(FILE, { version: FORMAT_VERSION, members });
  }
}

/** Returns the same array if nothing has changed. */
function withRun(
  runs: readonly Run[],
  { epoch, state }: MemberView,
  nowMs: number,
): readonly Run[] {
  const last = runs.at(-1);
  if (epoch > (last?.[0] ?? 0)) return [...runs, [epoch, nowMs, nowMs] as const].slice(-RUNS_MAX);
  const until = nowMs - (nowMs % RUN_STEP_MS);
  if (last === undefined || last[0] !== epoch || state !== "alive" || until <= last[2]) return runs;
  return runs.with(-1, [epoch, last[1], until]);
}

function isRun(value: unknown): value is Run {
  return Array.isArray(value) && value.length === 3 && value.every(isTime);
}

/** Leaves out what is malformed. */
export function readAttendees(value: unknown): Attendee[] {
  const isDay = (day: unknown) => isWhole(day, 2_900_000);
  return (Array.isArray(value) ? value : []).slice(0, ATTENDEES_MAX).flatMap((item: unknown) => {
    const { id, name, since, days, runs } = isRecord(item) ? item : {};
    if (!isNodeId(id) || !isText(name, 63) || !isWhole(since, Number.MAX_SAFE_INTEGER)) return [];
    return isListOf(days, isDay, USAGE_DAYS_MAX) && days.length > 0
      ? [{ id, name, since, days, runs: isListOf(runs, isRun, RUNS_MAX) ? runs : [] }]
      : [];
  });
}
