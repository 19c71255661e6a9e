/**
 * One simulation for each known failure mode of failure detectors in production. It provokes
 * exactly this failure, and proves that it was provoked and that the defence held. The directory's
 * failure modes are in defences-directory.test.ts.
 */
import { describe, expect, it } from "vitest";
import type { PlanEvent } from "../../sim/plans/plan.ts";
import type { Simulation } from "../../sim/simulation.ts";
import { DefenceRun } from "../sim/defence.ts";

const LONG = { timeout: 120_000 };
const all = Array.from({ length: 12 }, (_, node) => node);
const but = (...nodes: number[]) => all.filter((node) => !nodes.includes(node));
const path = { clog: false, loss: 0, delayMs: 0, jitterMs: 0, bytesPerSecond: 0 };

function awarenessOf(simulation: Simulation, node: number): number {
  let score = 0;
  simulation.fleet.hosts[node]?.agent?.node.control.withMembership((membership) => {
    score = membership.health().awareness;
  });
  return score;
}

describe("a false alarm of a starved observer", () => {
  it("is not raised: it notices its own bad health, and declares no member dead", LONG, () => {
    const worst = new Map<number, number>();
    const starved = [1, 2];
    const run = new DefenceRun(
      starved.map((node) => ({ atMs: 5_000, kind: "slow", node, forMs: 40_000, costUs: 60_000 })),
      {},
      (simulation) => {
        for (const node of all) {
          const score = Math.max(worst.get(node) ?? 0, awarenessOf(simulation, node));
          worst.set(node, score);
        }
      },
    );
    expect(run.report.faults["slow"]).toBe(2);
    for (const node of starved) expect(worst.get(node)).toBeGreaterThanOrEqual(4);
    for (const node of but(...starved)) expect(worst.get(node)).toBeLessThan(4);
    const buried = run.of("accused").filter(({ verdict }) => verdict === "dead");
    expect(buried.filter(({ node }) => starved.includes(node))).toEqual([]);
    for (const node of but(...starved)) expect(run.dead()).not.toContain(node);
    expect(run.report.violations).toEqual([]);
  });
});

describe("flapping", () => {
  it("of one member ends: it stays dead until its path recovers", LONG, () => {
    const cuts = Array.from({ length: 12 }, (_, at): PlanEvent => {
      return { atMs: at * 12_000, kind: "partition", left: [1], forMs: 9_000, oneWay: false };
    });
    const run = new DefenceRun(cuts, { virtualMs: 150_000 });
    expect(run.report.faults["partition"]).toBe(12);
    for (const node of but(1)) {
      const seen = run.beliefsOf(1).filter((event) => event.node === node);
      const deaths = seen.filter(({ belief }) => belief === "dead");
      expect(deaths.length).toBeGreaterThanOrEqual(3);
      // A member without damping would have died seven or eight times.
      expect(deaths.length).toBeLessThanOrEqual(6);
      expect(seen.at(-1)?.belief).toBe("alive");
    }
    expect(run.report.violations).toEqual([]);
  });

  it("does not spread: only the flapping member itself suspects others", LONG, () => {
    const run = new DefenceRun([
      { atMs: 5_000, kind: "byzantine", node: 1, forMs: 40_000, behaviour: "accuse" },
    ]);
    const lies = run.of("accused").filter(({ node }) => node === 1);
    expect(lies.length).toBeGreaterThan(20);
    expect(run.of("accused").filter(({ node }) => node !== 1)).toEqual([]);
    expect(run.dead().size).toBe(0);
    expect(run.report.violations).toEqual([]);
  });
});

describe("one-way faults and heavy loss", () => {
  it(
    "a member whose packets are all lost is dead for all, and declares no member dead itself",
    LONG,
    () => {
      const run = new DefenceRun([
        { atMs: 5_000, kind: "partition", left: [1], forMs: 40_000, oneWay: true },
      ]);
      expect(run.report.faults["partition one way"]).toBe(1);
      const dead = run.beliefsOf(1, 5_000).filter(({ belief }) => belief === "dead");
      expect(new Set(dead.map(({ node }) => node))).toEqual(new Set(but(1)));
      expect(Math.max(...dead.map((event) => run.msOf(event)))).toBeLessThan(5_000 + 20_000);
      const others = run.of("belief").filter(({ node, subject }) => node !== 1 && subject !== 1);
      expect(others.filter(({ belief }) => belief === "dead")).toEqual([]);
      expect(run.report.violations).toEqual([]);
    },
  );

  it("loss of 80% around one member ends in a stable view of it", LONG, () => {
    const loss = { ...path, loss: 0.8, forMs: 100_000 };
    const run = new DefenceRun(
      [
        { atMs: 5_000, kind: "path", from: [1], to: but(1), ...loss },
        { atMs: 5_000, kind: "path", from: but(1), to: [1], ...loss },
      ],
      { virtualMs: 110_000 },
    );
    expect(run.report.faults["loss"]).toBe(2);
    const deaths = run
      .beliefsOf(1, 5_000)
      .filter((event) => event.belief === "dead" && run.msOf(event) < 105_000);
    for (const node of but(1)) {
      expect(deaths.filter((event) => event.node === node).length).toBeLessThanOrEqual(5);
    }
    const others = run.of("belief").filter(({ node, subject }) => node !== 1 && subject !== 1);
    expect(others.filter(({ belief }) => belief === "dead")).toEqual([]);
    expect(run.report.violations).toEqual([]);
  });

  it("a path that fails between just two members makes neither of them dead", LONG, () => {
    const run = new DefenceRun([
      { atMs: 5_000, kind: "path", from: [1], to: [2], ...path, clog: true, forMs: 40_000 },
      { atMs: 5_000, kind: "path", from: [2], to: [1], ...path, clog: true, forMs: 40_000 },
    ]);
    expect(run.report.faults["clog"]).toBe(2);
    expect(run.of("accused").filter(({ verdict }) => verdict === "dead")).toEqual([]);
    expect(run.dead().size).toBe(0);
    expect(run.report.violations).toEqual([]);
  });
});

describe("a partition", () => {
  // All seeds are on one side, so the other side must be found again by nodes that believe it dead.
  it("heals without an operator, after each side believed the other dead", LONG, () => {
    const left = [0, 1, 2, 3, 4, 5];
    const run = new DefenceRun(
      [{ atMs: 5_000, kind: "partition", left, forMs: 40_000, oneWay: false }],
      { virtualMs: 75_000 },
    );
    const dead = run.of("belief").filter(({ belief }) => belief === "dead");
    expect(new Set(dead.map(({ node, subject }) => `${node} ${subject}`)).size).toBe(72);
    const back = run.of("belief").filter((event) => run.msOf(event) > 45_000);
    const pairs = back.filter(
      ({ node, subject, belief }) =>
        belief === "alive" && left.includes(node) !== left.includes(subject),
    );
    expect(new Set(pairs.map(({ node, subject }) => `${node} ${subject}`)).size).toBe(72);
    expect(Math.max(...back.map((event) => run.msOf(event)))).toBeLessThan(45_000 + 25_000);
    expect(run.report.violations).toEqual([]);
  });
});

describe("a node that was isolated for a while", () => {
  it(
    "reports why it believes a silent member alive, without claiming to have heard from it",
    LONG,
    () => {
      const alone = {
        atMs: 2_000,
        kind: "partition",
        left: [1],
        forMs: 40_000,
        oneWay: false,
      } as const;
      const dead = { atMs: 10_000, kind: "crash", node: 0, forMs: 60_000, how: "power" } as const;
      const run = new DefenceRun([alone, { ...dead, disk: "kept" }], {
        nodes: 3,
        virtualMs: 75_000,
      });
      const held = run.beliefsOf(0).filter(({ node }) => node === 1);
      expect(held.some(({ why }) => why === "this node is isolated")).toBe(true);
      const silent = held.filter((event) => run.msOf(event) > 10_000 && run.msOf(event) < 70_000);
      expect(silent.filter(({ why }) => why === "heard from again")).toEqual([]);
      expect(silent.map(({ why }) => why)).toContain("this node is no longer isolated");
    },
  );
});

describe("a restart of almost all nodes", () => {
  it("leaves no member dead, although the few that stayed believed all others dead", LONG, () => {
    const stayed = [9, 10, 11];
    const run = new DefenceRun(
      but(...stayed).map((node) => {
        const forMs = 35_000 + node * 100;
        return { atMs: 5_000, kind: "crash", node, forMs, how: "power", disk: "kept" };
      }),
      { virtualMs: 70_000 },
    );
    expect(run.report.faults["crash power"]).toBe(9);
    expect(run.dead()).toEqual(new Set(but(...stayed)));
    // All nodes were running again before the heal, which therefore had nothing to do.
    expect(run.report.metrics["convergedMs"]).toBeLessThan(500);
    expect(run.report.violations).toEqual([]);
  });
});

describe("a restart with a lost or rolled-back incarnation", () => {
  it("uses an epoch above all previous ones, although the clock was set back", LONG, () => {
    const run = new DefenceRun([
      { atMs: 4_000, kind: "clock", node: 1, stepMs: -3_600_000 },
      { atMs: 5_000, kind: "crash", node: 1, forMs: 15_000, how: "power", disk: "kept" },
    ]);
    const [previous = 0, next = 0] = epochsOf(run, 1);
    expect(next).toBe(previous + 1);
    expect(run.report.violations).toEqual([]);
  });

  it("without its disk supersedes what others still store of its past", LONG, () => {
    const run = new DefenceRun([
      { atMs: 4_000, kind: "clock", node: 1, stepMs: -3_600_000 },
      { atMs: 5_000, kind: "crash", node: 1, forMs: 15_000, how: "power", disk: "lost" },
    ]);
    const [previous = 0, next = 0] = epochsOf(run, 1);
    expect(next).toBeLessThan(previous);
    const announced = run
      .of("announced")
      .filter((event) => event.node === 1 && run.msOf(event) > 20_000);
    expect(Math.max(...announced.map(({ epoch }) => epoch))).toBeGreaterThanOrEqual(previous);
    expect(run.report.marks["directory outrun"]).toBeGreaterThan(0);
    expect(run.report.metrics["convergedMs"]).toBeLessThan(500);
    expect(run.report.violations).toEqual([]);
  });
});

function epochsOf(run: DefenceRun, node: number): number[] {
  return run.of("start").flatMap((event) => (event.node === node ? [event.epoch] : []));
}

describe("a conflict of names and addresses", () => {
  it("two machines that return with each other's address keep their identities", LONG, () => {
    const run = new DefenceRun([{ atMs: 5_000, kind: "swap", node: 1, other: 7, forMs: 3_000 }]);
    expect(run.report.faults["swapped addresses"]).toBe(1);
    for (const node of [1, 7]) {
      const back = run.beliefsOf(node, 8_000).filter(({ belief }) => belief === "alive");
      expect(new Set(back.map((event) => event.node)).size).toBe(11);
    }
    expect(run.of("duplicate")).toEqual([]);
    expect(run.report.metrics["convergedMs"]).toBeLessThan(500);
    expect(run.report.violations).toEqual([]);
  });

  it("a node that uses another's name is refused and identified", LONG, () => {
    const run = new DefenceRun([
      { atMs: 5_000, kind: "byzantine", node: 1, forMs: 20_000, behaviour: "forge" },
    ]);
    expect(new Set(run.of("refused").map(({ from }) => from))).toContain(1);
    const gone = run.of("belief").filter(({ belief }) => belief === "left" || belief === "dead");
    expect(gone).toEqual([]);
    expect(run.report.violations).toEqual([]);
  });
});

describe("a duplicate identity", () => {
  it("is noticed, and does not cause a race of incarnations", LONG, () => {
    const run = new DefenceRun([{ atMs: 5_000, kind: "clone", node: 1, forMs: 35_000 }]);
    expect(run.report.faults["clone"]).toBe(1);
    const [first] = run.of("duplicate");
    expect(first?.subject).toBe(1);
    expect(run.msOf(first as never)).toBeLessThan(5_000 + 15_000);
    const announced = run
      .of("announced")
      .filter((event) => event.node === 1 && run.msOf(event) > 5_000);
    expect(announced.length).toBeLessThan(12);
    expect(run.report.violations).toEqual([]);
  });
});

describe("a slow graceful leave", () => {
  it("does not happen: a leaving member is gone for all within a second", LONG, () => {
    const run = new DefenceRun([
      { atMs: 5_000, kind: "leave", node: 1, forMs: 30_000, version: "0.1.0" },
    ]);
    const [stop] = run.of("stop");
    const left = run.beliefsOf(1, 5_000).filter(({ belief }) => belief === "left");
    expect(new Set(left.map(({ node }) => node))).toEqual(new Set(but(1)));
    for (const event of left) expect(run.msOf(event) - run.msOf(stop as never)).toBeLessThan(1_000);
    expect(run.dead().size).toBe(0);
    expect(run.report.violations).toEqual([]);
  });
});

describe("memory and CPU in a large mesh", () => {
  it("stay bounded: each of 60 nodes observes eight others and is connected to a few", LONG, () => {
    const nodes = 60;
    const run = new DefenceRun([], { nodes, virtualMs: 20_000, joinMs: 10_000 });
    const held = run.of("settled").flatMap(({ held: kept }) => kept ?? []);
    expect(held.length).toBe(nodes);
    expect(Math.max(...held.map(({ subjects }) => subjects))).toBe(8);
    expect(Math.max(...held.map(({ peers }) => peers))).toBeLessThanOrEqual(48);
    expect(run.report.violations).toEqual([]);
  });
});

describe("a stall of the event loop", () => {
  // The observer legitimately suspects a member that stops, and all its deadlines pass during the
  // stall.
  it("causes no verdict by deadlines that passed while nothing could be read", LONG, () => {
    const run = new DefenceRun(
      [
        { atMs: 5_000, kind: "crash", node: 1, forMs: 60_000, how: "power", disk: "kept" },
        { atMs: 8_500, kind: "pause", node: 2, forMs: 9_000, resume: "timers" },
      ],
      { virtualMs: 60_000 },
    );
    expect(run.report.faults["pause"]).toBe(1);
    const own = run.of("accused").filter(({ node }) => node === 2);
    const before = own.filter((event) => run.msOf(event) < 8_500);
    expect(before.map(({ subject, verdict }) => `${verdict} n${subject}`)).toEqual(["suspect n1"]);
    expect(own.filter(({ subject }) => subject !== 1)).toEqual([]);
    const resumedMs = Math.min(...run.of("resumed").map((event) => run.msOf(event)));
    const after = own.map((event) => run.msOf(event) - resumedMs).filter((ms) => ms >= 0);
    expect(after.filter((ms) => ms < 500)).toEqual([]);
    expect(run.report.violations).toEqual([]);
  });
});
