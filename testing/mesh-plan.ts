/** The mesh on which actors are tested: one zone of a good network, with the default settings. */
import { DIRECTORY_DEFAULTS } from "../membership/directory/directory.ts";
import { PLAN_VERSION, type Plan } from "../sim/plans/plan.ts";

export function meshPlan(seed: number, nodes: number): Plan {
  const path = { baseUs: 150, jitterUs: 400, loss: 0, bytesPerSecond: 0 };
  return {
    version: PLAN_VERSION,
    seed,
    profile: "actors",
    nodes,
    zones: 1,
    joinMs: 0,
    virtualMs: 0,
    convergeMs: 0,
    preset: "lan",
    membership: {},
    push: true,
    leaseMs: DIRECTORY_DEFAULTS.leaseMs,
    network: {
      sameZone: path,
      otherZone: path,
      giveUpMs: 120_000,
      gossipLoss: 0,
      gossipDuplicates: 0,
      gossipLateMs: 0,
    },
    clockOffsetMs: 50,
    clockDriftPpm: 50,
    workload: { services: 0, instancesPerNode: 0, requestsPerSecond: 0, keyed: 0, unsafe: 0 },
    events: [],
  };
}
