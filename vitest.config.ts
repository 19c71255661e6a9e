// A test's folder chooses its suite. `npm test` runs the unit and integration tests, and .ci/run all.
import { resolve } from "node:path";
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";

type Options = NonNullable<TestProjectInlineConfiguration["test"]>;

const SUITES = "compatibility,integration,kubernetes,simulator,system";
/** Their files share modules, because loading these takes longer than most of the tests. */
const SHARING = "agent,cli,core,lab,node,observe,packaging,policies,telemetry,types";
const PACKAGED = "test/support/packaged-command.ts";

/** These compute in virtual time, so a busy machine stretches them most. The limit only ends a hang. */
const WORKING: Options = { pool: "threads", maxWorkers: 2, testTimeout: 600_000 };
/** Whole agents wait more than they work. The default of data threads depends on the machine. */
const WAITING: Options = { maxWorkers: 4, globalSetup: PACKAGED, env: dataThreads("0") };
/** Tests of how agents react in time, as on hosts with more processors than tests usually get. */
const TIMED: Options = { maxWorkers: 1, globalSetup: PACKAGED, env: dataThreads("1") };

function dataThreads(count: string): Record<string, string> {
  return { GRAPEVINE_DATA_THREADS: process.env["GRAPEVINE_DATA_THREADS"] ?? count };
}

/** Projects run in the order of `groupOrder`. The timeouts leave room for a busy machine. */
function project(name: string, folder: string, groupOrder: number, options: Options) {
  const test: Options = {
    name,
    include: [`${folder}/**/*.test.ts`],
    exclude: [`${folder}/{agents,timed}/**`],
    setupFiles: "test/support/seed-properties.ts",
    pool: "forks",
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 20_000 } },
    sequence: { groupOrder },
    ...options,
  };
  return { test };
}

export default defineConfig({
  test: {
    globalSetup: "test/programs/report.ts",
    projects: [
      project("unit", `test/{${SHARING}}`, 0, { ...WORKING, isolate: false }),
      project("unit-isolated", "test", 0, {
        ...WORKING,
        exclude: [`test/{${SHARING},${SUITES}}/**`],
      }),
      project("integration", "test/integration", 1, WAITING),
      project("integration-timed", "test/integration/timed", 2, TIMED),
      project("simulator", "test/simulator", 3, WORKING),
      project("simulator-timed", "test/simulator/timed", 4, {}),
      project("system", "test/system", 5, {}),
      project("system-timed", "test/system/timed", 6, TIMED),
      project("system-agents", "test/system/agents", 7, WAITING),
      project("compatibility", "test/compatibility", 8, {
        globalSetup: [PACKAGED, "test/compatibility/setup/main.ts"],
        // Releases run from their sources, and stripping the types takes most of a start.
        env: { NODE_COMPILE_CACHE: resolve("build/releases/compile-cache") },
        maxWorkers: 2,
        // More agents that start at once would take too long on a busy machine.
        maxConcurrency: 2,
        testTimeout: 180_000,
        hookTimeout: 180_000,
      }),
      project("kubernetes", "test/kubernetes", 9, {
        // The files share one cluster.
        globalSetup: "test/kubernetes/setup/main.ts",
        maxWorkers: 1,
        testTimeout: 400_000,
        hookTimeout: 400_000,
      }),
    ],
  },
});
