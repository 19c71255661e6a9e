/**
 * The CPU time of a request that is captured in a container, beside that of one through the proxy of the same
 * agent, in one run. Needs root, Podman and wrk; --seconds is rounded up for wrk.
 */
import { ContainerHost, lacksContainers } from "../../test/containers/host.ts";
import { runContainer } from "../../test/containers/servers.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { findProgram, versionOf } from "../harness/machine.ts";
import { Measurements } from "../harness/report.ts";
import { inTurn } from "../harness/rounds.ts";
import { PATH_PREFIX, VARIANTS } from "../http/bodies.ts";

const DEFAULT_ROUNDS = 40;
const DEFAULT_SECONDS = 1;
const WARM_UP_SECONDS = 4;
const PATH = `${PATH_PREFIX}${VARIANTS[0]}`;
const SERVICE = new URL("../http/service.ts", import.meta.url);

/** `podman exec` would take time within the measurement, and cause events that the parent handles. */
const CLIENT_NETWORK = "/run/client-network";
const SUBJECTS = [
  {
    name: "captured",
    prefix: `nsenter --net=${CLIENT_NETWORK}`,
    target: `http://bench.mesh:80${PATH}`,
  },
  { name: "proxy", prefix: "", target: `-H 'Host: bench.mesh' http://127.0.0.1:15001${PATH}` },
];
const SHAPES = [
  { title: "keep-alive, 1 connection", flags: "-c 1" },
  { title: "keep-alive, 64 connections", flags: "-c 64" },
  { title: "a connection per request, 16 at a time", flags: "-c 16 -H 'Connection: close'" },
];
const NOTES = [
  "1 KB answers through two agents without data threads; both subjects enter at the same agent",
  "CPU time: both agents and the privileged parent, without wrk and the service",
  "the captured caller has a workload identity, and the proxy's has none",
];

export async function run(options: BenchOptions): Promise<Outcome> {
  if (lacksContainers() || findProgram("wrk") === undefined) {
    const why = "it needs root, the programs of `npm run programs`, and wrk: apt-get install wrk";
    return { rows: [], skipped: [{ subject: "all", why }], versions: {}, notes: [] };
  }
  await using host = await ContainerHost.start();
  const pids = await startMesh(host);
  const measure = async (subject: (typeof SUBJECTS)[number], flags: string, seconds: number) => {
    const before = await cpuMicros(host, pids);
    const printed = await host.run(
      `${subject.prefix} wrk -t 1 -d ${seconds} ${flags} ${subject.target}`,
    );
    const requests = Number(/(\d+) requests in/.exec(printed)?.[1]);
    if (!(requests > 0) || /Non-2xx|Socket errors/.test(printed)) throw new Error(printed);
    return ((await cpuMicros(host, pids)) - before) / requests;
  };
  const measurements = new Measurements();
  const { rounds = DEFAULT_ROUNDS, seconds = DEFAULT_SECONDS } = options;
  for (const { title, flags } of SHAPES) {
    if (options.only !== undefined && !title.includes(options.only)) continue;
    options.progress(`${rounds} rounds: ${title}`);
    for (const subject of SUBJECTS) await measure(subject, flags, WARM_UP_SECONDS);
    for (const [subject] of inTurn(SUBJECTS, rounds)) {
      const which = { case: title, unit: "CPU µs/request", better: "lower" } as const;
      measurements.add(subject.name, which, await measure(subject, flags, Math.ceil(seconds)));
    }
  }
  const versions = { podman: versionOf("podman", "--version") };
  return { rows: measurements.rows(), skipped: [], versions, notes: NOTES, layout: "ratios" };
}

/** Returns the processes whose time counts. */
async function startMesh(host: ContainerHost): Promise<number[]> {
  await host.startEngine();
  const common = "--dev --data-threads 0 --dns off --admin off";
  const front = await host.startAgent(`${common} --name front --capture podman`);
  const places = "--data-dir /var/lib/back --socket /run/back.sock --http-proxy off";
  const back = await host.startAgent(`${common} --name back ${places} --join 127.0.0.1:7946`);
  const script = `process.send = ({ port }) => console.log("port", port, "."); import("${SERVICE}")`;
  const service = await host.start(`node --eval '${script}'`, /port \d+ \./);
  const port = /port (\d+)/.exec(service.output())?.[1];
  await host.run(`grapevine register bench --port ${port} --socket /run/back.sock`);
  await runContainer(host, "client", { workload: "client" });
  await host.until(`podman exec client curl -si -m 5 bench.mesh${PATH}`, /^HTTP\/1.1 200/);
  await host.run(
    `ln -s /proc/$(podman inspect -f '{{.State.Pid}}' client)/ns/net ${CLIENT_NETWORK}`,
  );
  return [front.pid, front.agentPid, back.pid];
}

async function cpuMicros(host: ContainerHost, pids: readonly number[]): Promise<number> {
  const lines = await host.run(
    `cat ${pids.map((pid) => `/proc/${pid}/task/*/schedstat`).join(" ")}`,
  );
  return lines.split("\n").reduce((sum, line) => sum + Number.parseInt(line, 10), 0) / 1_000;
}
