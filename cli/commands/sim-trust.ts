/** `grapevine sim trust`: simulates enrolment, renewal and root rotation under faults. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { type Definition, switchFlag, valueFlag } from "../command.ts";
import { formatPairs } from "../format.ts";
import { print } from "../output.ts";
import { readNumber } from "../plan-flags.ts";

const SEEDS_DEFAULT = 20;

export const command: Definition = {
  summary: "simulate enrolment, renewal and root rotation under faults",
  details:
    "Each seed runs two issuers, invited hosts and intruders through revocations and a root " +
    "rotation, while machines crash, disks fill up, the network divides, and the operator skips " +
    "steps, repeats them and restores backups. A seed always gives the same run. Exits with 1 if a run violates an invariant.",
  flags: [
    valueFlag("seeds", "N", "number of runs", { fallback: String(SEEDS_DEFAULT) }),
    valueFlag("first", "S", "first seed", { fallback: "1" }),
    switchFlag("until-failure", "stop at the first violation"),
  ],
  examples: ["grapevine sim trust --seeds 100", "grapevine sim trust --first 17 --seeds 1"],
  async run(call) {
    const { values, terminal } = call;
    const count = readNumber(values, "seeds", 1, 1_000_000) ?? SEEDS_DEFAULT;
    const first = readNumber(values, "first", 0, 2 ** 31) ?? 1;
    const { withoutAmbient } = await import("../../lab/ambient.ts");
    const { createKeyRing } = await import("../../lab/keys.ts");
    const { runTrust } = await import("../../sim/trust/run.ts");
    const failures: { seed: number; signature: string; detail: string }[] = [];
    const marks: Record<string, number> = {};
    let seeds = 0;
    const isOver = () =>
      terminal.signal.aborted || (values.has("until-failure") && failures.length > 0);
    for (; seeds < count && !isOver(); seeds += 1) {
      const seed = first + seeds;
      const report = withoutAmbient(() => runTrust(seed, createKeyRing()));
      for (const [name, times] of Object.entries(report.marks))
        marks[name] = (marks[name] ?? 0) + times;
      for (const { checker, atMs, detail } of report.violations) {
        failures.push({ seed, signature: checker, detail: `at ${atMs} ms: ${detail}` });
      }
      terminal.err(
        `${seeds + 1}/${count} seed ${seed}: ${report.violations.length === 0 ? "ok" : "VIOLATED"}\n`,
      );
      // Lets a signal arrive.
      await nextTurn();
    }
    const lines = failures.map(
      ({ seed, signature, detail }) => `VIOLATED ${signature} in seed ${seed} ${detail}`,
    );
    print(
      call,
      { seeds, marks, failures },
      () =>
        `${[`${seeds} seeds: ${formatPairs(marks)}`, ...(lines.length > 0 ? lines : ["no violations"])].join("\n")}\n`,
    );
    return failures.length === 0 ? 0 : 1;
  },
};
