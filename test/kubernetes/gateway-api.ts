/** Gateway API in a cluster of the lab. Its definitions come from the Go module of the conformance suite. */
import { execFile, spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Cluster } from "./lab.ts";

const MODULE = "test/conformance/gateway-api";

/** For `skipIf`. */
export const HAS_NO_GO = spawnSync("go", ["version"]).status !== 0;
if (HAS_NO_GO)
  process.stdout.write("NOT TESTED: Gateway API in Kubernetes, because Go is missing\n");

export async function go(args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
  const options = { cwd: MODULE, env: { ...process.env, ...env } };
  return (await promisify(execFile)("go", args, options)).stdout;
}

export async function folderOfModule(name: string): Promise<string> {
  return JSON.parse(await go(["mod", "download", "-json", name])).Dir;
}

/** The experimental channel, unless it is there. */
export async function installGatewayApi(cluster: Cluster): Promise<void> {
  if ((await cluster.kubectl("get", "crds", "-o", "name")).includes("/xbackends.")) return;
  const folder = join(await folderOfModule("sigs.k8s.io/gateway-api"), "config/crd/experimental");
  const definitions = readdirSync(folder).filter((file) => /k8s\.io_[a-z]+\.yaml$/.test(file));
  const files = definitions.flatMap((file) => ["-f", join(folder, file)]);
  await cluster.kubectl("apply", "--server-side", ...files);
  await cluster.kubectl("wait", "--for=condition=Established", "--timeout=120s", "crds", "--all");
}
