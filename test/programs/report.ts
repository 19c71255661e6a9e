/** Ends each run of the tests with the programs that were missing, and the tests that were skipped. */
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import type { TestProject } from "vitest/node";
import { isFromConda, MISSED, type Program, packagesOf } from "./programs.ts";

/** Vitest calls it before the first test, and its result after the last one. */
export function setup({ vitest }: TestProject): () => void {
  const folder = mkdtempSync(join(tmpdir(), "grapevine-missed-"));
  process.env[MISSED] = folder;
  return () => {
    const missing = readdirSync(folder) as Program[];
    for (const program of missing) {
      const remedy =
        program === "prometheus3"
          ? "npm run programs, which needs Go"
          : isFromConda(program)
            ? "npm run programs, which needs micromamba"
            : program === "dockerd"
              ? "npm run programs, which needs apt-get"
              : `apt-get install ${packagesOf([program]).join(" ")}`;
      process.stdout.write(`NOT TESTED: ${program} is missing; install it with: ${remedy}\n`);
    }
    // A name pattern skips all other tests.
    if (missing.length > 0 && vitest.getGlobalTestNamePattern() === undefined) {
      for (const { moduleId, children } of vitest.state.getTestModules()) {
        for (const { fullName } of children.allTests("skipped")) {
          process.stdout.write(
            `SKIPPED: ${relative(vitest.config.root, moduleId)} > ${fullName}\n`,
          );
        }
      }
    }
    rmSync(folder, { recursive: true, force: true });
  };
}
