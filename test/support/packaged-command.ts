/**
 * Bundles the command once for all integration tests. They run what users install, and its agents
 * start with half the processor time of a checkout's.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { stageCommand } from "../../packaging/npm/package.ts";

export async function setup(): Promise<(() => void) | undefined> {
  // Several projects share it.
  if (process.env["GRAPEVINE_TEST_COMMAND"] !== undefined) return undefined;
  const folder = mkdtempSync(join(tmpdir(), "grapevine-command-"));
  await stageCommand(folder);
  process.env["GRAPEVINE_TEST_COMMAND"] = join(folder, "grapevine.js");
  return () => rmSync(folder, { recursive: true, force: true });
}
