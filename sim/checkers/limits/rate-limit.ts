/**
 * S-P1: all agents together let no more through than a limit and its burst.
 *
 * An agent that has just started, possibly without a connection to the others, does not know yet
 * how many requests they let through. Until it does, it is held to the whole limit on its own,
 * and the others are still held to it together. So is a machine with another one's key.
 */
import type { CreateChecker } from "../checker.ts";

/** Time for a new agent to find the others and agree with them on its share. */
const SETTLING_US = 5_000_000;
/** After a fault, it must find them first. */
const REJOINING_US = 20_000_000;
/** Clocks drift, and a share that one agent no longer needs arrives at another with a delay. */
const RATE_SLACK = 1.05;
const TOGETHER = -1;

export const rateLimit: CreateChecker = ({ nodes, limitPerSecond }) => {
  const faults = new Map<number, { readonly beganAt: number; endedAt: number }>();
  const startedAt = new Map<number, number>();
  /** Leaky buckets, by node or for all together. */
  const buckets = new Map<number, { level: number; at: number }>();

  const isOnItsOwn = (node: number, at: number) => {
    const settledAt = (startedAt.get(node) ?? 0) + SETTLING_US;
    if (node >= nodes || at < settledAt) return true;
    for (const { beganAt, endedAt } of faults.values()) {
      const wasUnderWay = beganAt <= settledAt && endedAt >= settledAt - REJOINING_US;
      if (wasUnderWay && at - endedAt < REJOINING_US) return true;
    }
    return false;
  };

  return {
    name: "S-P1",
    statement: "all agents together let no more through than a limit and its burst",
    countsCases: true,
    on: {
      start: ({ at, node }) => {
        startedAt.set(node, at);
        buckets.delete(node);
      },
      fault: ({ at, id, on }) => {
        const known = faults.get(id);
        if (on) faults.set(id, { beganAt: at, endedAt: Number.POSITIVE_INFINITY });
        else if (known !== undefined) known.endedAt = at;
      },
      executed: ({ at, node, instance }, report) => {
        if (!instance.startsWith("default/limited/")) return;
        report.judged();
        const key = isOnItsOwn(node, at) ? node : TOGETHER;
        const bucket = buckets.get(key) ?? { level: 0, at };
        const passed = ((at - bucket.at) / 1_000_000) * limitPerSecond * RATE_SLACK;
        const level = Math.max(0, bucket.level - passed) + 1;
        // Each agent lets at least one request through.
        const isKept = level <= 2 * limitPerSecond + nodes;
        buckets.set(key, { level: isKept ? level : 0, at });
        if (isKept) return;
        const where = key === TOGETHER ? "" : ` at n${node} alone`;
        report(
          `${Math.round(level)} more requests got through${where} than ${limitPerSecond} a second`,
        );
      },
    },
  };
};
