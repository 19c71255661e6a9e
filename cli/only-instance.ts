/** Finds the instance that a command applies to if no id is given. */

import type { AgentClient } from "../agent/api/agent-client.ts";
import { GrapevineError } from "../core/errors.ts";
import type { ServiceName } from "../core/names.ts";
import { type Flag, usageError, valueFlag } from "./command.ts";
import { servicePath, shortName } from "./service-names.ts";

export const INSTANCE_FLAG: Flag = valueFlag("instance", "ID", "id of the instance", {
  complete: "instances",
});

/** The only instance of the service on this agent. Throws `not_found`, or `usage` if there are more. */
export async function onlyInstance(agent: AgentClient, name: ServiceName): Promise<string> {
  const [service, status] = await Promise.all([
    agent.get(servicePath(name)),
    agent.get("/v1/status"),
  ]);
  const self = status.name;
  const here = service.instances.filter((instance) => instance.agent === self);
  const only = here[0];
  if (only !== undefined && here.length === 1) return only.id;
  const what = shortName(name);
  if (only === undefined) {
    throw new GrapevineError("not_found", `no instance of ${what} is registered with this agent`);
  }
  const ids = here.map(({ id }) => id).join(", ");
  throw usageError(
    `${what} has ${here.length} instances on this agent (${ids}); choose one with --instance ID`,
  );
}
