/**
 * S-M16: one lying member can neither remove a healthy, connected member nor add one.
 *
 * A node may believe a healthy, connected member gone for a second in total, and for a tenth of the
 * time after that. No identity becomes a member because of another member's claim alone.
 *
 * A member that an honest one has accused within the last minute is not judged. Together with the
 * liar there are then two accusers, which suffice by design. Also, a member that is accused
 * repeatedly delays its refutation until its own network is healthy, which takes up to half a
 * minute (S-M12).
 */
import type { Belief } from "../../trace.ts";
import type { CreateChecker } from "../checker.ts";
import { Excuses } from "../excuses.ts";
import { Liars } from "./liars.ts";

const ALLOWED_US = 1_000_000;
const ALLOWED_SHARE = 0.1;
const ACCUSED_US = 60_000_000;
const GONE: ReadonlySet<Belief> = new Set(["dead", "left", "forgotten"]);

interface Pair {
  /** Time spent unroutable, minus what has been forgiven since. */
  debtUs: number;
  at: number;
  isGone: boolean;
}

function settle(pair: Pair, at: number): void {
  const passed = at - pair.at;
  pair.debtUs = Math.max(0, pair.debtUs + (pair.isGone ? passed : -passed * ALLOWED_SHARE));
  pair.at = at;
}

export const loneLiar: CreateChecker = ({ nodes, detectMs }) => {
  const excuses = new Excuses();
  const liars = new Liars();
  const accusedAt = new Map<number, number>();
  const pairs = new Map<number, Pair>();
  const isJudged = (node: number, subject: number, at: number) => {
    const since = at - detectMs * 1_000;
    const lastAccusedAt = accusedAt.get(subject);
    return (
      excuses.isHealthy(subject, since) &&
      excuses.isHealthy(node, since) &&
      excuses.areConnected(node, subject, since) &&
      (lastAccusedAt === undefined || lastAccusedAt < at - ACCUSED_US)
    );
  };
  return {
    name: "S-M16",
    statement: "one lying member can neither remove a healthy, connected member nor add one",
    countsCases: true,
    on: {
      ...excuses.on,
      fault: (event) => {
        excuses.onFault(event);
        liars.onFault(event);
      },
      accused: ({ at, node, subject }) => {
        if (!liars.has(node)) accusedAt.set(subject, at);
      },
      belief: ({ at, node, subject, belief }, report) => {
        if (node >= nodes) return;
        if (subject < 0) {
          report.judged();
          if (belief === "alive") {
            report(`n${node} believes in a member that does not exist`, [node]);
          }
          return;
        }
        const key = node * 65_536 + subject;
        const pair = pairs.get(key) ?? { debtUs: 0, at, isGone: false };
        pairs.set(key, pair);
        settle(pair, at);
        pair.isGone = GONE.has(belief);
        if (!isJudged(node, subject, at)) {
          // A member lost for another reason may need time to return: L-M7.
          pair.isGone = false;
          pair.debtUs = 0;
          return;
        }
        report.judged();
        if (pair.debtUs <= ALLOWED_US) return;
        const seconds = (pair.debtUs / 1_000_000).toFixed(1);
        report(
          `n${node} believed n${subject} gone for ${seconds} s, although it is running and healthy`,
          [node, subject],
        );
        pair.debtUs = 0;
      },
    },
  };
};
