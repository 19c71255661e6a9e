/** What runs the applications of an agent, and tells it about them: a container engine, or Kubernetes. */
import type { AgentConfig } from "../config/config.ts";
import type { ServiceListener } from "../listeners/service-listener.ts";

/** It is created before the agent opens its data directory, so it can still obtain an identity. */
export interface Platform<Host> {
  /** Replaces the configuration that the agent was started with. */
  readonly config?: AgentConfig;
  /** Called once the agent has joined. The ready line waits for it; a rejection stops the agent. */
  start(agent: Host): Promise<void>;
  /** Reasons for /readyz. */
  notReady(): readonly string[];
  /** The agent serves as usual until this resolves. `start` may not have been called, or have ended. */
  beforeLeave(): Promise<void>;
  /** Its listeners, if they are to end with those of the agent: it serves its own host while it leaves. */
  listeners?(): Pick<ServiceListener, "retire" | "stopListening" | "drain"> | undefined;
  stop(): Promise<void>;
}
