/** `npm run kubernetes`: the tests on a real cluster, and that cluster for use by hand. */
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { ADDRESSES, AGENT_IMAGE, type ClusterName, type Host, Lab, whyNoLab } from "./lab.ts";

const USAGE = `npm run kubernetes -- COMMAND

  [long] [VITEST ARGUMENTS]  run the tests; "long" adds the slow ones and uses the full counts
  up [east] [west]           start a lab: east has the nodes n1 and n2, west m1 and m2; h1 is a bare host
  down                       stop it and remove its folder
  on HOST COMMAND...         run a command on ${Object.keys(ADDRESSES).join(", ")}
  kubectl|helm ARGUMENTS     against east; for west: --kubeconfig FOLDER/west.conf
  load [ARCHIVE]             give the nodes an image; by default this checkout, as ${AGENT_IMAGE}
  api stop|start [CLUSTER]   stop or start an API server

GRAPEVINE_LAB names the lab's folder. If it is set, tests use that lab and leave it running.
`;

const lab = new Lab(resolve(process.env["GRAPEVINE_LAB"] ?? join(tmpdir(), "grapevine-lab")));
const [command, ...rest] = process.argv.slice(2);

function clusterNamed(name = "east"): ClusterName {
  if (name === "east" || name === "west") return name;
  throw new Error(`unknown cluster "${name}"; choose east or west`);
}

async function on(host: string | undefined, args: readonly string[]): Promise<void> {
  if (host === undefined || !Object.hasOwn(ADDRESSES, host) || args.length === 0) {
    throw new Error(USAGE);
  }
  [process.exitCode] = await once(lab.spawn(host as Host, args, {}, "inherit"), "exit");
}

async function up(): Promise<void> {
  const why = whyNoLab();
  if (why !== undefined) throw new Error(`no lab can run here: ${why}`);
  process.stdout.write(`Starting a lab in ${lab.folder}\n`);
  await lab.up(rest.length === 0 ? ["east"] : rest.map((name) => clusterNamed(name)));
  process.stdout.write(`Ready after ${Math.round(performance.now() / 1_000)} s\n`);
}

/** The agent's image contains it. */
function buildDashboard(): void {
  spawnSync(process.execPath, ["dashboard/build.ts"], { stdio: "inherit" });
}

function test(args: readonly string[], isLong: boolean): void {
  buildDashboard();
  const env = { ...process.env, GRAPEVINE_TEST_LONG: isLong ? "1" : "" };
  const vitest = ["run", "--project", "kubernetes", ...args];
  process.exitCode = spawnSync("vitest", vitest, { env, stdio: "inherit" }).status ?? 1;
}

async function main(): Promise<void> {
  switch (command) {
    case "up":
      return up();
    case "down":
      return lab.down();
    case "on":
      return on(rest[0], rest.slice(1));
    case "kubectl":
    case "helm":
      return on("lab", [command, ...rest]);
    case "load":
      if (rest[0] !== undefined) return lab.loadArchive(resolve(rest[0]));
      buildDashboard();
      return lab.loadAgent();
    case "api": {
      const cluster = lab.cluster(clusterNamed(rest[1]));
      if (rest[0] !== "stop" && rest[0] !== "start") throw new Error(USAGE);
      return rest[0] === "stop" ? cluster.stopApiServer() : cluster.startApiServer();
    }
    case "help":
    case "--help":
      return void process.stdout.write(USAGE);
    case "long":
      return test(rest, true);
    default:
      return test(process.argv.slice(2), false);
  }
}

await main().catch((error: Error) => {
  process.stderr.write(`${error.message}\n`);
  process.exitCode = 1;
});
