/**
 * L-P5 and L-P6: a policy change or a revocation reaches every healthy agent within the bound.
 *
 * An agent that was down or cut off must catch up within the same bound, counted from its return.
 * So a version is owed to an agent once any other has had it for that long, while both were
 * healthy and connected. Of concurrent versions either may win, but two such agents must not enforce
 * different ones for that long.
 */
import { REVOCATIONS } from "../../trace.ts";
import type { CheckContext, Checker, CreateChecker, Reporter } from "../checker.ts";
import { Excuses } from "../excuses.ts";
import { isReplacedBy, type Version } from "./versions.ts";

/** Comparing all pairs of agents takes too long to do it for each event. */
const LOOK_US = 2_000_000;

interface Held extends Version {
  readonly since: number;
}

function spread(
  { detectMs, nodes }: CheckContext,
  names: Pick<Checker, "name" | "statement">,
  isOwn: (subject: string) => boolean,
): Checker {
  const excuses = new Excuses();
  /** By subject and node. */
  const held = new Map<string, Map<number, Held>>();
  let lookedAt = 0;
  const look = (now: number, report: Reporter) => {
    if (held.size === 0 || now - lookedAt < LOOK_US) return;
    lookedAt = now;
    const since = now - detectMs * 1_000;
    const all = Array.from({ length: nodes }, (_, node) => node);
    const healthy = all.filter((node) => excuses.isHealthy(node, since));
    for (const [subject, holders] of held) {
      for (const holder of healthy) {
        const owed = holders.get(holder);
        if (owed === undefined || owed.since > since) continue;
        report.judged();
        const lacks = (node: number) => {
          const own = holders.get(node) ?? { version: 0, since: 0 };
          return (
            own.version !== owed.version && (own.since <= since || isReplacedBy(own.version, owed))
          );
        };
        const node = healthy.find(
          (each) => lacks(each) && excuses.areConnected(each, holder, since),
        );
        if (node === undefined) continue;
        const what = `version ${owed.version} of ${subject}`;
        report(
          `n${node} does not enforce ${what}, which n${holder} has enforced for ${detectMs} ms`,
          [node, holder],
        );
        break;
      }
    }
  };
  return {
    ...names,
    countsCases: true,
    on: {
      start: (event, report) => {
        look(event.at, report);
        excuses.onStart(event);
        for (const holders of held.values()) holders.delete(event.node);
      },
      stop: (event) => excuses.onStop(event),
      fault: (event, report) => {
        look(event.at, report);
        excuses.onFault(event);
      },
      request: ({ at }, report) => look(at, report),
      adopted: ({ at, node, subject, version, replaces }, report) => {
        if (!isOwn(subject)) return;
        look(at, report);
        const holders = held.get(subject) ?? new Map<number, Held>();
        held.set(subject, holders.set(node, { version, replaces, since: at }));
      },
    },
    atEnd: look,
  };
}

export const policySpread: CreateChecker = (context) =>
  spread(
    context,
    { name: "L-P5", statement: "a policy change reaches every healthy agent within the bound" },
    (subject) => subject !== REVOCATIONS,
  );

export const revocationSpread: CreateChecker = (context) =>
  spread(
    context,
    { name: "L-P6", statement: "a revocation reaches every healthy agent within the bound" },
    (subject) => subject === REVOCATIONS,
  );
