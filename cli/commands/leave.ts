/** `grapevine leave`: the agent drains, leaves the mesh and stops. */
import { setTimeout as sleep } from "node:timers/promises";
import type { AgentClient } from "../../agent/api/agent-client.ts";
import { GrapevineError } from "../../core/errors.ts";
import type { Definition } from "../command.ts";
import { print } from "../output.ts";

/** Longer than any sensible --drain-timeout, which limits how long the agent drains. */
const LEAVE_TIMEOUT_MS = 15 * 60_000;
/**
 * The agent answers before its process exits; scripts rely on the socket being free afterwards.
 */
const GONE_TIMEOUT_MS = 10_000;
const GONE_POLL_MS = 50;

export const command: Definition = {
  summary: "leave the mesh gracefully and stop the agent",
  details:
    "Requests in flight finish first, within the agent's --drain-timeout. Returns when the " +
    "agent has exited. Registrations stay on disk.",
  examples: ["grapevine leave"],
  async run(call) {
    const agent = call.agent();
    await agent.get("/v1/status");
    const answer = await leave(agent);
    await gone(agent);
    return print(call, answer ?? { left: true }, () => "the agent has left the mesh\n");
  },
};

async function leave(agent: AgentClient): Promise<unknown> {
  try {
    return await agent.request("POST", "/v1/leave", { timeoutMs: LEAVE_TIMEOUT_MS });
  } catch (error) {
    // An agent that exits while answering has left.
    if (error instanceof GrapevineError && error.short === "agent_unreachable") return undefined;
    throw error;
  }
}

async function gone(agent: AgentClient): Promise<void> {
  const deadline = performance.now() + GONE_TIMEOUT_MS;
  while (performance.now() < deadline) {
    try {
      await agent.get("/v1/status", { timeoutMs: 1_000 });
    } catch (error) {
      if (error instanceof GrapevineError && error.short === "agent_unreachable") return;
    }
    await sleep(GONE_POLL_MS);
  }
  throw new GrapevineError(
    "timeout",
    "the agent has left the mesh, but its process is still running",
  );
}
