/** `grapevine kubernetes uninstall`: the chart's hook before a release is deleted. */
import { removeAgents } from "../../agent/kubernetes/node/removal.ts";
import { KubernetesApi } from "../../transport/kubernetes/api.ts";
import { inCluster } from "../../transport/kubernetes/server.ts";
import type { Command } from "../command.ts";
import { print } from "../output.ts";

export const command: Command = {
  path: ["kubernetes", "uninstall"],
  summary: "remove the agents from a cluster; `helm uninstall` runs it",
  details:
    "It runs in a pod. It deletes the DaemonSet grapevine-agent, and returns once all agents " +
    "have removed their rules and ended. Calls then go through kube-proxy, in plaintext.",
  positionals: [{ name: "NAMESPACE", required: true }],
  flags: [],
  examples: ["grapevine kubernetes uninstall grapevine-system"],
  async run(call) {
    const api = new KubernetesApi(inCluster(call.terminal.env));
    await removeAgents(api, call.positionals[0] ?? "").finally(() => api.close());
    return print(call, { removed: true }, () => "all agents have ended\n");
  },
};
