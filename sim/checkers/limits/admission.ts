/**
 * S-P3: an instance refuses requests only while it works on as many as its ServicePolicy allows.
 *
 * An instance that refuses a request must have admitted that many others shortly before. Requests are
 * recorded when they end, so a refusal is judged once all requests that had started by then are over.
 * During faults, an instance cannot know which requests its callers have given up.
 */
import type { CreateChecker, Reporter } from "../checker.ts";
import { Excuses } from "../excuses.ts";

/** Prefix of the instances with such a policy. */
const LIMITED = "default/limited/";
/** The deadline of requests, plus some time to notice it. */
const OVER_US = 13_000_000;
/** Without faults, no instance works on an attempt for longer; requests have a deadline of 10 s. */
const UNDER_WAY_US_MAX = 10_500_000;

interface Attempts {
  admitted: number[];
  readonly refused: number[];
}

export const admission: CreateChecker = ({ concurrentMax }) => {
  const instances = new Map<string, Attempts>();
  const excuses = new Excuses();
  const judge = (instance: string, known: Attempts, until: number, report: Reporter) => {
    const { refused } = known;
    for (let at = refused[0]; at !== undefined && at <= until; at = refused[0]) {
      refused.shift();
      const since = at - UNDER_WAY_US_MAX;
      if (since < 0 || !excuses.isQuiet(since)) continue;
      report.judged();
      const admitted = known.admitted.filter((each) => each > since && each <= at).length;
      if (admitted >= concurrentMax) continue;
      report(`${instance} refused a request after admitting only ${admitted} in the previous 10 s`);
    }
    known.admitted = known.admitted.filter((each) => each > until - UNDER_WAY_US_MAX);
  };
  return {
    name: "S-P3",
    statement: "an instance refuses requests only while it works on as many as its policy allows",
    countsCases: true,
    on: {
      ...excuses.on,
      record: ({ at, attempts }, report) => {
        for (const { at: sentAt, instance, error } of attempts) {
          if (!instance.startsWith(LIMITED)) continue;
          const known = instances.get(instance) ?? { admitted: [], refused: [] };
          instances.set(instance, known);
          (error === "overloaded" ? known.refused : known.admitted).push(sentAt);
          judge(instance, known, at - OVER_US, report);
        }
      },
    },
    atEnd: (now, report) => {
      for (const [instance, known] of instances) judge(instance, known, now, report);
    },
  };
};
