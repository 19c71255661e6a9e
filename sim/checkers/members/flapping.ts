/**
 * S-M12: a flapping process does not die again and again: it holds back.
 *
 * A member on a bad path may be declared dead and return a few times. Then it must delay its
 * refutation until its path is healthy, instead of flapping. Without damping it can die every eight
 * seconds: suspicion, death, refutation.
 *
 * A member that partitions cut off together with others is different. Its own side needs it, and
 * the other side is right each time, so it may die once for each of them.
 */

import type { CreateChecker } from "../checker.ts";
import { Excuses } from "../excuses.ts";

const WINDOW_US = 120_000_000;
const DEATHS_MAX = 8;

export const flapping: CreateChecker = ({ nodes }) => {
  const deaths = new Map<number, number[]>();
  const excuses = new Excuses();
  return {
    name: "S-M12",
    statement: "a flapping process does not die again and again: it holds back",
    on: {
      fault: (event) => excuses.onFault(event),
      start: ({ node }) => {
        for (let other = 0; other < nodes; other += 1) {
          deaths.delete(node * nodes + other);
          deaths.delete(other * nodes + node);
        }
      },
      belief: ({ at, node, subject, belief }, report) => {
        if (belief !== "dead" || subject < 0 || node >= nodes) return;
        const pair = node * nodes + subject;
        const recent = (deaths.get(pair) ?? []).filter((each) => at - each < WINDOW_US);
        recent.push(at);
        deaths.set(pair, recent);
        if (recent.length <= DEATHS_MAX) return;
        if (recent.length <= excuses.cutsWithCompany(node, subject, nodes, at - WINDOW_US)) return;
        report(`n${node} saw n${subject} die ${recent.length} times in two minutes`, [
          node,
          subject,
        ]);
        deaths.delete(pair);
      },
    },
  };
};
