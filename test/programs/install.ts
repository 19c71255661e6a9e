/**
 * `npm run programs` installs the programs that tests need and that are missing, where apt-get and the
 * rights for it exist, takes Kubernetes from conda-forge, unpacks Docker, and builds Prometheus 3. It never fails:
 * tests leave out what they cannot run, and say so.
 */
import { spawnSync } from "node:child_process";
import { buildPrometheus } from "./build-prometheus.ts";
import {
  CONDA_PACKAGES,
  CONDA_PREFIX,
  type CondaProgram,
  findProgram,
  PROGRAMS,
  packagesOf,
} from "./programs.ts";
import { unpackDocker } from "./unpack-docker.ts";

const ENVIRONMENT = [
  "DEBIAN_FRONTEND=noninteractive",
  // Debian starts the servers that it installs, except in this runlevel.
  "RUNLEVEL=1",
];

function aptGet(...args: readonly string[]): boolean {
  const asRoot = process.getuid?.() === 0 ? [] : ["sudo", "-n"];
  const [command = "", ...rest] = [...asRoot, "env", ...ENVIRONMENT, "apt-get", "-qq", ...args];
  return spawnSync(command, rest, { stdio: ["ignore", "ignore", "inherit"] }).status === 0;
}

const packages = packagesOf(PROGRAMS.filter((program) => findProgram(program) === undefined));
if (packages.length > 0) {
  const names = packages.join(" ");
  process.stdout.write(`Installing what the tests need: ${names}\n`);
  const install = ["install", "-y", "--no-install-recommends"];
  // One package that cannot be installed must not keep out the others.
  if (aptGet("update") && !aptGet(...install, ...packages)) {
    for (const name of packages) aptGet(...install, name);
  }
}
const fromConda = Object.keys(CONDA_PACKAGES) as CondaProgram[];
if (process.platform === "linux" && fromConda.some((each) => findProgram(each) === undefined)) {
  const specs = [...Object.values(CONDA_PACKAGES), "prometheus"]; // Debian's discovers no pods.
  process.stdout.write(`Installing what the tests need, with micromamba: ${specs.join(" ")}\n`);
  const create = ["create", "-qy", "-p", CONDA_PREFIX, "--override-channels", "-c", "conda-forge"];
  spawnSync("micromamba", [...create, ...specs], { stdio: ["ignore", "ignore", "inherit"] });
}
if (process.platform === "linux" && findProgram("dockerd") === undefined) {
  process.stdout.write("Unpacking what the tests need: docker.io\n");
  // The lists of packages may be missing or out of date.
  if (!unpackDocker() && aptGet("update")) unpackDocker();
}
if (findProgram("prometheus3") === undefined) buildPrometheus();
