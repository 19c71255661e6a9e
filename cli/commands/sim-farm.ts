/** `grapevine sim farm`: runs many seeds across profiles, on all CPUs. */
import { availableParallelism } from "node:os";
import { pairs } from "../../lab/describe.ts";
import { type FarmSummary, runFarm } from "../../lab/farm/farm.ts";
import type { FarmResult } from "../../lab/farm/worker.ts";
import { PROFILES, type ProfileChoice } from "../../sim/plans/profiles.ts";
import { type Definition, pathFlag, switchFlag, usageError, valueFlag } from "../command.ts";
import { outputFolder } from "../output-file.ts";
import { readNumber } from "../plan-flags.ts";

const SEEDS_DEFAULT = 20;
/** This many seeds over all profiles cover every fault, rare branch and invariant. */
const COVERING_SEEDS = 100;
const LIMIT_MINUTES_DEFAULT = 1_440;

export const command: Definition = {
  summary: "run many seeds across all profiles",
  details:
    "Seeds are spread over all profiles unless --profile is given. For each kind of failure, " +
    "the smallest plan is written to --out; `grapevine sim shrink` reduces it further. " +
    `Exits with 1 if a run violates an invariant, or if at least ${COVERING_SEEDS} seeds ` +
    "over all profiles leave a fault, a rare branch or an invariant uncovered.",
  flags: [
    valueFlag("seeds", "N", "number of runs", { fallback: String(SEEDS_DEFAULT) }),
    valueFlag("profile", "P", "run only this profile", { complete: PROFILES }),
    valueFlag("first", "S", "first seed", { fallback: "1" }),
    valueFlag("nodes", "N", "nodes per run"),
    valueFlag("minutes", "M", "virtual minutes per run"),
    valueFlag("limit", "MINUTES", "start no new run after this much real time"),
    valueFlag("workers", "N", "CPUs to use"),
    switchFlag("until-failure", "stop at the first violation"),
    pathFlag("out", "DIR", "directory for failing plans", { fallback: "sim-failures" }),
  ],
  examples: ["grapevine sim farm --seeds 200", "grapevine sim farm --profile partition --limit 5"],
  async run({ terminal, json, values }) {
    const seeds = readNumber(values, "seeds", 1, 1_000_000) ?? SEEDS_DEFAULT;
    const first = readNumber(values, "first", 0, 2 ** 31) ?? 1;
    const profile = values.one("profile");
    if (profile !== undefined && !(PROFILES as readonly string[]).includes(profile)) {
      throw usageError(`there is no profile "${profile}"; the profiles are ${PROFILES.join(", ")}`);
    }
    const nodes = readNumber(values, "nodes", 1, 20_000);
    const minutes = readNumber(values, "minutes", 0.01, 10_000, true);
    const choices: ProfileChoice[] = Array.from({ length: seeds }, (_, at) => ({
      seed: first + at,
      nodes,
      minutes,
      profile: profile ?? (PROFILES[at % PROFILES.length] as string),
    }));
    const out = values.one("out") ?? "sim-failures";
    const limit = readNumber(values, "limit", 0.01, LIMIT_MINUTES_DEFAULT, true);
    const summary = await runFarm({
      choices,
      workers: readNumber(values, "workers", 1, 1_024) ?? availableParallelism(),
      limitMs: (limit ?? LIMIT_MINUTES_DEFAULT) * 60_000,
      directory: outputFolder("failing plans", out, terminal.folder),
      isStopped: () => terminal.signal.aborted,
      untilFailure: values.has("until-failure"),
      onResult: (result, done) => {
        terminal.err(`${done}/${seeds} ${describeResult(result)}\n`);
      },
    });
    terminal.out(json ? `${JSON.stringify(summary)}\n` : describeFarm(summary));
    const isComplete = profile === undefined && seeds >= COVERING_SEEDS && summary.skipped === 0;
    const isThin = isComplete && summary.missing.length > 0;
    return summary.failures.length === 0 && !isThin ? 0 : 1;
  },
};

function describeResult({ choice, report, failure }: FarmResult): string {
  const name = `${choice.profile} seed ${choice.seed}`;
  if (report === undefined) return `${name}: the run failed: ${failure}`;
  const { virtualMs, wallMs, violations } = report;
  const speed = (virtualMs / Math.max(1, wallMs)).toFixed(0);
  const found = violations.map(({ checker }) => checker).join(" ");
  return `${name}: ${found === "" ? "ok" : `VIOLATED ${found}`} (${speed} times real time)`;
}

function describeFarm(summary: FarmSummary): string {
  const { seeds, skipped, wallMs, virtualHours, events, slowestConvergence } = summary;
  const { ms, profile, seed } = slowestConvergence;
  const lines = [
    `${seeds} seeds (${skipped} skipped for lack of time), ${virtualHours} virtual hours in ` +
      `${(wallMs / 1_000).toFixed(0)} s, ${events} events, ${summary.requests} requests`,
    `faults   ${pairs(summary.faults)}`,
    `marks    ${pairs(summary.marks)}`,
    `judged   ${pairs(summary.judged)}`,
    ...(summary.missing.length === 0 ? [] : [`missing  ${summary.missing.join("; ")}`]),
    `slowest convergence ${ms} ms (${profile} seed ${seed})`,
    ...summary.failures.map(
      ({ signature, count, plan, detail }) =>
        `VIOLATED ${signature} (${count} seeds), smallest plan ${plan}: ${detail}`,
    ),
    summary.failures.length === 0 ? "no violations" : `${summary.failures.length} kinds of failure`,
  ];
  return `${lines.join("\n")}\n`;
}
