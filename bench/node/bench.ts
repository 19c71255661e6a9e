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
import { type Cluster, Lab, until, whyNoLab } from "../../test/kubernetes/lab.ts";
import { ensureMesh, grapevine } from "../../test/kubernetes/mesh.ts";
import { object, pod } from "../../test/kubernetes/workloads.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { Measurements } from "../harness/report.ts";

const PODS = 110;
const DEFAULT_SERVICES = 5_000;
/** The most that a route can have. */
const PARENTS = 32;
/** One period of the agent's routine checks. */
const WINDOW_MS = 15_000;
const REST_MS = 60_000;
const PATIENCE_MS = 900_000;
const TICKS_PER_S = 100;
const PROCESSES = `for pid in $(pgrep -f 'kubernetes node'); do grep -qzx NODE_NAME=n1 /proc/$pid/environ && echo $pid; done; true`;

type Add = (name: string, unit: string, value: number) => void;

export async function run(options: BenchOptions): Promise<Outcome> {
  const why = whyNoLab();
  if (why !== undefined)
    return { rows: [], skipped: [{ subject: "grapevine", why }], versions: {}, notes: [] };
  const measurements = new Measurements();
  const add: Add = (name, unit, value) => {
    options.progress(`${name}: ${value.toFixed(2)} ${unit}`);
    measurements.add("grapevine", { case: name, unit, better: "lower" }, value);
  };
  const lab = new Lab(join(tmpdir(), `gv-bench-${process.pid}`));
  try {
    options.progress("starting a cluster");
    await lab.up();
    await lab.loadAgent();
    await installGatewayApi(lab.cluster());
    await ensureMesh(lab.cluster());
    await measure(lab.cluster(), options, add);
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
  options.progress(`starting ${PODS} pods`);
  await cluster.kubectl("create", "namespace", "full");
  await cluster.kubectl("label", "namespace", "full", "grapevine.dev/mesh=enabled");
  await create(cluster, names("app", PODS).flatMap(application));
  await captured(cluster, PODS, PODS);
  await delay(REST_MS);
  add(`memory with ${PODS} pods`, "MB", await memoryMb(cluster));
  if (options.only === "pods") return;
  options.progress(`creating ${services} Services`);
  await create(cluster, routed(names("other", services - PODS)));
  await captured(cluster, PODS, services);
  await delay(REST_MS);
  add(`memory with ${PODS} pods and ${services} Services`, "MB", await memoryMb(cluster));
  for (let round = 1; round <= (options.rounds ?? 3); round++) {
    const idle = await cpuSeconds(cluster, async () => {});
    add(`${WINDOW_MS / 1_000} s at rest`, "s of CPU", idle);
    const added = await cpuSeconds(cluster, () => create(cluster, routed([`new-${round}`])));
    await captured(cluster, PODS + round - 1, services + round);
    add("a new Service with a route", "s of CPU", added - idle);
    const replica = pod(`full/replica-${round}`, "n1", { app: "app-0", container: IDLE }).slice(1);
    const started = await cpuSeconds(cluster, () => create(cluster, replica));
    await captured(cluster, PODS + round, services + round);
    add("a new pod", "s of CPU", started - idle);
  }
}

const IDLE = { image: "localhost/pause:1" };
const names = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, at) => `${prefix}-${at}`);
const service = (name: string, selector?: object) =>
  object("v1", "Service", `full/${name}`, {
    spec: { selector, ports: [{ name: "http", port: 80 }] },
  });
const application = (name: string) => [
  ...pod(`full/${name}`, "n1", { container: IDLE }),
  service(name, { app: name }),
];

function routed(all: readonly string[]): object[] {
  const groups = Map.groupBy(all, (_, at) => Math.floor(at / PARENTS));
  const routes = [...groups.values()].map((group) => {
    const parentRefs = group.map((name) => ({ group: "", kind: "Service", name }));
    const spec = { parentRefs, rules: [{ backendRefs: [{ name: "app-0", port: 80 }] }] };
    return object("gateway.networking.k8s.io/v1", "HTTPRoute", `full/${group[0]}`, { spec });
  });
  return [...all.map((name) => service(name)), ...routes];
}

async function create({ lab, env }: Cluster, items: readonly object[]): Promise<void> {
  const input = JSON.stringify({ apiVersion: "v1", kind: "List", items });
  await lab.run("lab", ["kubectl", "create", "--validate=false", "-f", "-"], { env, input });
}

/** Resolves once so many pods have rules for so many Services. */
async function captured(cluster: Cluster, pods: number, services: number): Promise<void> {
  const count = `nsenter --net=$ns nft list set inet grapevine ends4 | grep -o ' \\. 80' | wc -l`;
  const script = `for ns in /run/netns/*; do [ $(${count}) = ${services} ] || exit 1; done`;
  await until(async () => {
    await delay(3_000);
    await cluster.lab.run("n1", ["sh", "-c", script]);
    const listed = await grapevine(cluster, "n1", "capture list");
    return listed.match(/^full\/.* captured/gm)?.length === pods;
  }, PATIENCE_MS);
}

/** A file of /proc for the parent, and for the agent. */
async function ofProcesses({ lab }: Cluster, file: string): Promise<string[]> {
  const pids = (await lab.run("lab", ["sh", "-c", PROCESSES])).trim().split("\n");
  if (pids.length !== 2) throw new Error(`expected an agent and its parent, not ${pids}`);
  return await Promise.all(pids.map((pid) => lab.run("lab", ["cat", `/proc/${pid}/${file}`])));
}

async function memoryMb(cluster: Cluster): Promise<number> {
  const [parent = "", agent = ""] = await ofProcesses(cluster, "smaps_rollup");
  const kb = (text: string, field: string) =>
    Number(new RegExp(`^${field}:\\s*(\\d+)`, "m").exec(text)?.[1]);
  return (
    ((kb(agent, "Rss") + kb(parent, "Private_Clean") + kb(parent, "Private_Dirty")) * 1_024) / 1e6
  );
}

async function cpuSeconds(cluster: Cluster, change: () => Promise<void>): Promise<number> {
  const total = async () =>
    (await ofProcesses(cluster, "stat"))
      .flatMap((stat) =>
        stat
          .slice(stat.lastIndexOf(")") + 2)
          .split(" ")
          .slice(11, 13),
      )
      .reduce((sum, ticks) => sum + Number(ticks) / TICKS_PER_S, 0);
  const before = await total();
  await Promise.all([change(), delay(WINDOW_MS)]);
  return (await total()) - before;
}
