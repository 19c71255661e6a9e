/** Ends each run of the tests with the programs that were missing, and how to install them. */
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MISSED, type Program, packagesOf } from "./programs.ts";

/** Vitest calls it before the first test, and its result after the last one. */
export function setup(): () => void {
  const folder = mkdtempSync(join(tmpdir(), "grapevine-missed-"));
  process.env[MISSED] = folder;
  return () => {
    for (const program of readdirSync(folder) as Program[]) {
      const remedy =
        program === "prometheus3"
          ? "npm run system, which needs Go"
          : `apt-get install ${packagesOf([program]).join(" ")}`;
      process.stdout.write(`NOT TESTED: ${program} is missing; install it with: ${remedy}\n`);
    }
    rmSync(folder, { recursive: true, force: true });
  };
}
