/** What `sim capture` costs a real agent whose buffers are full, beside what its requests cost. */
import { readMeshText } from "../../rehearsal/files/mesh-file.ts";
import { Mesh } from "../../rehearsal/mesh.ts";
import { playForReal } from "../../rehearsal/real/play.ts";
import { RealMesh } from "../../rehearsal/real/real-mesh.ts";
import { cpuMicros } from "../harness/processes.ts";
import type { Measurements } from "../harness/report.ts";

const PER_SECOND = 500;
/** A client's request causes one more. */
const HOPS = 2;
const MESH = `
zones: { z: [a] }
clients: [{ to: web, rate: ${PER_SECOND} }]
services:
  web: { hosts: [a], time: 5ms, calls: [catalog], traceparent: true }
  catalog: { hosts: [a], time: 5ms }
`;
const TRAFFIC = { name: "calm", steps: [], expectations: [], beforeMs: 0, afterMs: 0 };
/** Long enough to replace all that the agent remembers. */
const ROUND_MS = 12_000;

async function longestWaitMs({ client }: RealMesh, work: Promise<unknown>): Promise<number> {
  let [isDone, longestMs] = [false, 0];
  const done = work.finally(() => {
    isDone = true;
  });
  while (!isDone) {
    const askedAt = performance.now();
    await client.request("GET", "/v1/services");
    longestMs = Math.max(longestMs, performance.now() - askedAt);
  }
  await done;
  return longestMs;
}

export async function measureCapture(rounds: number, measurements: Measurements): Promise<void> {
  await using real = new RealMesh(new Mesh(readMeshText(MESH, "the benchmark's mesh")));
  await real.start();
  const pids = real.hosts.flatMap(({ agent }) => agent.pid ?? []);
  const cpuMsOf = async (work: () => Promise<unknown>) => {
    const before = cpuMicros(pids);
    await work();
    return (cpuMicros(pids) - before) / 1_000;
  };
  const play = (seed: number) => playForReal(real, { ...TRAFFIC, forMs: ROUND_MS }, seed);
  const capture = () => real.client.request("GET", "/v1/mesh/profile");
  await play(0);
  for (let round = 1; round <= rounds; round += 1) {
    const minuteMs = ((await cpuMsOf(() => play(round))) * 60_000) / ROUND_MS;
    const pause = { case: "longest wait for the agent", unit: "ms", better: "lower" } as const;
    measurements.add("during a capture", pause, await longestWaitMs(real, capture()));
    const captureMs = await cpuMsOf(capture);
    const which = { case: "CPU time of an agent", unit: "ms", better: "lower" } as const;
    measurements.add("one capture", which, captureMs);
    measurements.add(`a minute of ${HOPS * PER_SECOND} requests/s`, which, minuteMs);
  }
}
