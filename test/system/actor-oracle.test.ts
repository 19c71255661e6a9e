/** Generated actor programs on both real stores, against a sequential model. */
import { execFile } from "node:child_process";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it, onTestFinished } from "vitest";
import { isMissing } from "../programs/programs.ts";
import { createTree } from "../sim/mutants/tree.ts";
import { readMutants } from "../testing/mutants.ts";

const CHECKOUT = fileURLToPath(new URL("../..", import.meta.url));
const ORACLE = "test/actor-oracle";
const SEEDS = Number(process.env["GRAPEVINE_TEST_SEEDS"] ?? 30);
const TIMEOUT_MS = 120_000 + SEEDS * 1_000;

function runSeeds(root: string, store: string) {
  const args = [join(root, ORACLE, "main.ts"), store, "1", `${SEEDS}`];
  return new Promise<{ passed: number; failure: string }>((resolve) => {
    execFile(process.execPath, args, (error, stdout, stderr) =>
      resolve({ passed: stdout.split("\n").length - 1, failure: error ? stderr || "killed" : "" }),
    );
  });
}

it("agrees with the model on SQLite", { timeout: TIMEOUT_MS }, async () => {
  expect(await runSeeds(CHECKOUT, "sqlite")).toEqual({ passed: SEEDS, failure: "" });
});

it.skipIf(isMissing("postgres"))("agrees on PostgreSQL", { timeout: TIMEOUT_MS }, async () => {
  expect(await runSeeds(CHECKOUT, "postgres")).toEqual({ passed: SEEDS, failure: "" });
});

const MUTANTS = readMutants(new URL("../actor-oracle/mutants/", import.meta.url));

it.each(MUTANTS)("finds $name", async ({ files, scenario, foundAs }) => {
  const tree = createTree(files);
  onTestFinished(() => tree.remove());
  cpSync(join(CHECKOUT, ORACLE), join(tree.root, ORACLE), { recursive: true });
  const { failure } = await runSeeds(tree.root, scenario);
  expect(failure.split("\n")[0], failure).toMatch(foundAs);
});
