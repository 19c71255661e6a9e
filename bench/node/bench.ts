/**
 * The agent of a full node in a real cluster: its memory at rest, and the CPU time of one change. Each of 110
 * pods has an account and a Service of its own. Routes make the mesh serve the other Services, so that every pod
 * captures all 5,000. Both figures include the privileged parent. It needs what `npm run kubernetes` needs.
 * --nodes N sets the number of Services, and --only pods leaves out the other ones.
 */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { installGatewayApi } from "../../test/kubernetes/gateway-api.ts";
import { type Cluster, Lab, whyNoLab } from "../../test/kubernetes/lab.ts";
import { ensureMesh } from "../../test/kubernetes/mesh.ts";
import { object } from "../../test/kubernetes/workloads.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { Measurements } from "../harness/report.ts";
import { AgentProcesses } from "./processes.ts";
import { application, names, replica, routed, Workload } from "./workload.ts";

const PODS = 110;
const PODS_AT_ONCE = 22;
const DEFAULT_SERVICES = 5_000;
/** One period of the agent's routine checks. */
const WINDOW_MS = 15_000;
const REST_MS = 60_000;

type Add = (name: string, unit: string, value: number) => void;

export async function run(given: BenchOptions): Promise<Outcome> {
  const why = whyNoLab();
  if (why !== undefined)
    return { rows: [], skipped: [{ subject: "grapevine", why }], versions: {}, notes: [] };
  const progress = (text: string) =>
    given.progress(`${Math.round(performance.now() / 1_000)} s: ${text}`);
  const measurements = new Measurements();
  const add: Add = (name, unit, value) => {
    progress(`${name}: ${value.toFixed(2)} ${unit}`);
    measurements.add("grapevine", { case: name, unit, better: "lower" }, value);
  };
  const lab = new Lab(join(tmpdir(), `gv-bench-${process.pid}`));
  // A lab outlives the process that starts it.
  const onInterrupt = () => void lab.down().finally(() => process.exit(130));
  process.once("SIGINT", onInterrupt).once("SIGTERM", onInterrupt);
  try {
    progress("starting a cluster");
    await lab.up();
    progress("installing the mesh");
    await lab.loadAgent();
    await installGatewayApi(lab.cluster());
    await ensureMesh(lab.cluster());
    await measure(lab.cluster(), { ...given, progress }, add);
  } finally {
    await lab.down();
  }
  const notes = [
    "memory: resident pages of the agent, and private pages of its parent, after a minute of rest",
    `changes: CPU time of both in ${WINDOW_MS / 1_000} s from the change, less that of as long at rest`,
  ];
  return { rows: measurements.rows(), skipped: [], versions: {}, notes };
}

async function measure(cluster: Cluster, options: BenchOptions, add: Add): Promise<void> {
  const services = Math.max(PODS, options.nodes ?? DEFAULT_SERVICES);
  const workload = new Workload(cluster, options.progress);
  const agent = await AgentProcesses.find(cluster.lab);
  const rest = async (name: string) => {
    options.progress("resting for a minute");
    await delay(REST_MS);
    add(name, "MB", await agent.memoryMb());
  };
  options.progress(`starting ${PODS} pods`);
  await workload.create(["full", "others"].map((name) => object("v1", "Namespace", name)));
  await workload.enrol("full");
  for (let at = 0; at < PODS; at += PODS_AT_ONCE) {
    const batch = names("app", PODS).slice(at, at + PODS_AT_ONCE);
    await workload.create(batch.flatMap(application));
    options.progress(`${at + batch.length} of ${PODS} pods are created`);
  }
  await workload.captured(PODS, PODS);
  await rest(`memory with ${PODS} pods`);
  if (options.only === "pods") return;
  options.progress(`creating ${services - PODS} more Services`);
  await workload.createMany(routed(names("other", services - PODS)));
  // Only now, because agents that follow each Service leave the API server little of a small machine.
  await workload.enrol("others");
  await workload.captured(PODS, services);
  await workload.signed(services);
  await rest(`memory with ${PODS} pods and ${services} Services`);
  for (let round = 1; round <= (options.rounds ?? 3); round++) {
    await measureChanges(workload, agent, { round, services }, add);
  }
}

/** Each change is checked after its window, because the questions cost the agent time, too. */
async function measureChanges(
  workload: Workload,
  agent: AgentProcesses,
  { round, services }: { readonly round: number; readonly services: number },
  add: Add,
): Promise<void> {
  const during = async (change: () => Promise<void>) => {
    const before = await agent.cpuSeconds();
    await Promise.all([change(), delay(WINDOW_MS)]);
    return (await agent.cpuSeconds()) - before;
  };
  const idle = await during(async () => {});
  add(`${WINDOW_MS / 1_000} s at rest`, "s of CPU", idle);
  const addCost = async (name: string, change: () => Promise<void>) =>
    add(name, "s of CPU", (await during(change)) - idle);
  await addCost("a new Service with a route", () => workload.create(routed([`new-${round}`])));
  await workload.captured(PODS + round - 1, services + round);
  await addCost("a new pod with a new account", () => workload.create(replica(`replica-${round}`)));
  await workload.captured(PODS + round, services + round);
  await workload.offered(2);
  await addCost("a pod that becomes unready", () => workload.makeUnready(`replica-${round}`));
  await workload.offered(1);
}
