/** Tries seeds until one fails, and reduces that run to the faults that it needs. */
import { createKeyRing } from "../lab/keys.ts";
import type { CheckOptions, CheckReport, RunReport, Scenario } from "./api.ts";
import { failureOf } from "./failure.ts";
import { invalid, type RunName, readOptions } from "./options.ts";
import { Run, type RunResult } from "./run.ts";
import { shrink } from "./shrink.ts";
import { virtualizeGlobals } from "./virtual-globals.ts";

/**
 * Runs the scenario once for each seed. Rejects with a CheckFailure if it throws, does not end, or
 * a guarantee of actors is broken, and with invalid_argument.
 */
export async function check(options: CheckOptions, scenario: Scenario): Promise<CheckReport> {
  const settings = readOptions(options);
  if (typeof scenario !== "function") throw invalid("check() takes options and a function");
  const { replay, seeds, firstSeed } = settings;
  const ring = createKeyRing();
  const run = (name: RunName, isNarrated = false) =>
    new Run({ settings, ring, name, isNarrated }).play(scenario);
  const restoreGlobals = virtualizeGlobals();
  try {
    const runs: RunReport[] = [];
    for (let at = 0; at < (replay === undefined ? seeds : 1); at += 1) {
      const first = await run(replay ?? { seed: firstSeed + at, only: undefined }, !!replay);
      if (first.violation === undefined) {
        if (replay !== undefined) checkReplayed(first);
        runs.push(first.report);
        continue;
      }
      if (replay !== undefined) throw failureOf({ first, least: first, isRepeatable: true });
      const least = settings.shrink ? await shrink(first, run) : first;
      const again = await run(least.name, true);
      const isRepeatable = again.violation !== undefined && again.report.hash === least.report.hash;
      throw failureOf({ first, least: isRepeatable ? again : first, isRepeatable });
    }
    return { runs };
  } finally {
    restoreGlobals();
  }
}

/** A replay that passes because its faults did not happen would prove nothing. */
function checkReplayed({ name, faults }: RunResult): void {
  const missing = name.only?.filter((id) => !faults.some((fault) => fault.id === id)) ?? [];
  if (missing.length === 0) return;
  const why = "the scenario or the options have changed; remove replay to try all seeds";
  throw invalid(`the replay has passed, but without its faults ${missing.join(", ")}: ${why}`);
}
