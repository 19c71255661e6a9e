/** Chooses the platform of an agent. Its code is loaded only where it is used. */

import type { Platform } from "../capture/platform.ts";
import type { AgentConfig } from "../config/config.ts";
import type { Log } from "../telemetry/log.ts";

export async function openPlatform(config: AgentConfig, log: Log): Promise<Platform | undefined> {
  if (config.kubernetes === "node") {
    const { openKubernetesNode } = await import("../kubernetes/node-platform.ts");
    return await openKubernetesNode(config, log);
  }
  if (config.kubernetes === "bridge") {
    const { openKubernetesBridge } = await import("../kubernetes/bridge-platform.ts");
    return await openKubernetesBridge(config, log);
  }
  if (config.capture === "off") return undefined;
  const { openCapturePlatform } = await import("../capture/capture-platform.ts");
  return openCapturePlatform(config);
}
