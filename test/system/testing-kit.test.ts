/** The test kit finds deliberate faults in durable actors, and none in the real ones. */
import { execFile } from "node:child_process";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it, onTestFinished } from "vitest";
import { createTree } from "../sim/mutants/tree.ts";
import { readMutants } from "../testing/mutants.ts";

const CHECKOUT = fileURLToPath(new URL("../..", import.meta.url));

function runSeeds(root: string, scenario: string, first: number, seeds: number) {
  const args = [join(root, "test/testing/main.ts"), scenario, `${first}`, `${seeds}`];
  return new Promise<{ lines: string[]; failure: string }>((resolve) => {
    execFile(process.execPath, args, (error, stdout, stderr) =>
      resolve({ lines: stdout.split("\n").slice(0, -1), failure: error ? stderr || "killed" : "" }),
    );
  });
}

it.each(["transfers", "erasure"])("passes %s, and repeats it in another process", async (name) => {
  const all = await runSeeds(CHECKOUT, name, 1, 20);
  expect(all.failure).toBe("");
  expect(all.lines).toHaveLength(20);
  expect((await runSeeds(CHECKOUT, name, 16, 5)).lines).toEqual(all.lines.slice(15));
});

it.each(readMutants())("finds $name", async ({ files, scenario, foundAs }) => {
  const tree = createTree(files);
  onTestFinished(() => tree.remove());
  cpSync(join(CHECKOUT, "test/testing"), join(tree.root, "test/testing"), { recursive: true });
  const { failure } = await runSeeds(tree.root, scenario, 1, 300);
  expect(failure.split("\n")[0]).toMatch(foundAs);
});
