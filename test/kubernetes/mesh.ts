/** Grapevine in a cluster of the lab, installed as an operator would. */
import type { Finding } from "../../observe/contract.ts";
import { AGENT_IMAGE, type Cluster, until } from "./lab.ts";

export const SYSTEM = "grapevine-system";
export const CHART = "packaging/kubernetes/chart";

/** Installs the chart unless it is there. `values` are as for --set. */
export async function ensureMesh(cluster: Cluster, ...values: readonly string[]): Promise<void> {
  if ((await cluster.helm("list", "-n", SYSTEM, "--short")).trim() === "") {
    const [repository, tag] = AGENT_IMAGE.split(":");
    const all = [`image.repository=${repository}`, `image.tag=${tag}`, ...values];
    const flags = ["-n", SYSTEM, "--create-namespace", ...all.flatMap((each) => ["--set", each])];
    await cluster.helm("install", "grapevine", CHART, ...flags);
  }
  await rolledOut(cluster);
}

export async function rolledOut(cluster: Cluster): Promise<void> {
  for (const name of ["statefulset/grapevine-bridge", "daemonset/grapevine-agent"]) {
    await cluster.kubectl("-n", SYSTEM, "rollout", "status", name, "--timeout", "300s");
  }
  // The status does not count predecessors that are still leaving.
  await until(async () => (await agentPods(cluster)).length === cluster.nodes.length);
}

export async function agentPods(cluster: Cluster, node?: string): Promise<string[]> {
  const where = node === undefined ? [] : ["--field-selector", `spec.nodeName=${node}`];
  const selector = ["-l", "app.kubernetes.io/component=agent", ...where];
  const names = await cluster.kubectl("-n", SYSTEM, "get", "pods", ...selector, "-o", "name");
  return names.split("\n").filter((name) => name !== "");
}

/** The unprivileged agent, as the lab's processes see it. */
export async function agentProcess({ lab }: Cluster, node: string): Promise<string> {
  const script = `for pid in $(pgrep -u 47946 -f 'kubernetes node'); do grep -qzx NODE_NAME=${node} /proc/$pid/environ && echo $pid; done; true`;
  return (await lab.run("lab", ["sh", "-c", script])).trim();
}

/** Runs a command at the agent of a node, and gives its output whatever its exit code. */
export async function grapevine(cluster: Cluster, node: string, args: string): Promise<string> {
  const [pod] = await agentPods(cluster, node);
  return cluster.exec(`${SYSTEM}/${pod}`, `grapevine ${args} 2>&1; true`);
}

export async function findings(cluster: Cluster): Promise<readonly Finding[]> {
  const status = JSON.parse(await grapevine(cluster, cluster.nodes[0] ?? "", "status --json"));
  return status.mesh.findings;
}
