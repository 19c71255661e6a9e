/**
 * `npm run fidelity [-- --runs N --only TEXT]`: captures a real shop, predicts scenarios from that
 * file, and compares each prediction with real runs that have the same arrivals. Exits with 1 if one is
 * missed. It takes 25 minutes, and needs an idle machine.
 */
import { parseArgs } from "node:util";
import { formatTable } from "../../cli/text-table.ts";
import { formatDuration } from "../../observe/format.ts";
import type { MeshProfile } from "../../observe/profile/contract.ts";
import { capture } from "../../rehearsal/capture/capture.ts";
import { type MeshFile, readMeshText } from "../../rehearsal/files/mesh-file.ts";
import type { CallSpec } from "../../rehearsal/files/mesh-schema.ts";
import { readScenario, type Scenario } from "../../rehearsal/files/scenario-file.ts";
import { Mesh } from "../../rehearsal/mesh.ts";
import { playForReal, warmUp } from "../../rehearsal/real/play.ts";
import { describeRange, percent } from "../../rehearsal/report/words.ts";
import { run } from "../../rehearsal/run.ts";
import type { Scores } from "../../rehearsal/score.ts";
import { type ClientSummary, clientsOf } from "../../rehearsal/summary.ts";
import { SHOP, startShop, TILL } from "./real-shop.ts";

/** The faults, the client that they hurt most, and whether they overload a service. */
const ALL_CASES: readonly (readonly [string[], string, boolean])[] = [
  [["kill b"], "orders", false],
  [["freeze b"], "orders", false],
  [["power west"], "web", false],
  [["cut b"], "orders", false],
  [["restart c"], "orders", false],
  [["slow catalog 10x"], "web", false],
  [["fail catalog 50%"], "web", false],
  [["hang payments@b"], "orders", false],
  [["kill b", "load orders 2x"], "orders", true],
  [["load orders 4x"], "orders", true],
  [["fail checkout-next 100%"], "edge", false],
  [["kill b"], "edge", false],
  [["slow tax 10x"], "edge", false],
  [["freeze c"], "edge", false],
  [["slow basket 10x"], "edge", false],
];
const POINTS_MAX = { usual: 0.03, overload: 0.1 };
const P50_OFF_MAX = 0.15;

const { values } = parseArgs({
  options: { runs: { type: "string", default: "5" }, only: { type: "string", default: "" } },
});
const seeds = Array.from({ length: Number(values.runs) }, (_, at) => at + 1);
const titleOf = (faults: readonly string[], client: string) => `${faults.join(", ")}: ${client}`;
const CASES = ALL_CASES.filter(([faults, client]) => titleOf(faults, client).includes(values.only));
const layoutOf = (client: string): MeshFile => (client === "edge" ? TILL : SHOP);
const scenarioOf = (layout: MeshFile, faults: readonly string[], time = "30s") =>
  readScenario({ do: faults, for: time, after: "0s" }, new Mesh(layout), [], []) as Scenario;

/** Only what the shop's owners know is filled in: clients, timeouts, the optional call, and the workers. */
function withGuessesAnswered({ spec, policies }: MeshFile, layout: MeshFile): MeshFile {
  const answered = JSON.stringify(spec.services, (key, value) => {
    if (key === "payments") return { ...value, workers: 2 };
    const { to } = (value ?? {}) as Partial<CallSpec>;
    if (to === "tax") return { ...value, timeout: "400ms" };
    return to === "reviews" ? { ...value, optional: true, timeout: "500ms" } : value;
  });
  return {
    policies,
    spec: { ...spec, clients: layout.spec.clients, services: JSON.parse(answered) },
  };
}

async function captureShop(layout: MeshFile): Promise<MeshFile> {
  await using real = await startShop(layout);
  await playForReal(real, scenarioOf(layout, [], "50s"), 0);
  const profile = (await real.client.request(
    "GET",
    "/v1/mesh/profile?lastMs=50000",
  )) as MeshProfile;
  const { text } = capture(profile, await real.client.get("/v1/policies"), "k");
  process.stderr.write(text);
  return withGuessesAnswered(readMeshText(text, "captured"), layout);
}

/** The runs of one scenario share the machine. All agents have started before any of them begins. */
async function measure(layout: MeshFile, faults: readonly string[]): Promise<Scores[]> {
  await using stack = new AsyncDisposableStack();
  const meshes = await Promise.all(seeds.map(async () => stack.use(await startShop(layout))));
  // One after another, because thirty processes that compile their code at once overload two cores.
  for (const real of meshes) await warmUp(real);
  const scenario = scenarioOf(layout, faults);
  return await Promise.all(meshes.map((real, at) => playForReal(real, scenario, at + 1)));
}

process.once("SIGINT", () => process.exit(130));
const layouts = [...new Set(CASES.map(([, client]) => layoutOf(client)))];
const files = new Map(
  await Promise.all(layouts.map(async (layout) => [layout, await captureShop(layout)] as const)),
);
function compare([faults, name, isOverload]: (typeof CASES)[number], measured: readonly Scores[]) {
  const file = files.get(layoutOf(name)) as MeshFile;
  const ofClient = (runs: readonly Scores[]) =>
    clientsOf(runs).find(({ client }) => client === name) as ClientSummary;
  const real = ofClient(measured);
  const simulated = ofClient(
    seeds.map((seed) => run({ file, scenario: scenarioOf(layoutOf(name), faults), seed })),
  );
  const points = Math.abs(Number(real.errors?.mean) - Number(simulated.errors?.mean));
  const misses = [
    !(points <= POINTS_MAX[isOverload ? "overload" : "usual"]) && "errors",
    !(Math.abs(Number(simulated.p50?.mean) / Number(real.p50?.mean) - 1) <= P50_OFF_MAX) && "p50",
  ];
  return {
    title: titleOf(faults, name),
    real,
    simulated,
    misses: misses.filter(Boolean).join(", "),
  };
}

type Row = ReturnType<typeof compare>;
const latency = (measure: "p50" | "p99") => (row: Row) =>
  [row.real, row.simulated].map((each) => formatDuration(each[measure]?.mean ?? null)).join("; ");
const columns = [
  { title: "SCENARIO", cell: ({ title }: Row) => title },
  { title: "REAL ERRORS", cell: ({ real }: Row) => describeRange(real.errors, percent) },
  { title: "SIMULATED", cell: ({ simulated }: Row) => describeRange(simulated.errors, percent) },
  { title: "P50: REAL; SIMULATED", cell: latency("p50") },
  { title: "P99", cell: latency("p99") },
  { title: "MISSED", cell: ({ misses }: Row) => misses },
];
const tableOf = (some: readonly Row[]) => formatTable(some, columns, (_style, text) => text);
const rows: Row[] = [];
for (const each of CASES) {
  const [faults, client] = each;
  rows.push(compare(each, await measure(layoutOf(client), faults)));
  process.stderr.write(
    `${rows.length} of ${CASES.length}: ${tableOf(rows.slice(-1)).split("\n")[1]}\n`,
  );
}
process.stdout.write(tableOf(rows));
process.exitCode = rows.some(({ misses }) => misses !== "") ? 1 : 0;
