/**
 * `npm run fidelity [-- --runs N --at-once N]`: captures a real shop, predicts ten scenarios from that
 * file, and compares each prediction with real runs that have the same arrivals. Exits with 1 if one is
 * missed. It takes ten minutes, and needs an idle machine.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { formatTable } from "../../cli/text-table.ts";
import type { PolicyObject } from "../../core/policy.ts";
import { formatDuration } from "../../observe/format.ts";
import type { MeshProfile } from "../../observe/profile/contract.ts";
import { capture } from "../../rehearsal/capture/capture.ts";
import { type MeshFile, readMeshText } from "../../rehearsal/files/mesh-file.ts";
import type { CallSpec } from "../../rehearsal/files/mesh-schema.ts";
import { readScenario, type Scenario } from "../../rehearsal/files/scenario-file.ts";
import { Mesh } from "../../rehearsal/mesh.ts";
import { playForReal } from "../../rehearsal/real/play.ts";
import { describeRange, percent } from "../../rehearsal/report/words.ts";
import { run } from "../../rehearsal/run.ts";
import type { Scores } from "../../rehearsal/score.ts";
import { type ClientSummary, clientsOf } from "../../rehearsal/summary.ts";
import { SHOP, startShop } from "./real-shop.ts";

/** The faults, the client that they hurt most, and whether they overload a service. */
const CASES: readonly (readonly [string[], string, boolean])[] = [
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
];
const POINTS_MAX = { usual: 0.03, overload: 0.1 };
const P50_OFF_MAX = 0.15;
/** Agents that start together would disturb each other's latencies. */
const STAGGER_MS = 8_000;

const { values } = parseArgs({
  options: { runs: { type: "string", default: "5" }, "at-once": { type: "string", default: "5" } },
});
const seeds = Array.from({ length: Number(values.runs) }, (_, at) => at + 1);
const scenarioOf = (faults: readonly string[], time = "30s") =>
  readScenario({ do: faults, for: time, after: "0s" }, new Mesh(SHOP), [], []) as Scenario;

/** Only what the shop's owners know is filled in: clients, the optional call, and the workers. */
function withGuessesAnswered({ spec, policies }: MeshFile): MeshFile {
  const answered = JSON.stringify(spec.services, (key, value) => {
    if (key === "payments") return { ...value, workers: 2 };
    const isReviews = (value as CallSpec | undefined)?.to === "reviews";
    return isReviews ? { ...value, optional: true, timeout: "500ms" } : value;
  });
  return {
    policies,
    spec: { ...spec, clients: SHOP.spec.clients, services: JSON.parse(answered) },
  };
}

async function captureShop(): Promise<MeshFile> {
  await using real = await startShop();
  await playForReal(real, scenarioOf([], "50s"), 0);
  const profile = (await real.client.request(
    "GET",
    "/v1/mesh/profile?lastMs=50000",
  )) as MeshProfile;
  const { text } = capture(
    profile,
    (await real.client.request("GET", "/v1/policies")) as PolicyObject[],
    "k",
  );
  process.stderr.write(text);
  return withGuessesAnswered(readMeshText(text, "captured"));
}

async function measureAll(): Promise<Scores[][]> {
  const jobs = seeds.flatMap((seed) => CASES.map(([faults], at) => ({ faults, at, seed })));
  const results = CASES.map((): Scores[] => []);
  const work = async (lane: number) => {
    await sleep(lane * STAGGER_MS);
    for (let job = jobs.shift(); job !== undefined; job = jobs.shift()) {
      process.stderr.write(`${job.faults.join(", ")}, seed ${job.seed}; ${jobs.length} more\n`);
      await using real = await startShop();
      results[job.at]?.push(await playForReal(real, scenarioOf(job.faults), job.seed));
    }
  };
  await Promise.all(Array.from({ length: Number(values["at-once"]) }, (_, lane) => work(lane)));
  return results;
}

process.once("SIGINT", () => process.exit(130));
const file = await captureShop();
const measured = await measureAll();
const rows = CASES.map(([faults, name, isOverload], at) => {
  const ofClient = (runs: readonly Scores[]) =>
    clientsOf(runs).find(({ client }) => client === name) as ClientSummary;
  const real = ofClient(measured[at] ?? []);
  const simulated = ofClient(
    seeds.map((seed) => run({ file, scenario: scenarioOf(faults), seed })),
  );
  const points = Math.abs(Number(real.errors?.mean) - Number(simulated.errors?.mean));
  const misses = [
    !(points <= POINTS_MAX[isOverload ? "overload" : "usual"]) && "errors",
    !(Math.abs(Number(simulated.p50?.mean) / Number(real.p50?.mean) - 1) <= P50_OFF_MAX) && "p50",
  ];
  return {
    title: `${faults.join(", ")}: ${name}`,
    real,
    simulated,
    misses: misses.filter(Boolean).join(", "),
  };
});
type Row = (typeof rows)[number];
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
process.stdout.write(formatTable(rows, columns, (_style, text) => text));
process.exitCode = rows.some(({ misses }) => misses !== "") ? 1 : 0;
