/** Leaves out faults, first many at a time and then single ones, while the run fails alike. */
import type { RunName } from "./options.ts";
import type { RunResult } from "./run.ts";

const RUNS_MAX = 60;

export async function shrink(
  failed: RunResult,
  run: (name: RunName) => Promise<RunResult>,
): Promise<RunResult> {
  let least = failed;
  let size = failed.faults.length;
  let from = 0;
  for (let runs = 0; runs < RUNS_MAX && least.faults.length > 0; runs += 1) {
    const only = least.faults.map(({ id }) => id).toSpliced(from, size);
    const result = await run({ seed: failed.name.seed, only });
    if (result.violation?.rule === failed.violation?.rule) least = result;
    else from += size;
    if (from < least.faults.length) continue;
    if (size === 1) break;
    size = Math.ceil(size / 2);
    from = 0;
  }
  // Faults that never began have no part in the run.
  const only = least.faults.map(({ id }) => id);
  return least === failed ? least : { ...least, name: { seed: failed.name.seed, only } };
}
