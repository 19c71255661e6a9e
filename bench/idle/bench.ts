/**
 * The memory that an idle stream costs each of the two agents on its way, beside a pair of HAProxy for TCP connections.
 * `--only KIND` measures one kind of stream, and `--nodes N` sets their number.
 */
import { AgentPair } from "../../test/integration/agent-pair.ts";
import { INSPECTED, Inspector } from "../../test/integration/inspector.ts";
import type { AgentProcess } from "../../test/support/fleet.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { createCertificates } from "../harness/certificates.ts";
import { findProgram } from "../harness/machine.ts";
import { residentBytes, Workplace } from "../harness/processes.ts";
import { startProxyPair } from "../harness/proxy-pair.ts";
import { Measurements } from "../harness/report.ts";
import { Crowd, PROTOCOL_OF } from "./crowd.ts";
import type { StreamKind } from "./peer.ts";

const STREAMS = 15_000;
/** They come first and are not counted, because the agents compile their code and grow their young generation on them. */
const WARM_UP_STREAMS = 1_500;
/** HAProxy needs two descriptors for each. */
const HAPROXY_STREAMS = 2_000;
const BOTH_SIDES = "tcp, resident, both sides";
const KINDS = ["tcp", "websocket", "events", "grpc"] as const;
const which = (name: string) => ({ case: name, unit: "kB/stream", better: "lower" }) as const;

export async function run(options: BenchOptions): Promise<Outcome> {
  const measurements = new Measurements();
  for (const kind of KINDS) {
    if (options.only !== undefined && options.only !== kind) continue;
    options.progress(kind);
    await measureAgents(kind, options.nodes ?? STREAMS, measurements);
  }
  const haproxy = findProgram("haproxy");
  if (haproxy !== undefined && (options.only ?? "tcp") === "tcp")
    await measureHaproxy(haproxy, measurements);
  return {
    rows: measurements.rows(),
    skipped: haproxy === undefined ? [{ subject: "haproxy", why: "not installed" }] : [],
    versions: {},
    notes: ["growth after a full collection; no data threads; the kernel's memory is not counted"],
  };
}

async function measureAgents(
  kind: StreamKind,
  count: number,
  measurements: Measurements,
): Promise<void> {
  await using place = new Workplace();
  await using agents = await AgentPair.start({ ...INSPECTED, GRAPEVINE_DATA_THREADS: "0" });
  const crowd = await Crowd.start(place);
  const protocol = PROTOCOL_OF[kind];
  const port = await agents.offer("web", crowd.ports[protocol], protocol);
  const measure = () => Promise.all(agents.both.map(memoryOf));
  await openAll(crowd, kind, port, WARM_UP_STREAMS);
  const before = await measure();
  await openAll(crowd, kind, port, count);
  const after = await measure();
  for (const what of ["resident", "heap"] as const) {
    const [far = 0, near = 0] = after.map(
      (memory, at) => (memory[what] - (before[at]?.[what] ?? 0)) / count / 1_000,
    );
    measurements.add("grapevine", which(`${kind}, ${what}, the client's side`), near);
    measurements.add("grapevine", which(`${kind}, ${what}, the instance's side`), far);
    if (kind === "tcp" && what === "resident")
      measurements.add("grapevine", which(BOTH_SIDES), near + far);
  }
}

/** Resident memory alone understates the growth, because streams also fill pages that earlier garbage has left. */
async function memoryOf(agent: AgentProcess) {
  using inspector = await Inspector.attach(agent);
  await inspector.send("HeapProfiler.collectGarbage");
  const { usedSize } = (await inspector.send("Runtime.getHeapUsage")) as { usedSize: number };
  return { resident: residentBytes([agent.pid]), heap: usedSize };
}

async function measureHaproxy(program: string, measurements: Measurements): Promise<void> {
  await using place = new Workplace();
  createCertificates(place.directory);
  const crowd = await Crowd.start(place);
  const haproxy = {
    name: "haproxy tcp",
    protocol: "",
    front: new URL("../tcp/peers/haproxy-front.cfg", import.meta.url),
    back: new URL("../tcp/peers/haproxy-back.cfg", import.meta.url),
    args: (config: string) => ["-db", "-q", "-f", config],
  };
  const { name, port, pids } = await startProxyPair(place, haproxy, program, crowd.ports.tcp);
  await openAll(crowd, "tcp", port, HAPROXY_STREAMS / 10);
  const before = residentBytes(pids);
  await openAll(crowd, "tcp", port, HAPROXY_STREAMS);
  measurements.add(
    name,
    which(BOTH_SIDES),
    (residentBytes(pids) - before) / HAPROXY_STREAMS / 1_000,
  );
}

async function openAll(crowd: Crowd, kind: StreamKind, port: number, count: number): Promise<void> {
  const opened = await crowd.open(kind, port, count);
  if (opened < count)
    throw new Error(`only ${opened} of ${count} streams were opened; is ulimit -Hn high enough?`);
}
