/**
 * L-D11: in quiet times a lookup lists exactly the instances that have been offered for a while.
 *
 * This covers what an application finds when it looks up a service. It is judged in quiet times
 * only: during faults, nodes may legitimately disagree on the membership, and other checkers judge
 * the consequences.
 */
import type { CreateChecker } from "../checker.ts";
import { Excuses } from "../excuses.ts";
import { Offers } from "../offers.ts";
import { QUIET_MS } from "../quiet.ts";

export const lookedUp: CreateChecker = () => {
  const excuses = new Excuses();
  const offers = new Offers();
  return {
    name: "L-D11",
    statement:
      "in quiet times a lookup lists exactly the instances that have been offered for a while",
    countsCases: true,
    on: {
      ...excuses.on,
      start: (event) => {
        excuses.onStart(event);
        offers.onStart(event);
      },
      registered: (event) => offers.on(event),
      deregistered: (event) => offers.on(event),
      lookup: ({ at, node, service, instances }, report) => {
        const since = at - QUIET_MS * 1_000;
        if (since < 0 || !excuses.isQuiet(since) || !excuses.isHealthy(node, since)) return;
        report.judged();
        const listed = new Set(instances);
        for (const [instance, nodes] of offers.of(service)) {
          const known = [...nodes].filter(([host]) => excuses.isHealthy(host, since));
          const isOffered = known.some(([, { isThere, at: from }]) => isThere && from < since);
          if (isOffered && !listed.has(instance)) {
            report(`n${node} does not find ${instance}`, [node]);
          }
          const isGone =
            known.length === nodes.size &&
            known.every(([, { isThere, at: from }]) => !isThere && from < since);
          if (isGone && listed.has(instance)) {
            report(`n${node} finds ${instance}, which was removed`, [node]);
          }
        }
      },
    },
  };
};
