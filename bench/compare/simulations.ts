/** The CPU time of a simulation and of a rehearsal, as their commands run them. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { Workplace } from "../harness/processes.ts";
import { TimeSlices } from "../harness/time-slices.ts";
import { largeMesh } from "../rehearsal/large-mesh.ts";
import type { Part, Round } from "./part.ts";

const CASES = [
  { id: "sim", title: "sim run, 32 nodes", args: "run --nodes 32 --minutes 0.25 --seed 1" },
  {
    id: "rehearsal",
    title: "sim try, 50 hosts",
    args: "try mesh.json --for 5s --seeds 1 --workers 1",
  },
];
const REQUESTS_PER_SECOND = 1_000;
/** /proc knows nothing of a process that has ended. */
const PRINT_CPU_TIME = `data:text/javascript,process.on("exit", () => {
  const { user, system } = process.cpuUsage();
  console.error("cpuUs", user + system);
})`;

export const SIMULATIONS: Part = {
  name: "simulator",
  cases: CASES.map(({ id }) => id),
  missing: () => [],
  peerVersions: () => ({}),
  measure,
};

async function measure({ versions, cases, measurements, notes }: Round): Promise<void> {
  await using place = new Workplace();
  const mesh = { version: 1, ...largeMesh(50, REQUESTS_PER_SECOND) };
  writeFileSync(join(place.directory, "mesh.json"), JSON.stringify(mesh));
  for (const { title, args } of CASES.filter(({ id }) => cases.includes(id))) {
    using slices = new TimeSlices();
    const runs = versions.map(async ({ name, command }) => {
      const running = promisify(execFile)(
        process.execPath,
        ["--import", PRINT_CPU_TIME, command, "sim", ...args.split(" "), "--json"],
        { cwd: place.directory },
      );
      slices.add(running.child);
      const { stdout, stderr } = await running;
      const cpuUs = Number(/cpuUs (\d+)\s*$/.exec(stderr)?.[1]);
      const { hash, result } = JSON.parse(stdout);
      return { name, cpuUs, outcome: JSON.stringify(hash ?? result.clients) };
    });
    const results = await Promise.all(runs);
    for (const { name, cpuUs } of results) {
      measurements.add(name, { case: title, unit: "CPU s", better: "lower" }, cpuUs / 1e6);
    }
    const isSame = new Set(results.map(({ outcome }) => outcome)).size === 1;
    notes.add(`${title}: the versions' results ${isSame ? "are the same" : "differ"}`);
  }
}
