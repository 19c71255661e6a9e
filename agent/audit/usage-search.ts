/** Asks all agents for their daily totals: each knows its own callers and its own instances. */
import { decode, encode } from "../../core/codec.ts";
import { CLOCK_TOLERANCE_MS } from "../../core/trust/certificate.ts";
import { isRecord, isWhole } from "../../core/trust/fields.ts";
import { formatUtc } from "../../core/trust/utc.ts";
import type { NodeId } from "../../core/types.ts";
import type { MemberView } from "../../core/view.ts";
import { nameOfMember } from "../../observe/surroundings.ts";
import type { Queries } from "../queries/queries.ts";
import {
  type Attendance,
  type Attendee,
  RUN_STEP_MS,
  type Run,
  readAttendees,
} from "./attendance.ts";
import {
  DAY_MS,
  formatDay,
  readRows,
  USAGE_DAYS_MAX,
  type Usage,
  type UsageRow,
  type UsageTotals,
} from "./usage.ts";

const KIND = "usage";
/** A call of a link has room for 256 KiB, and a row takes less than 500 bytes. */
const PAGE_ROWS = 500;
const PAGES_MAX = 64;
/** Commands wait two minutes for a report. */
const GATHERING_MS_MAX = 90_000;
/** The former members in one answer. One is enough to make a report incomplete. */
const FORMER_MAX = 100;
const UNIX_MS_MAX = 253_402_300_799_999;

export interface UsageQuestion {
  readonly days: number;
  /** Only its services, and what its workloads have called; "": all. */
  readonly namespace: string;
}

export interface AgentUsage {
  readonly agent: string;
  /** Why it has provided none, if it has not. */
  readonly totals: UsageTotals | string;
  /** Set if its totals cover less than the time for which it was a member. */
  readonly gap?: string | undefined;
}

/** What agents remember of each other, as far as one search has learned it. */
interface Memories {
  /** By this agent; for former members, by any. */
  readonly attendees: Map<NodeId, Attendee>;
  /** What each peer remembers of itself. */
  readonly selves: Map<NodeId, Attendee>;
  /** What peers remember of this agent. */
  readonly ofAsker: Attendee[];
}

export class UsageSearch {
  readonly #queries: Queries;
  readonly #usage: Usage;
  readonly #attendance: Attendance;

  constructor(queries: Queries, usage: Usage, attendance: Attendance) {
    this.#attendance = attendance;
    this.#queries = queries;
    this.#usage = usage;
    queries.handle(KIND, (fields, peer) => this.#answer(fields, peer));
  }

  /** One item for each member, and each former one that any agent remembers from the period, by name. */
  async gather(question: UsageQuestion): Promise<readonly AgentUsage[]> {
    const view = this.#queries.view();
    const answers = new Map<string, UsageTotals | string>([[view.self, this.#own(question)]]);
    const attendees = new Map(this.#attendees(question.days).map((each) => [each.id, each]));
    const memories: Memories = { attendees, selves: new Map(), ofAsker: [] };
    // The result gives a reason for every member without totals, including those not asked.
    await this.#queries.askAll({
      askingMsMax: GATHERING_MS_MAX,
      ask: async (peer) => answers.set(peer.id, await this.#askPeer(peer, question, memories)),
    });
    const absence = ({ state }: MemberView) =>
      state === "dead" ? "it is dead" : state === "left" ? "it has left" : "it was not asked";
    const today = Math.floor(this.#queries.clock.wall() / DAY_MS);
    const periodStart = (today - question.days + 1) * DAY_MS;
    const present = [...view.members.values()].map((member): AgentUsage => {
      const totals = answers.get(member.id) ?? absence(member);
      const seen = attendees.get(member.id);
      const isSelf = member.id === view.self;
      const own = isSelf ? seen : memories.selves.get(member.id);
      const runs = isSelf ? memories.ofAsker.flatMap((each) => each.runs) : (seen?.runs ?? []);
      const inPeriod = runs.filter(([, , until]) => until >= periodStart);
      return {
        agent: nameOfMember(member),
        totals,
        gap: findGap(totals, seen) ?? findLostRun(totals, own?.runs ?? [], inPeriod),
      };
    });
    const former = [...attendees.values()]
      .filter(({ id }) => !view.members.has(id))
      .map(({ name, days }) => ({
        agent: name,
        totals: `it was a member until ${formatDay(days.at(-1) ?? 0)}, and has been removed`,
      }));
    return [...present, ...former].sort((one, other) => (one.agent < other.agent ? -1 : 1));
  }

  #answer(
    { days, namespace, after }: Record<string, unknown>,
    peer: NodeId,
  ): Uint8Array | undefined {
    if (!isWhole(days, USAGE_DAYS_MAX)) return undefined;
    if (typeof namespace !== "string" || !isWhole(after, PAGE_ROWS * PAGES_MAX)) return undefined;
    // New rows come last, so the pages fit together although requests go on.
    const { rows, ...period } = this.#own({ days, namespace });
    const hasMore = rows.length > after + PAGE_ROWS;
    const { members, self } = this.#queries.view();
    const attendees = this.#attendees(days);
    const both = attendees.filter(({ id }) => !hasMore && (id === self || id === peer));
    const former = attendees
      .filter(({ id }) => !members.has(id))
      .slice(0, hasMore ? 0 : FORMER_MAX)
      .map((each) => ({ ...each, days: each.days.slice(-1), runs: [] }));
    return encode({ ...period, rows: rows.slice(after, after + PAGE_ROWS), hasMore, former, both });
  }

  #attendees(days: number): Attendee[] {
    const nowMs = this.#queries.clock.wall();
    this.#attendance.note(this.#queries.view().members.values(), nowMs);
    return this.#attendance.within(days, nowMs);
  }

  #own({ days, namespace }: UsageQuestion): UsageTotals {
    const totals = this.#usage.totals(days);
    if (namespace === "") return totals;
    const isInside = (name: string) => name.startsWith(`${namespace}/`);
    const rows = totals.rows.filter(([service, caller]) => isInside(service) || isInside(caller));
    return { ...totals, rows };
  }

  /** Adds what the peer remembers to the memories. */
  async #askPeer(
    peer: MemberView,
    question: UsageQuestion,
    { attendees, selves, ofAsker }: Memories,
  ): Promise<UsageTotals | string> {
    const all: UsageRow[] = [];
    for (let page = 0; page < PAGES_MAX; page += 1) {
      const after = page * PAGE_ROWS;
      const { reply, isUnknown, why } = await this.#queries.ask(peer, {
        ...question,
        kind: KIND,
        after,
      });
      if (reply === undefined) return isUnknown ? "its version keeps no totals" : why;
      const fields = decode(reply);
      const { since, days, dropped, rows, hasMore, former, both } = isRecord(fields) ? fields : {};
      const isDated = isWhole(since, UNIX_MS_MAX) && isWhole(days, USAGE_DAYS_MAX);
      if (!isDated || !isWhole(dropped, Number.MAX_SAFE_INTEGER) || !Array.isArray(rows)) {
        return "its answer is malformed";
      }
      for (const each of readAttendees(former).slice(0, FORMER_MAX)) {
        if (!attendees.has(each.id)) attendees.set(each.id, each);
      }
      for (const each of readAttendees(both).slice(0, 2)) {
        if (each.id === peer.id) selves.set(each.id, each);
        else if (each.id === this.#queries.view().self) ofAsker.push(each);
      }
      all.push(...readRows(rows.slice(0, PAGE_ROWS)));
      if (hasMore !== true) return { since, days, dropped, rows: all };
    }
    return "it has too many totals; ask for one namespace or fewer days";
  }
}

/** Agents disagree about a day if one of them starts or stops around midnight. */
function findGap(totals: UsageTotals | string, seen: Attendee | undefined): string | undefined {
  if (typeof totals === "string" || seen === undefined) return undefined;
  const hasJoinedInPeriod = Math.floor(seen.since / DAY_MS) === seen.days[0];
  if (hasJoinedInPeriod && totals.since > seen.since + CLOCK_TOLERANCE_MS) {
    return `its totals begin after it became a member, at ${formatUtc(seen.since)} or before`;
  }
  if (totals.days + 1 >= seen.days.length) return undefined;
  return `it has totals for ${totals.days} of the ${seen.days.length} days on which it was a member`;
}

/** Compares the runs that an agent remembers of itself with those that others have seen. */
function findLostRun(
  totals: UsageTotals | string,
  own: readonly Run[],
  seen: readonly Run[],
): string | undefined {
  const [firstEpoch] = own[0] ?? [];
  if (typeof totals === "string" || firstEpoch === undefined) return undefined;
  const lost = seen.find(([epoch, from, until]) => {
    // An earlier release has kept totals but no runs, and old runs are forgotten.
    if (epoch < firstEpoch) return totals.since >= firstEpoch;
    const kept = own.find((run) => run[0] === epoch);
    return kept === undefined || until - from > kept[2] - kept[1] + 2 * RUN_STEP_MS;
  });
  if (lost === undefined) return undefined;
  return `it lacks totals of its run from ${formatUtc(lost[1])}; its data directory may have been restored or lost`;
}
