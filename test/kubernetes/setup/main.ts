/** Vitest calls `setup` before the first file, and its result after the last. */
import { whyNoLab } from "../lab.ts";
import { HAS_NO_LAB, lab } from "../shared-lab.ts";

export async function setup(): Promise<(() => Promise<void>) | undefined> {
  if (!HAS_NO_LAB) return undefined;
  const why = whyNoLab();
  if (why !== undefined) {
    process.stdout.write(`NOT TESTED: Kubernetes, because ${why}\n`);
    return undefined;
  }
  try {
    await lab.up();
    await lab.loadAgent();
  } catch (error) {
    await lab.down();
    throw error;
  }
  process.env["GRAPEVINE_LAB"] = lab.folder;
  return () => lab.down();
}
