/** `grapevine workload list`: lists the workloads that have credentials on this host. */
import type { Definition } from "../command.ts";
import { print } from "../output.ts";

export const command: Definition = {
  summary: "list the workloads of this host",
  details: "Lists the workloads created by `workload add` and `run`.",
  examples: ["grapevine workload list"],
  async run(call) {
    const found = await call.agent().get("/v1/workloads");
    return print(call, found, () => {
      return found.length === 0
        ? "no workloads\n"
        : found.map(({ workload }) => `${workload}\n`).join("");
    });
  },
};
