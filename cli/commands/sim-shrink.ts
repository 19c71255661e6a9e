/** `grapevine sim shrink`: finds the smallest plan that fails in the same way. */
import { writeFileSync } from "node:fs";
import { describeShrunk, shrinkPlan } from "../../lab/farm/shrink-plan.ts";
import type { Plan } from "../../sim/plans/plan.ts";
import { type Definition, pathFlag, valueFlag } from "../command.ts";
import { outputFile, writing } from "../output-file.ts";
import { readPlan } from "../plan-flags.ts";

export const command: Definition = {
  summary: "reduce a failing plan to a minimal one",
  details:
    "Reruns the plan with fewer nodes and with fewer, shorter and milder faults. Writes the " +
    "smallest plan that still violates the same invariant, for use as a regression test, and " +
    "a description of it in Markdown.",
  positionals: [{ name: "PLAN", required: true, complete: "file" }],
  flags: [
    valueFlag("invariant", "NAME", "invariant to keep violated, if there are several"),
    pathFlag("out", "FILE", "file to write (default: PLAN with .min.json)", { short: "o" }),
  ],
  examples: [
    "grapevine sim shrink sim-failures/s-m5.json",
    "grapevine sim shrink p.json -o q.json",
  ],
  async run({ terminal, json, positionals, values }) {
    const source = positionals[0] as string;
    const plan = readPlan(source, terminal.folder);
    const file = values.one("out") ?? `${source.replace(/\.json$/, "")}.min.json`;
    const account = `${file.replace(/\.json$/, "")}.md`;
    const planPath = outputFile("plan", file, terminal.folder);
    const accountPath = outputFile("account", account, terminal.folder);
    const shrunk = await shrinkPlan(
      plan,
      values.one("invariant"),
      () => terminal.signal.aborted,
      (candidate, isFailing) => terminal.err(progress(candidate, isFailing)),
    );
    if (shrunk === undefined) return 1;
    const text = describeShrunk(plan, shrunk);
    const plain = `${JSON.stringify(shrunk.plan, undefined, 1)}\n`;
    writing("plan", file, () => writeFileSync(planPath, plain));
    writing("account", account, () => writeFileSync(accountPath, text));
    const { runs, violations } = shrunk;
    const { nodes, events } = shrunk.plan;
    const summary = { plan: file, account, runs, nodes, events: events.length, violations };
    terminal.out(json ? `${JSON.stringify(summary)}\n` : `${text}\nwrote ${file}\n`);
    return 0;
  },
};

function progress({ events, nodes, virtualMs }: Plan, isFailing: boolean): string {
  const size = `${events.length} events, ${nodes} nodes, ${Math.round(virtualMs / 1_000)} s`;
  return `${size}: ${isFailing ? "still fails" : "does not fail"}\n`;
}
