/** `grapevine kubernetes uninstall`: the chart's hook before a release is deleted. */
import { isRunByHelm, removeAgents } from "../../agent/kubernetes/uninstall.ts";
import { KubernetesApi } from "../../transport/kubernetes/api.ts";
import { inCluster } from "../../transport/kubernetes/server.ts";
import type { Definition } from "../command.ts";
import { print } from "../output.ts";

export const command: Definition = {
  summary: "remove the agents from a cluster; `helm uninstall` runs it",
  details:
    "It runs in a pod. It waits until Kubernetes counts all healthy pods as ready, deletes the " +
    "DaemonSet grapevine-agent, and waits until all agents have removed their rules and ended. " +
    "Each wait lasts two minutes at most. Calls then go through kube-proxy, in plaintext. " +
    "If GRAPEVINE_HOOK_JOB names a Job, it does nothing unless Helm has created that Job.",
  positionals: [{ name: "NAMESPACE", required: true }],
  examples: ["grapevine kubernetes uninstall grapevine-system"],
  async run(call) {
    const api = new KubernetesApi(inCluster(call.terminal.env));
    const say = (text: string) => call.terminal.err(`${text}\n`);
    const [system = ""] = call.positionals;
    const job = call.terminal.env["GRAPEVINE_HOOK_JOB"];
    const remove = async () =>
      job && !(await isRunByHelm(api, system, job))
        ? undefined
        : removeAgents(api, system, { say });
    const nodes = await remove().finally(() => api.close());
    if (nodes === undefined) {
      const text = `the agents stay, because \`helm uninstall\` has not created the Job ${job}; delete it\n`;
      return print(call, { removed: false, silentNodes: [] }, () => text);
    }
    return print(call, { removed: true, silentNodes: nodes }, () =>
      nodes.length === 0
        ? "all agents have ended\n"
        : `the agents of ${nodes.join(", ")} have not ended, so pods there may keep their rules; restart these pods\n`,
    );
  },
};
