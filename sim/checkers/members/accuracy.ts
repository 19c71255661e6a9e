/**
 * S-M5: no healthy node believes a healthy, connected member dead.
 *
 * A member that two liars have just accused is not judged: two accusers suffice by design.
 */
import type { CreateChecker } from "../checker.ts";
import { Excuses } from "../excuses.ts";
import { Liars } from "./liars.ts";

export const accuracy: CreateChecker = ({ detectMs, nodes }) => {
  const excuses = new Excuses();
  const liars = new Liars();
  /** By subject, when each member last accused it. */
  const accusations = new Map<number, Map<number, number>>();
  const isFramed = (subject: number, since: number) => {
    const accusers = [...(accusations.get(subject) ?? [])];
    const isLie = ([node, at]: [number, number]) => at >= since && liars.hasLiedSince(node, since);
    return accusers.filter(isLie).length >= 2;
  };
  return {
    name: "S-M5",
    statement: "no healthy node believes a healthy, connected member dead",
    isFitForReal: true,
    on: {
      ...excuses.on,
      fault: (event) => {
        excuses.onFault(event);
        liars.onFault(event);
      },
      accused: ({ at, node, subject }) => {
        const byNode = accusations.get(subject) ?? new Map<number, number>();
        accusations.set(subject, byNode.set(node, at));
      },
      belief: ({ at, node, subject, belief, why }, report) => {
        if (belief !== "dead" || subject < 0 || node >= nodes) return;
        const since = at - detectMs * 1_000;
        if (!excuses.isHealthy(subject, since) || !excuses.isHealthy(node, since)) return;
        if (!excuses.areConnected(node, subject, since)) return;
        if (isFramed(subject, since)) return;
        report(`n${node} believes n${subject} dead (${why}), which is running and healthy`, [
          node,
          subject,
        ]);
      },
    },
  };
};
