import { resolve } from "node:path";
import { defineConfig, type TestProjectConfiguration } from "vitest/config";

// Unit tests run in parallel on both cores. Integration tests start whole agents: those that wait for
// conditions run four files at a time, and those that measure how agents react in time run last, one
// file after the other. Simulator tests run long simulations or compare the simulator with reality, and
// system tests install packages, some on a host that they boot, and compatibility tests run earlier
// releases; `npm test` leaves these three out, and .ci/run does not.
const PACKAGED = ["test/integration/packaged-command.ts"];
const SIMULATOR = [
  "test/browser/replay.test.ts",
  "test/bench/gossip/{calibration,tier}.test.ts",
  "test/sim/mutants/hunt.test.ts",
  "test/sim/{defences,defences-directory,determinism,regressions,scenarios}.test.ts",
  "test/bench/swim/experiment.test.ts",
  "test/fuzz/fuzz.test.ts",
  "test/rehearsal/{capture,commands,model,page,sweep}.test.ts",
  "test/policies/load/overload.test.ts",
];
const REAL = "test/integration/sim-real.test.ts";
/** Their files share modules, because loading these takes longer than most of the tests. */
const QUICK =
  "test/{agent,cli,core,lab,node,observe,packaging,policies,telemetry,types}/**/*.test.ts";
const TIMED = "test/integration/{faults,rolling-restart,startup}.test.ts";
/** Timed as well, and too slow for `npm test`. */
const SLOW_TIMED = "test/integration/{floods,greedy-clients,verdict-table}.test.ts";
const SLOW = "test/integration/{culprits,refusals,trust}.test.ts";

function agents(
  name: string,
  files: string,
  exclude: string[],
  groupOrder: number,
): TestProjectConfiguration {
  return {
    test: {
      name,
      include: [files],
      exclude,
      globalSetup: PACKAGED,
      // The default depends on the number of processors. data-planes.test.ts has every combination.
      env: { GRAPEVINE_DATA_THREADS: process.env["GRAPEVINE_DATA_THREADS"] ?? "0" },
      pool: "forks",
      // They wait more than they work.
      maxWorkers: 4,
      testTimeout: 120_000,
      hookTimeout: 120_000,
      sequence: { groupOrder },
    },
  };
}

function timed(name: string, files: string, groupOrder: number): TestProjectConfiguration {
  return {
    test: {
      name,
      include: [files],
      globalSetup: PACKAGED,
      // As on hosts with more processors than those where tests usually run.
      env: { GRAPEVINE_DATA_THREADS: process.env["GRAPEVINE_DATA_THREADS"] ?? "1" },
      pool: "forks",
      maxWorkers: 1,
      fileParallelism: false,
      testTimeout: 120_000,
      hookTimeout: 120_000,
      sequence: { groupOrder },
    },
  };
}

export default defineConfig({
  test: {
    globalSetup: "test/programs/report.ts",
    projects: [
      {
        test: {
          name: "unit",
          include: [QUICK],
          exclude: SIMULATOR,
          pool: "threads",
          isolate: false,
          maxWorkers: 2,
          testTimeout: 30_000,
          sequence: { groupOrder: 0 },
        },
      },
      {
        test: {
          name: "unit-isolated",
          include: ["test/**/*.test.ts"],
          exclude: [QUICK, "test/{compatibility,integration,kubernetes,system}/**", ...SIMULATOR],
          pool: "threads",
          maxWorkers: 2,
          // Never reached on a quiet machine; a busy one must not fail what is only slow.
          testTimeout: 30_000,
          sequence: { groupOrder: 0 },
        },
      },
      agents("integration", "test/integration/**/*.test.ts", [TIMED, SLOW_TIMED, SLOW, REAL], 1),
      timed("integration-timed", TIMED, 2),
      {
        test: {
          name: "simulator",
          include: SIMULATOR,
          pool: "threads",
          maxWorkers: 2,
          testTimeout: 120_000,
          sequence: { groupOrder: 3 },
        },
      },
      {
        test: {
          name: "simulator-timed",
          include: [REAL],
          pool: "forks",
          testTimeout: 120_000,
          sequence: { groupOrder: 4 },
        },
      },
      {
        test: {
          name: "system",
          include: ["test/system/**/*.test.ts"],
          pool: "forks",
          testTimeout: 120_000,
          sequence: { groupOrder: 5 },
        },
      },
      {
        test: {
          name: "kubernetes",
          include: ["test/kubernetes/**/*.test.ts"],
          // The files share one cluster.
          globalSetup: "test/kubernetes/setup/main.ts",
          pool: "forks",
          maxWorkers: 1,
          fileParallelism: false,
          testTimeout: 400_000,
          hookTimeout: 400_000,
          sequence: { groupOrder: 9 },
        },
      },
      timed("system-timed", SLOW_TIMED, 7),
      agents("system-agents", SLOW, [], 8),
      {
        test: {
          name: "compatibility",
          include: ["test/compatibility/**/*.test.ts"],
          globalSetup: [...PACKAGED, "test/compatibility/setup/main.ts"],
          // Releases run from their sources, and stripping the types takes most of a start.
          env: { NODE_COMPILE_CACHE: resolve("build/releases/compile-cache") },
          pool: "forks",
          maxWorkers: 2,
          // More agents that start at once would take too long on a busy machine.
          maxConcurrency: 2,
          testTimeout: 180_000,
          hookTimeout: 180_000,
          sequence: { groupOrder: 6 },
        },
      },
    ],
  },
});
