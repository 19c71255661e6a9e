/** `createNode` in a program that goes on after the start has failed. */
import { execFile } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { Fleet } from "../support/fleet.ts";

const PROGRAM = `const { createNode } = await import("${new URL("../../index.ts", import.meta.url)}");
const options = { dev: true, dataDir: process.argv[1], bind: "127.0.0.1:0", linkBind: "127.0.0.1:0" };
await createNode(options).catch((error) => console.log(error.message));`;

it("leaves no timer behind if the node cannot be assembled", async () => {
  await using fleet = new Fleet();
  const dataDir = join(fleet.directory, "data");
  mkdirSync(join(dataDir, "epoch.tmp"), { recursive: true, mode: 0o700 });
  const args = ["--input-type=module", "--eval", PROGRAM, dataDir];
  const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 100_000 });
  expect(stdout).toContain("epoch");
});
