/**
 * L-M13: one of two processes with the same identity notices the other within the bound.
 *
 * Judged when the clone is stopped. A pair is excused if either process was down or affected by
 * another fault for part of the time, or if they ran together too briefly.
 */
import type { CreateChecker } from "../checker.ts";
import { Excuses } from "../excuses.ts";

const NOTICE_US = 15_000_000;

export const noticedClone: CreateChecker = ({ nodes }) => {
  const excuses = new Excuses();
  const noticedAt = new Map<number, number>();
  const clones = new Map<number, { readonly node: number; readonly at: number }>();
  return {
    name: "L-M13",
    statement: "one of two processes with the same identity notices the other within the bound",
    on: {
      start: (event) => excuses.onStart(event),
      stop: (event) => excuses.onStop(event),
      duplicate: ({ at, subject }) => {
        noticedAt.set(subject, at);
      },
      fault: (event, report) => {
        if (event.fault !== "clone") {
          excuses.onFault(event);
          return;
        }
        const [node = nodes] = event.left;
        if (event.on) {
          clones.set(event.id, { node, at: event.at });
          return;
        }
        const clone = clones.get(event.id);
        if (clone === undefined || event.at - clone.at < NOTICE_US) return;
        if ((noticedAt.get(node) ?? -1) >= clone.at) return;
        if (!excuses.isHealthy(node, clone.at) || !excuses.isQuiet(clone.at)) return;
        const ms = (event.at - clone.at) / 1_000;
        report(`no node noticed within ${ms} ms that n${node} ran twice`, [node]);
      },
    },
  };
};
