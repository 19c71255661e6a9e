/** `grapevine deregister`: removes an instance registered with this agent. */
import type { Definition } from "../command.ts";
import { INSTANCE_FLAG, onlyInstance } from "../only-instance.ts";
import { print } from "../output.ts";
import { readInstanceId } from "../registration-flags.ts";
import { readServiceName, servicePath, shortName } from "../service-names.ts";

export const command: Definition = {
  summary: "remove the registration of an instance",
  details: "Without --instance, the service must have exactly one instance on this agent.",
  positionals: [{ name: "[NAMESPACE/]NAME", required: true, complete: "services" }],
  flags: [INSTANCE_FLAG],
  examples: ["grapevine deregister web", "grapevine deregister web --instance a-8080"],
  async run(call) {
    const service = readServiceName(call.positionals[0] ?? "");
    const agent = call.agent();
    const named = readInstanceId(call.values);
    const id = named === "_" ? await onlyInstance(agent, service) : named;
    const gone = await agent.request("DELETE", `${servicePath(service)}/${id}`);
    return print(call, gone, () => `deregistered ${shortName(service)}/${id}\n`);
  },
};
