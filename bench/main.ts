/**
 * `npm run bench -- NAME [COMMIT] [--json] [--rounds N] [--seconds S] [--minutes M] [--only PART] [--nodes N]`: runs one
 * benchmark and prints the results. With --json, standard output is a single JSON value; progress
 * goes to standard error. A benchmark documents the parts that it can measure separately.
 */
import { parseArgs } from "node:util";
import { setup as bundleCommand } from "../test/support/packaged-command.ts";
import type { BenchOptions, Outcome } from "./harness/bench.ts";
import { describeMachine } from "./harness/machine.ts";
import { formatReport, type Report } from "./harness/report.ts";

interface Bench {
  run(options: BenchOptions): Promise<Outcome>;
}

const BENCHES: Readonly<Record<string, () => Promise<Bench>>> = {
  compare: () => import("./compare/bench.ts"),
  http: () => import("./http/bench.ts"),
  capture: () => import("./capture/bench.ts"),
  shapes: () => import("./shapes/bench.ts"),
  grpc: () => import("./grpc/bench.ts"),
  spans: () => import("./spans/bench.ts"),
  allocation: () => import("./allocation/bench.ts"),
  download: () => import("./download/bench.ts"),
  limits: () => import("./limits/bench.ts"),
  routes: () => import("./routes/bench.ts"),
  parsing: () => import("./parsing/bench.ts"),
  tcp: () => import("./tcp/bench.ts"),
  idle: () => import("./idle/bench.ts"),
  probes: () => import("./probes/bench.ts"),
  rpc: () => import("./rpc/bench.ts"),
  actors: () => import("./actors/bench.ts"),
  durable: () => import("./durable/bench.ts"),
  stored: () => import("./stored/bench.ts"),
  membership: () => import("./membership/bench.ts"),
  directory: () => import("./directory/bench.ts"),
  sim: () => import("./sim/bench.ts"),
  rehearsal: () => import("./rehearsal/bench.ts"),
  gossip: () => import("./gossip/bench.ts"),
  swim: () => import("./swim/bench.ts"),
  policies: () => import("./policies/bench.ts"),
  observation: () => import("./observation/bench.ts"),
  dashboard: () => import("./dashboard/bench.ts"),
  overload: () => import("./overload/bench.ts"),
  sizes: () => import("./sizes/bench.ts"),
  soak: () => import("./soak/bench.ts"),
  footprint: () => import("./footprint/bench.ts"),
  node: () => import("./node/bench.ts"),
};

const USAGE = `usage: npm run bench -- NAME [--json] [--rounds N] [--seconds S] [--minutes M] [--only PART] [--nodes N]
       npm run bench -- compare [COMMIT] [--json] [--rounds N] [--seconds S] [--only CASE,...]
NAME is one of: ${Object.keys(BENCHES).join(", ")}
`;

function positive(text: string | undefined, flag: string): number | undefined {
  if (text === undefined) return undefined;
  const value = Number(text);
  if (value > 0 && Number.isFinite(value)) return value;
  throw new Error(`${flag} must be a number above 0, not ${text}`);
}

function readArguments() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      json: { type: "boolean", default: false },
      rounds: { type: "string" },
      seconds: { type: "string" },
      minutes: { type: "string" },
      only: { type: "string" },
      nodes: { type: "string" },
    },
  });
  const [name = "", commit] = positionals;
  const load = Object.hasOwn(BENCHES, name) ? BENCHES[name] : undefined;
  const wordsMax = name === "compare" ? 2 : 1;
  if (load === undefined || positionals.length > wordsMax) throw new Error("which benchmark?");
  const rounds = positive(values.rounds, "--rounds");
  const nodes = positive(values.nodes, "--nodes");
  return {
    name,
    load,
    commit,
    json: values.json,
    rounds: rounds === undefined ? undefined : Math.ceil(rounds),
    seconds: positive(values.seconds, "--seconds"),
    minutes: positive(values.minutes, "--minutes"),
    only: values.only,
    nodes: nodes === undefined ? undefined : Math.ceil(nodes),
  };
}

async function main(): Promise<number> {
  let wanted: ReturnType<typeof readArguments>;
  try {
    wanted = readArguments();
  } catch (error) {
    process.stderr.write(`bench: ${(error as Error).message}\n${USAGE}`);
    return 2;
  }
  const machine = describeMachine();
  const progress = (text: string) => process.stderr.write(`${text}\n`);
  progress("bundling the agent, as users install it");
  const removeCommand = await bundleCommand();
  // Later, because it decides then which agents to run.
  const { run } = await wanted.load();
  const { rounds, seconds, minutes, only, nodes, commit } = wanted;
  const options: BenchOptions = { rounds, seconds, minutes, only, nodes, commit, progress };
  const { versions, ...findings } = await run(options).finally(removeCommand);
  const report: Report = { bench: wanted.name, machine: { ...machine, versions }, ...findings };
  process.stdout.write(wanted.json ? `${JSON.stringify(report)}\n` : formatReport(report));
  return 0;
}

process.exitCode = await main();
