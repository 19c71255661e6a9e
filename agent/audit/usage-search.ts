/** Asks all agents for their daily totals: each knows its own callers and its own instances. */
import { decode, encode } from "../../core/codec.ts";
import { isRecord, isWhole } from "../../core/trust/fields.ts";
import type { MemberView } from "../../core/view.ts";
import { nameOfMember } from "../../observe/surroundings.ts";
import { type Asker, ask, forEachPeer, peersOf } from "../observe/ask.ts";
import { readRows, USAGE_DAYS_MAX, type Usage, type UsageRow, type UsageTotals } from "./usage.ts";

const KIND = "usage";
/** A call of a link has room for 256 KiB, and a row takes less than 500 bytes. */
const PAGE_ROWS = 500;
const PAGES_MAX = 64;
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
}

export class UsageSearch {
  readonly #asker: Asker;
  readonly #usage: Usage;

  constructor(asker: Asker, usage: Usage) {
    this.#asker = asker;
    this.#usage = usage;
  }

  /** One item for each member, by name. */
  async gather(question: UsageQuestion): Promise<readonly AgentUsage[]> {
    const view = this.#asker.view();
    const answers = new Map<string, UsageTotals | string>([[view.self, this.#own(question)]]);
    await forEachPeer(peersOf(view).peers, async (peer) => {
      answers.set(peer.id, await this.#askPeer(peer, question));
    });
    const absence = ({ state }: MemberView) =>
      state === "dead" ? "it is dead" : state === "left" ? "it has left" : "it was not asked";
    return [...view.members.values()]
      .map((member) => {
        return { agent: nameOfMember(member), totals: answers.get(member.id) ?? absence(member) };
      })
      .sort((one, other) => (one.agent < other.agent ? -1 : 1));
  }

  /** The answer to another agent; undefined if it asks for something else. */
  answer({ kind, days, namespace, after }: Record<string, unknown>): Uint8Array | undefined {
    if (kind !== KIND || !isWhole(days, USAGE_DAYS_MAX)) return undefined;
    if (typeof namespace !== "string" || !isWhole(after, PAGE_ROWS * PAGES_MAX)) return undefined;
    // New rows come last, so the pages fit together although requests go on.
    const { rows, ...period } = this.#own({ days, namespace });
    const hasMore = rows.length > after + PAGE_ROWS;
    return encode({ ...period, rows: rows.slice(after, after + PAGE_ROWS), hasMore });
  }

  #own({ days, namespace }: UsageQuestion): UsageTotals {
    const totals = this.#usage.totals(days);
    if (namespace === "") return totals;
    const isInside = (name: string) => name.startsWith(`${namespace}/`);
    const rows = totals.rows.filter(([service, caller]) => isInside(service) || isInside(caller));
    return { ...totals, rows };
  }

  async #askPeer(peer: MemberView, question: UsageQuestion): Promise<UsageTotals | string> {
    const all: UsageRow[] = [];
    for (let page = 0; page < PAGES_MAX; page += 1) {
      const after = page * PAGE_ROWS;
      const { reply, isUnknown, why } = await ask(this.#asker, peer, {
        ...question,
        kind: KIND,
        after,
      });
      if (reply === undefined) return isUnknown ? "its version keeps no totals" : why;
      const fields = decode(reply);
      const { since, days, dropped, rows, hasMore } = isRecord(fields) ? fields : {};
      const isDated = isWhole(since, UNIX_MS_MAX) && isWhole(days, USAGE_DAYS_MAX);
      if (!isDated || !isWhole(dropped, Number.MAX_SAFE_INTEGER) || !Array.isArray(rows)) {
        return "its answer is malformed";
      }
      all.push(...readRows(rows.slice(0, PAGE_ROWS)));
      if (hasMore !== true) return { since, days, dropped, rows: all };
    }
    return "it has too many totals; ask for one namespace or fewer days";
  }
}
