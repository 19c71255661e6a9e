/**
 * The plans that compare the model of the broadcast with the real class: a network of three zones
 * 20 to 60 ms apart, or a LAN, with one fault per scenario.
 */
import { Draws } from "../../../sim/engine/draws.ts";
import type { NetworkShape, PathShape } from "../../../sim/network/paths.ts";
import { PLAN_VERSION, type Plan, type PlanEvent } from "../../../sim/plans/plan.ts";

export const BROADCAST_SCENARIOS = [
  "lan",
  "calm",
  "loss1",
  "loss5",
  "killed",
  "partition",
] as const;
export type BroadcastScenario = (typeof BROADCAST_SCENARIOS)[number];

const ZONES = 3;
const KILLED_SHARE = 0.2;
/** Larger meshes start already formed, because joining would take longer than everything else. */
const FORMED_NODES = 256;
/** When the fault occurs (between two samples), and how long a partition lasts. */
const FAULT_MS = 15_130;
const PARTITION_MS = 20_000;

export function broadcastPlan(
  scenario: BroadcastScenario,
  nodes: number,
  seed: number,
  virtualMs: number,
): Plan {
  const loss = scenario === "loss1" ? 0.01 : scenario === "loss5" ? 0.05 : 0;
  return {
    version: PLAN_VERSION,
    seed,
    profile: `broadcast ${scenario}`,
    nodes,
    zones: ZONES,
    joinMs: 3_000 + 20 * Math.min(nodes, FORMED_NODES),
    virtualMs,
    convergeMs: 120_000,
    isFormed: nodes > FORMED_NODES,
    preset: "lan",
    membership: {},
    push: true,
    leaseMs: 12 * 3_600_000,
    network: networkOf(scenario === "lan", loss),
    clockOffsetMs: 50,
    clockDriftPpm: 20,
    workload: {
      services: 8,
      instancesPerNode: 1,
      requestsPerSecond: 0,
      keyed: 0,
      unsafe: 0,
    },
    events: eventsOf(scenario, nodes, seed),
  };
}

function networkOf(isLan: boolean, loss: number): NetworkShape {
  const path = (baseUs: number, jitterUs: number): PathShape => ({
    baseUs,
    jitterUs,
    loss,
    bytesPerSecond: 0,
  });
  return {
    sameZone: isLan ? path(200, 100) : path(20_000, 4_000),
    otherZone: isLan ? path(600, 200) : path(50_000, 10_000),
    giveUpMs: 120_000,
    gossipLoss: 0,
    gossipDuplicates: 0,
    gossipLateMs: 0,
  };
}

function eventsOf(scenario: BroadcastScenario, nodes: number, seed: number): PlanEvent[] {
  const draws = new Draws(seed, 0xb40a);
  const atMs = FAULT_MS;
  if (scenario === "killed") {
    const killed = draws.distinct(Math.ceil(nodes * KILLED_SHARE), nodes);
    return killed.map((node) => ({
      atMs,
      kind: "crash",
      node,
      forMs: 0,
      how: "kill",
      disk: "kept",
    }));
  }
  if (scenario !== "partition") return [];
  const left = draws.distinct(Math.floor(nodes / 2), nodes);
  return [{ atMs, kind: "partition", left, forMs: PARTITION_MS, oneWay: false }];
}
