/** `grapevine workload remove`: invalidates the password of a workload. */
import type { Definition } from "../command.ts";
import { print } from "../output.ts";
import { readServiceName } from "../service-names.ts";

export const command: Definition = {
  summary: "stop programs from calling services as a workload",
  details:
    "From the next request on, programs that still use its password are treated like any other " +
    "program on this host.",
  positionals: [{ name: "[NAMESPACE/]NAME", required: true, complete: "services" }],
  examples: ["grapevine workload remove shop/orders"],
  async run(call) {
    const { namespace, name } = readServiceName(call.positionals[0] ?? "");
    const path = `/v1/workloads/${namespace}/${name}` as const;
    const removed = await call.agent().request("DELETE", path);
    return print(call, removed, () => `removed the workload ${namespace}/${name}\n`);
  },
};
