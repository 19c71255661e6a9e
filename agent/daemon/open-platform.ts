/** Chooses the platform of an agent. Its code is loaded only where it is used. */
import type { AgentConfig } from "../config/config.ts";
import type { Log } from "../telemetry/log.ts";
import type { Agent } from "./agent.ts";
import type { Platform } from "./platform.ts";

export async function openPlatform(
  config: AgentConfig,
  log: Log,
): Promise<Platform<Agent> | undefined> {
  if (config.kubernetes === "node") {
    const { openKubernetesNode } = await import("./kubernetes-node.ts");
    return await openKubernetesNode(config, log);
  }
  if (config.kubernetes === "bridge") {
    const { openKubernetesBridge } = await import("./kubernetes-bridge.ts");
    return await openKubernetesBridge(config, log);
  }
  if (config.capture === "off") return undefined;
  const { openCapturePlatform } = await import("./capture-platform.ts");
  return openCapturePlatform(config);
}
