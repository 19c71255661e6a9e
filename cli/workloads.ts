/** What the commands about workloads share. */

import type { AgentClient } from "../agent/api/agent-client.ts";
import type { Responses } from "../agent/api/contract.ts";
import type { ServiceName } from "../core/names.ts";

export async function addWorkload(
  agent: AgentClient,
  { namespace, name }: ServiceName,
): Promise<Responses["PUT /v1/workloads/*/*"]> {
  return await agent.request("PUT", `/v1/workloads/${namespace}/${name}`);
}
