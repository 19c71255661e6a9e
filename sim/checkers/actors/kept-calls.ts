/**
 * S-A9: an answered actor call is never lost while hosts join and leave.
 *
 * The actor counts its calls and persists the total in a database, so its answers must look like
 * those of a single counter: each caller gets a higher total than any call answered before it
 * asked, and no two callers get the same total.
 *
 * Nodes that see different members may each hold an activation (docs/guides/actors.md), and these
 * overwrite each other's totals. That is excused if it is due to a fault; hosts that join, leave or
 * die are no excuse.
 */

import { getOrCreate } from "../../../core/collections/maps.ts";
import type { CreateChecker } from "../checker.ts";
import { Excuses } from "../excuses.ts";
import { mayDisagree } from "./disagreement.ts";

interface Tally {
  /** The node of each live activation. */
  readonly lives: Map<number, number>;
  readonly answered: Set<number>;
  greatest: number;
  /** True while two activations are excused. */
  isDisputed: boolean;
  /**
   * Incremented when a dispute ends, because earlier questions and answers no longer prove
   * anything.
   */
  era: number;
}

interface Asked {
  readonly era: number;
  /** The highest total answered so far. */
  readonly floor: number;
}

export const keptCalls: CreateChecker = ({ detectMs }) => {
  const excuses = new Excuses();
  const tallies = new Map<string, Tally>();
  const open = new Map<string, Asked>();
  const tallyOf = (actor: string) =>
    getOrCreate(tallies, actor, () => ({
      lives: new Map(),
      answered: new Set<number>(),
      greatest: 0,
      isDisputed: false,
      era: 0,
    }));
  const end = (tally: Tally, activation: number) => {
    if (!tally.lives.delete(activation) || !tally.isDisputed || tally.lives.size > 1) return;
    tally.isDisputed = false;
    tally.era += 1;
    tally.greatest = 0;
    tally.answered.clear();
  };
  return {
    name: "S-A9",
    statement: "an answered actor call is never lost while hosts join and leave",
    countsCases: true,
    on: {
      fault: (event) => excuses.onFault(event),
      stop: ({ node }) => {
        for (const tally of tallies.values()) {
          for (const [activation, host] of tally.lives) if (host === node) end(tally, activation);
        }
      },
      activated: ({ at, node, actor, activation }) => {
        const tally = tallyOf(actor);
        const since = at - detectMs * 1_000;
        tally.isDisputed ||= [...tally.lives.values()].some((other) =>
          mayDisagree(excuses, node, other, since),
        );
        tally.lives.set(activation, node);
      },
      deactivated: ({ actor, activation }) => end(tallyOf(actor), activation),
      call: ({ call, actor }) => {
        const { era, greatest } = tallyOf(actor);
        open.set(call, { era, floor: greatest });
      },
      called: ({ node, call, actor, total }, report) => {
        const asked = open.get(call);
        open.delete(call);
        const tally = tallyOf(actor);
        if (total === undefined || tally.isDisputed || asked?.era !== tally.era) return;
        report.judged();
        const what = `call ${call} of ${actor} from n${node} made the total ${total}`;
        if (total <= asked.floor) report(`${what}; it had been ${asked.floor} before`, [node]);
        else if (tally.answered.has(total)) report(`${what}, as another call did`, [node]);
        tally.answered.add(total);
        tally.greatest = Math.max(tally.greatest, total);
      },
    },
  };
};
