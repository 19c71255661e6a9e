/** `grapevine sim sweep`: ranks every single failure of the user's mesh by its harm. */
import { formatDuration, listNames } from "../../observe/format.ts";
import { describeRange, percent } from "../../rehearsal/report/words.ts";
import { type Sweep, type SweepRow, sweep } from "../../rehearsal/sweep.ts";
import { type Definition, switchFlag } from "../command.ts";
import { print, warn } from "../output.ts";
import * as input from "../rehearsal/input.ts";
import { paragraph } from "../rehearsal/output.ts";
import type { Terminal } from "../terminal.ts";
import { formatTable, type TableColumn } from "../text-table.ts";

const SEEDS = 2;
const ROWS_SHOWN = 20;

export const command: Definition = {
  summary: "rank every single failure of your mesh by its harm",
  details:
    "Simulates the loss of each zone and host, the isolation of each zone, and each service ten " +
    "times slower and with one hanging instance. If that would take long, all are screened with " +
    "shortcuts, and only the ten worst are run for the whole time.",
  positionals: [input.MESH_ARGUMENT],
  flags: [
    input.FOR_FLAG,
    ...input.REHEARSAL_FLAGS,
    switchFlag("full", "run every failure without shortcuts"),
  ],
  examples: ["grapevine sim sweep mesh.yaml", "grapevine sim sweep mesh.yaml --full --json"],
  async run(call) {
    const { file, changed, mesh } = await input.readSubject(call);
    const { forMs } = input.scenarioOf({ for: call.values.one("for") }, mesh);
    const seeds = input.readSeeds(call, SEEDS);
    await using runner = input.openRunner(call);
    const isFull = call.values.has("full");
    const result = await sweep({ file: changed ?? file, seeds, forMs, isFull }, runner);
    warn(call, result.warnings);
    return print(call, { seeds, ...result }, () =>
      formatSweep(result, seeds.length, call.terminal),
    );
  },
};

const COLUMNS: readonly TableColumn<SweepRow>[] = [
  { title: "FAILURE", cell: ({ failure, isScreened }) => `${failure}${isScreened ? " *" : ""}` },
  { title: "FAILED OR LATE", cell: ({ harmed }) => describeRange(harmed, percent) },
  { title: "FAILED", cell: ({ errors }) => describeRange(errors, percent) },
  { title: "P99", cell: ({ p99 }) => describeRange(p99, formatDuration), optional: true },
  { title: "MOSTLY AT", cell: ({ cause }) => cause ?? "" },
];

function formatSweep({ failures, calm }: Sweep, seeds: number, terminal: Terminal): string {
  const shown = failures.slice(0, ROWS_SHOWN);
  const guesses = [...new Set(shown.flatMap((row) => row.guesses))];
  const hidden = failures.length - shown.length;
  const notes = [
    `Simulated, ${seeds === 1 ? "one seed" : `mean and range of ${seeds} seeds`}. Late is over twice the client's usual p99.`,
    shown.some(({ isScreened }) => isScreened) &&
      "* Only screened: an estimate from one short run.",
    hidden > 0 && `${hidden} failures did less harm; --json lists all.`,
    guesses.length > 0 &&
      `These results rest on the guesses ${listNames(guesses)}; \`sim try\` follows them through.`,
  ];
  const table = formatTable([...shown, calm], COLUMNS, terminal.style, terminal.columns);
  return `${table}\n${notes.map((note) => (note ? paragraph(note, terminal) : "")).join("")}`;
}
