/** `grapevine agent --kubernetes bridge`. */
import { GrapevineError } from "../../core/errors.ts";
import type { AgentConfig } from "../config/config.ts";
import type { Log } from "../telemetry/log.ts";
import type { Agent } from "./agent.ts";
import type { Platform } from "./platform.ts";

export function openKubernetesBridge(_config: AgentConfig, _log: Log): Promise<Platform<Agent>> {
  throw new GrapevineError("config_invalid", "this build does not support --kubernetes bridge");
}
