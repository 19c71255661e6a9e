/** `npm run failover`: what becomes of durable actors' writes in each fault, with real processes. */
import { parseArgs } from "node:util";
import { formatMs } from "../../cli/format.ts";
import { formatTable, type TableColumn } from "../../cli/text-table.ts";
import { findProgram } from "../programs/programs.ts";
import type { Harm } from "./ledger.ts";
import { SCENARIOS, type Scenario } from "./scenarios.ts";
import { Stage } from "./stage.ts";

const HELP = `Usage: npm run failover -- [--only ID]... [--json]

Pays between durable actors while a fault happens, and compares what callers were told with what is stored.
Exits with 1 if a promise is broken. The faults are ${SCENARIOS.map(({ id }) => id).join(", ")}.

Example: npm run failover -- --only kill
`;

interface Result extends Harm {
  readonly id: string;
  readonly fault: string;
  readonly store: string;
  readonly acknowledged: number;
  readonly pauseMsMax: number;
  readonly errors: Readonly<Record<string, number>>;
  readonly isKept: boolean;
}

async function run({ id, fault, store, mayLose, play }: Scenario): Promise<Result> {
  await using stage = new Stage();
  const { ledger } = stage;
  const node = await play(stage);
  await ledger.progress();
  await ledger.stop();
  const harm = await ledger.audit(node);
  const { lost, ...rest } = harm;
  const isKept = (lost === 0 || mayLose === true) && Object.values(rest).every((n) => n === 0);
  const { acknowledged } = ledger;
  const [pauseMsMax, errors] = [Math.round(ledger.pauseMsMax), Object.fromEntries(ledger.errors)];
  return { id, fault, store, acknowledged, ...harm, pauseMsMax, errors, isKept };
}

const COUNTS = ["acknowledged", "lost", "doubled", "forked", "denied", "undelivered"] as const;
const COLUMNS: readonly TableColumn<Result>[] = [
  { title: "fault", cell: ({ store, fault }) => `${store}: ${fault}` },
  { title: "promise", cell: ({ isKept }) => (isKept ? "kept" : "BROKEN") },
  ...COUNTS.map((title) => ({ title, right: true, cell: (result: Result) => result[title] })),
  { title: "longest pause", right: true, cell: ({ pauseMsMax }) => formatMs(pauseMsMax) },
  {
    title: "failed calls",
    cell: ({ errors }) =>
      Object.entries(errors)
        .map(([error, count]) => `${count} ${error}`)
        .join(", "),
  },
];

function refuse(message: string): never {
  process.stderr.write(`${message}\n`);
  process.exit(2);
}

const { only, json, help } = parseArgs({
  options: {
    only: { type: "string", multiple: true },
    json: { type: "boolean" },
    help: { type: "boolean" },
  },
}).values;
if (help) {
  process.stdout.write(HELP);
  process.exit();
}
const unknown = only?.find((id) => !SCENARIOS.some((scenario) => scenario.id === id));
if (unknown !== undefined) refuse(`there is no fault "${unknown}"\n\n${HELP}`);
const chosen = SCENARIOS.filter(({ id }) => only?.includes(id) ?? true);
if (findProgram("postgres") === undefined && chosen.some(({ store }) => store === "PostgreSQL")) {
  refuse("PostgreSQL is missing; install it with `npm run programs`, or pass --only sqlite");
}
const results: Result[] = [];
for (const scenario of chosen) {
  process.stderr.write(`${results.length + 1}/${chosen.length} ${scenario.fault}\n`);
  results.push(await run(scenario));
}
const table = formatTable(results, COLUMNS, (_, text) => text);
process.stdout.write(json ? `${JSON.stringify(results)}\n` : table);
process.exitCode = results.every(({ isKept }) => isKept) ? 0 : 1;
